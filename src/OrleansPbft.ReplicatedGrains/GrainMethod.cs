using System.Collections.Concurrent;
using System.Reflection;
using System.Text.Json;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>One method of a replicated grain's interface.</summary>
internal sealed class GrainMethod
{
    private static readonly ConcurrentDictionary<MethodInfo, GrainMethod> Known = new();
    private readonly MethodInvoker _invoker;
    private readonly Func<object?, JsonElement>[] _writers;
    private readonly bool[] _isNeverNull;
    private readonly bool _takesToken;

    private GrainMethod(MethodInfo method)
    {
        var parameters = method.GetParameters();
        _invoker = MethodInvoker.Create(method);
        _takesToken = parameters is [.., var last] && last.ParameterType == typeof(CancellationToken);
        Name = NameOf(method, method.Name);
        Parameters = _takesToken ? parameters[..^1] : parameters;
        _isNeverNull =
        [
            .. Parameters.Select(static one =>
                new NullabilityInfoContext().Create(one).WriteState == NullabilityState.NotNull
            ),
        ];
        _writers = [.. Parameters.Select(static one => WriterOf(one.ParameterType))];
        IsReadOnly = method.IsDefined(typeof(ReadOnlyAttribute));
        Answer = GrainAnswer.Of(method.ReturnType)
            ?? throw new NotSupportedException(
                $"{method.DeclaringType!.Name}.{method.Name} returns {SerializationValidator.Describe(method.ReturnType)}. Let it return a Task or ValueTask."
            );
    }

    /// <summary>What calls it in a <see cref="GrainCall"/>.</summary>
    public string Name { get; }

    /// <summary>What callers give. A cancellation token stays with them.</summary>
    public ParameterInfo[] Parameters { get; }

    /// <summary>How it answers.</summary>
    public GrainAnswer Answer { get; }

    /// <summary>True if calls need no order.</summary>
    public bool IsReadOnly { get; }

    /// <summary>What callers need to know.</summary>
    public MethodContract Contract =>
        new(
            Name,
            [
                .. Parameters.Select(static one => new ParameterContract(
                    one.Name!,
                    SerializationValidator.Describe(one.ParameterType)
                )),
            ],
            Answer.Result is { } result ? SerializationValidator.Describe(result) : "",
            IsReadOnly
        );

    /// <summary>Gets a method's description, which is made once.</summary>
    public static GrainMethod Of(MethodInfo method) => Known.GetOrAdd(method, static method => new(method));

    /// <summary>The alias of a type or method, or else its <paramref name="name"/>.</summary>
    public static string NameOf(MemberInfo member, string name) =>
        member.GetCustomAttribute<AliasAttribute>()?.Alias ?? name;

    /// <summary>Writes a call of this method.</summary>
    /// <exception cref="OperationRejectedException">
    /// Inside a transaction: the key, the id or an argument would arrive as something else.
    /// </exception>
    /// <exception cref="PbftOperationException">The same outside of one. Nothing was sent.</exception>
    public GrainCall CreateCall(string grain, string key, ReadOnlySpan<object?> arguments, string? id)
    {
        try
        {
            ServiceState.RequireUnicode(key, "The key of a grain");
            ServiceState.RequireUnicode(id ?? "", "The id of a call");
            var written = new JsonElement[Parameters.Length];
            for (var i = 0; i < written.Length; i++)
                written[i] = _writers[i](arguments[i]);
            return new(grain, key, Name, written, id);
        }
        catch (OperationRejectedException refusal) when (ExecutionScope.Current is null)
        {
            throw new PbftOperationException(OperationStatus.Rejected, refusal.Message);
        }
    }

    /// <summary>Reads the arguments of a call.</summary>
    /// <exception cref="OperationRejectedException">They are not those of this method.</exception>
    public object?[] Read(JsonElement[] arguments)
    {
        if (arguments.Length != Parameters.Length)
            throw Refusal($"not {arguments.Length} arguments");
        var values = new object?[arguments.Length + (_takesToken ? 1 : 0)];
        for (var i = 0; i < arguments.Length; i++)
        {
            try
            {
                values[i] = arguments[i].Deserialize(Parameters[i].ParameterType, GrainClient.Json);
            }
            catch (Exception problem)
                when (problem is JsonException or NotSupportedException or InvalidOperationException)
            {
                // The exception's message may differ between runtimes.
                throw Refusal($"and argument {i + 1} is something else");
            }

            if (values[i] is null && _isNeverNull[i])
                throw Refusal($"and argument {i + 1} is null");
        }

        if (_takesToken)
            values[^1] = CancellationToken.None;
        return values;
    }

    /// <summary>Runs the method.</summary>
    public Task Invoke(object grain, object?[] arguments) => Answer.ToTask(_invoker.Invoke(grain, arguments.AsSpan())!);

    private static Func<object?, JsonElement> WriterOf(Type type) =>
        typeof(GrainMethod)
            .GetMethod(nameof(Write), 1, BindingFlags.NonPublic | BindingFlags.Static, null, [typeof(object)], null)!
            .MakeGenericMethod(type)
            .CreateDelegate<Func<object?, JsonElement>>();

    private static JsonElement Write<T>(object? argument) => GrainAnswer.WriteElement((T)argument!, "An argument");

    private OperationRejectedException Refusal(string what) => new($"The method is {Contract}, {what}.");
}

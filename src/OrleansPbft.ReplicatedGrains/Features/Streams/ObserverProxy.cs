using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.RegularExpressions;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A grain's call of a grain observer, as stored in the event log that the observer's client reads.</summary>
/// <param name="Observer">The <see cref="ObserverProxy.Id"/>.</param>
/// <param name="Interface">The full name of the interface that has the method, a comma, and the name of its assembly.</param>
/// <param name="Names">The parameter of each argument. The observer may have another version of the method.</param>
internal sealed partial record ObserverCall(string Observer, string Interface, Payload[] Args, string[] Names)
{
    /// <summary>The name of the log of all such calls. The key of each event is the id of the observer's client.</summary>
    public const string Log = "~observers";

    private static readonly ConditionalWeakTable<GrainClass, string[]> Retired = [];

    /// <summary>Leaves out the versions of assemblies, which may differ between replicas with the same code.</summary>
    public static string NameOf(Type contract) => Versions().Replace(contract.AssemblyQualifiedName!, "");

    /// <summary>Lists the members that a class has retired from the arguments of its observers; null if there are none.</summary>
    public static string[]? FindRetiredMembers(GrainClass sender) => Retired.GetValue(sender, static sender => [
                .. (
                    from part in sender.Values
                    where part.Codec.Type.IsAssignableTo(typeof(IGrainObserver))
                    from contract in part.Codec.Type.GetInterfaces().Append(part.Codec.Type)
                    from method in contract.GetMethods()
                    from parameter in method.GetParameters()
                    from name in RetiredMembers.NamesIn(sender.Codecs.Of(parameter.ParameterType))
                    select name
                )
                    .Distinct()
                    .Order(StringComparer.Ordinal),
            ]) is [_, ..] names ? names : null;

    /// <exception cref="PbftResultUnreadableException">None of the interfaces has the called method.</exception>
    public GrainMethod FindMethod(Type[] interfaces, string name) =>
        interfaces
            .Where(contract => NameOf(contract) == Interface)
            .SelectMany(static contract => contract.GetMethods())
            .Select(GrainMethod.Of)
            .FirstOrDefault(method => method.Name == name || method.Signature == name)
        ?? throw Unreadable(name, new MissingMethodException($"{Interface} has no such method."));

    /// <exception cref="PbftResultUnreadableException">The arguments do not fit the method.</exception>
    public object?[] ReadArguments(GrainMethod method, ValueReader reader)
    {
        try
        {
            return method.ReadArguments(Args, reader, Names);
        }
        catch (Exception failure) // reading may run the application's code, such as GetHashCode
        {
            throw Unreadable(method.Name, failure);
        }
    }

    private static PbftResultUnreadableException Unreadable(string method, Exception cause) =>
        PbftResultUnreadableException.Of($"The call that notified an observer with {method}", cause);

    [GeneratedRegex(@", (Version|Culture|PublicKeyToken)=[^,\]]*")]
    private static partial Regex Versions();
}

/// <summary>
/// A reference to a client's grain observer. When a grain calls the reference, the call is stored as an event that the
/// client reads.
/// </summary>
internal class ObserverProxy : DispatchProxy
{
    /// <summary>
    /// The prefix of the id of an observer reference that Orleans has created. The reference's <see cref="GrainId"/>
    /// follows.
    /// </summary>
    public const string OfOrleans = "orleans:";

    private const int MaxDepth = 28; // the limit on JSON nesting in the data of any event

    /// <summary>The client that hosts the observer; null in the reference that this client created itself.</summary>
    public ClientId? Owner { get; private set; }

    /// <summary>Identifies the observer among the observers of its client.</summary>
    public string Id { get; private set; } = "";

    public static object Create(Type contract, ClientId? owner, string id)
    {
        var proxy = (ObserverProxy)Create(contract, typeof(ObserverProxy));
        (proxy.Owner, proxy.Id) = (owner, id);
        return proxy;
    }

    public override bool Equals(object? obj) => obj is ObserverProxy other && (other.Owner, other.Id) == (Owner, Id);

    public override int GetHashCode() => Id.GetHashCode(StringComparison.Ordinal);

    public override string ToString() => $"{Owner}/{Id}";

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
    {
        var (method, type) = (GrainMethod.Of(targetMethod!), targetMethod!.DeclaringType!);
        var arguments = method.StoreArguments(args, GrainTransaction.Running.Transaction.Reader);
        var call = StoredRecords.Encode(
            new ObserverCall(Id, ObserverCall.NameOf(type), arguments, method.ParameterNames)
        );
        try
        {
            _ = JsonElement.Parse(StoredForm.ToJson(call), new() { MaxDepth = MaxDepth });
        }
        catch (JsonException)
        {
            throw new OperationRejectedException($"An observer's arguments may nest only {MaxDepth - 2} levels deep.");
        }

        var grain = GrainTransaction.Running;
        EventFeature.Append(
            grain.Transaction,
            ObserverCall.Log,
            new(default, default, $"{Owner}", method.Name, new(call))
            {
                Sender = grain.Transaction.FormatVersion > 1 ? $"{grain.Path}" : null,
            }
        );
        return method.ReturnType.ToCaller(Task.FromResult<object?>(null));
    }
}

/// <summary>
/// Serializes an observer reference as <c>client/id</c>. The owning client leaves the first part empty, and the
/// replicas fill in the signer of the call.
/// </summary>
internal sealed class ObserverCodec<T> : ScalarCodec<T>
{
    private const int MaxIdChars = 200;

    public override string? Problem =>
        Methods.Select(GrainMethod.FindProblem).OfType<string>().FirstOrDefault() is { } problem
            ? $"cannot be called. {problem}"
            : null;

    private IEnumerable<MethodInfo> Methods =>
        Type.GetInterfaces().Append(Type).SelectMany(static contract => contract.GetMethods());

    public override string Format(T value) =>
        value switch
        {
            ObserverProxy proxy => $"{proxy}",
            GrainReference reference => $"/{ObserverProxy.OfOrleans}{reference.GrainId}",
            _ => throw new CodecException("is not a reference to an observer. Get one from CreateObjectReference."),
        };

    public override T Parse(ValueReader reader, string text)
    {
        if (text.Split('/', 2) is not [var owner, { Length: > 0 and <= MaxIdChars } id])
            throw Mismatch();
        GrainMeter.Charge(GrainPrices.StepsPerLookup);
        if (reader.Signer is { } signer)
            return owner.Length == 0 || owner == $"{signer}"
                ? (T)ObserverProxy.Create(Type, signer, id)
                : throw new CodecException("is an observer of another client.");
        return ClientId.TryParse(owner, out var client) ? (T)ObserverProxy.Create(Type, client, id) : throw Mismatch();
    }
}

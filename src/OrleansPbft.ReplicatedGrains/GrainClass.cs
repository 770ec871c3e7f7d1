using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A class of replicated grains.</summary>
internal sealed class GrainClass
{
    private static readonly ConcurrentDictionary<Type, string> Names = new();
    private readonly FrozenDictionary<string, GrainMethod> _methods;
    private readonly SortedSet<string> _types = new(StringComparer.Ordinal);
    private readonly Func<ReplicatedGrain> _create;

    /// <exception cref="NotSupportedException">
    /// Replicas could disagree about such a grain. The message says why.
    /// </exception>
    public GrainClass(Type type, IServiceProvider services)
    {
        GrainRules.RequireReplicated(type);
        GrainRules.RequireSupported(type);
        Name = NameOf(type);
        if (Name.AsSpan().ContainsAny("/~"))
            throw new NotSupportedException(
                $"The grain {Name} must have a name without / and ~. Give its interface another [Alias]."
            );
        var methods = new Dictionary<string, GrainMethod>(StringComparer.Ordinal);
        foreach (var method in ContractsOf(type).SelectMany(static one => one.GetMethods()).Select(GrainMethod.Of))
        {
            if (!methods.TryAdd(method.Name, method))
                throw new NotSupportedException($"{Name} has two methods {method.Name}. Give one of them an [Alias].");
            foreach (var parameter in method.Parameters)
                _types.UnionWith(
                    SerializationValidator.Check(parameter.ParameterType, $"{Name}.{method.Name}({parameter.Name})")
                );
            if (method.Answer.Result is { } result)
                _types.UnionWith(SerializationValidator.Check(result, $"The result of {Name}.{method.Name}"));
        }

        for (var parent = type.BaseType; parent is not null; parent = parent.BaseType)
        {
            if (!parent.IsGenericType || parent.GetGenericTypeDefinition() != typeof(ReplicatedGrain<>))
                continue;
            var state = StateType = parent.GenericTypeArguments[0];
            _types.UnionWith([
                $"State is {SerializationValidator.Describe(state)}",
                .. SerializationValidator.Check(state, $"{Name}.State", isExact: true),
            ]);
        }

        // OrleansPbft.Weaver adds it.
        IsCounted = type
            .Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
            .Any(static one => one.Key == "OrleansPbft.Counted");
        _methods = methods.ToFrozenDictionary(StringComparer.Ordinal);
        var factory = ActivatorUtilities.CreateFactory(type, []);
        var uncounted = new UncountedServices(services);
        _create = () => (ReplicatedGrain)factory(uncounted, []);
    }

    /// <summary>What calls it in a <see cref="GrainCall"/>, and begins the names of its grains' states.</summary>
    public string Name { get; }

    /// <summary>The class of its state; null if it has none.</summary>
    public Type? StateType { get; }

    /// <summary>False if nothing stops an endless loop in its code, because the build did not change that.</summary>
    public bool IsCounted { get; }

    /// <summary>The methods, by name.</summary>
    public IEnumerable<GrainMethod> Methods =>
        _methods.Values.OrderBy(static method => method.Name, StringComparer.Ordinal);

    /// <summary>
    /// The name of a grain, by its class or its interface: the interface's alias, or its name without the I. Each call
    /// asks for it.
    /// </summary>
    public static string NameOf(Type type) => Names.GetOrAdd(type, static type =>
        {
            GrainRules.RequireStringKey(type);
            var contract = type.IsInterface ? type : ContractOf(type);
            return GrainMethod.NameOf(
                contract,
                contract.Name is ['I', >= 'A' and <= 'Z', ..] ? contract.Name[1..] : contract.Name
            );
        });

    /// <summary>What callers need to know.</summary>
    public GrainContract Contract => new(Name, [.. Methods.Select(static method => method.Contract)], [.. _types]);

    /// <summary>The interface that a class of replicated grains implements.</summary>
    /// <exception cref="NotSupportedException">There is none, or more than one.</exception>
    private static Type ContractOf(Type type)
    {
        var all = ContractsOf(type);
        var own = all.Where(one => !all.Any(other => other != one && one.IsAssignableFrom(other))).ToArray();
        return own is [var contract]
            ? contract
            : throw new NotSupportedException(
                $"{type.Name} must implement one interface that is an {nameof(IReplicatedGrain)}, not {own.Length}."
            );
    }

    private static Type[] ContractsOf(Type type) =>
        [
            .. type.GetInterfaces()
                .Where(static one => one != typeof(IReplicatedGrain) && one.IsAssignableTo(typeof(IReplicatedGrain))),
        ];

    public GrainMethod? Find(string method) => _methods.GetValueOrDefault(method);

    public ReplicatedGrain Create() => _create();
}

/// <summary>All classes of replicated grains in a silo.</summary>
internal sealed class GrainClasses
{
    private readonly FrozenDictionary<string, GrainClass> _classes;

    /// <param name="types">The classes.</param>
    /// <param name="services">Give them what their constructors ask for.</param>
    /// <exception cref="NotSupportedException">
    /// Two have the same name, or replicas could disagree about one.
    /// </exception>
    public GrainClasses(IEnumerable<Type> types, IServiceProvider services)
    {
        var classes = new Dictionary<string, GrainClass>(StringComparer.Ordinal);
        foreach (var type in types)
        {
            var one = new GrainClass(type, services);
            if (!classes.TryAdd(one.Name, one))
                throw new NotSupportedException(
                    $"Two classes are the grain {one.Name}. Give one of their interfaces an [Alias]."
                );
        }

        Uncounted =
        [
            .. classes
                .Values.Where(static one => !one.IsCounted)
                .Select(static one => one.Name)
                .Order(StringComparer.Ordinal),
        ];
        _classes = classes.ToFrozenDictionary(StringComparer.Ordinal);
        Contracts =
        [
            .. classes
                .Values.OrderBy(static one => one.Name, StringComparer.Ordinal)
                .Select(static one => one.Contract),
        ];
    }

    /// <summary>What callers may call.</summary>
    public GrainContract[] Contracts { get; }

    /// <summary>The grains of which <see cref="GrainClass.IsCounted"/> is false.</summary>
    public string[] Uncounted { get; }

    public GrainClass? Find(string name) => _classes.GetValueOrDefault(name);
}

using System.Reflection;
using Orleans.Concurrency;
using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A grain class that has passed <see cref="GrainClassCheck.FindBasicProblems"/>.</summary>
internal sealed class GrainClass
{
    private readonly Dictionary<string, (GrainMethod Method, AccessRule Rule)> _byName = new(StringComparer.Ordinal);
    private readonly AllowReadAttribute[] _readers;
    private readonly AllowSubscribersAttribute? _subscribers;

    public GrainClass(Type type)
    {
        Type = type;
        Interface = GrainInterface.OfClass(type);
        Codecs = Codecs.For(type.Assembly);
        Constructor = new(type, Codecs);
        var fields = Member
            .Of(type, IsOurs)
            .Where(static one => !one.IsIgnored && !GrainConstructor.IsInfrastructure(one.Field.FieldType))
            .ToLookup(one => Constructor.IsInjected(one.Field.FieldType));
        Fields = new(type, new(fields[false], Codecs, Member.RetiredBy(type, IsOurs)));
        ServiceFields = [.. fields[true]];
        Facets = [.. DefaultStateOf(type), .. Constructor.Facets];
        HasActivation = type.GetInterfaceMap(typeof(IGrainBase))
            .TargetMethods.Any(static one =>
                one.Name.EndsWith(nameof(IGrainBase.OnActivateAsync), StringComparison.Ordinal)
                && !IsOurs(one.DeclaringType!)
            );
        IsReentrant = AncestorsOf(type)
            .Any(static one => !IsOurs(one) && one.IsDefined(typeof(ReentrantAttribute), inherit: false));
        (MethodInfo Declared, MethodInfo Implemented)[] mapped = GrainInterface
            .AllOf(type)
            .Select(type.GetInterfaceMap)
            .SelectMany(static map => map.InterfaceMethods.Zip(map.TargetMethods))
            .ToArray();
        var declarations = mapped.ToLookup(static one => one.Implemented, static one => one.Declared);
        Methods =
        [
            .. mapped
                .Where(static one => one.Declared is { IsPublic: true, IsStatic: false })
                .Where(static one => GrainMethod.FindProblem(one.Declared) is null)
                .Select(one =>
                    (
                        Method: GrainMethod.Of(one.Declared),
                        Rule: new AccessRule(type, one.Implemented, [.. declarations[one.Implemented]])
                    )
                )
                .OrderBy(static one => one.Method.Name, StringComparer.Ordinal),
        ];
        foreach (var one in Methods)
            _byName.TryAdd(one.Method.Name, one);
        foreach (var one in Methods)
            _byName.TryAdd(one.Method.Signature, one); // a newer caller may know an overload, and send this
        Callbacks = new(type);
        ImplicitSubscriptions = [.. type.GetCustomAttributes<ImplicitStreamSubscriptionAttribute>(inherit: true)];
        _readers = [.. type.GetCustomAttributes<AllowReadAttribute>(inherit: true)];
        _subscribers = type.GetCustomAttribute<AllowSubscribersAttribute>(inherit: true);
    }

    public Type Type { get; }

    /// <summary>The interface that gives it its name.</summary>
    public GrainInterface Interface { get; }

    /// <summary>An interface that extends all its others.</summary>
    public Type WholeInterface => field ??= GrainInterface.UnionOf(Type);

    /// <summary>The names of the states and collections that it no longer has.</summary>
    public string[] RetiredStates =>
        field ??= [
            .. Type.GetCustomAttributes<RetiredStateAttribute>(inherit: true)
                .Select(static one => one.Name)
                .Order(StringComparer.Ordinal),
        ];

    /// <summary>Its name in calls, and the prefix of its grains' records.</summary>
    public string Name => Interface.Name;

    public Codecs Codecs { get; }

    public GrainConstructor Constructor { get; }

    /// <summary>The fields that are stored.</summary>
    public FieldsCodec Fields { get; }

    /// <summary>The fields that are not stored because they hold what was injected.</summary>
    public Member[] ServiceFields { get; }

    /// <summary>Its states and collections.</summary>
    public GrainFacet[] Facets { get; }

    public string[] FacetNames => field ??= Array.ConvertAll(Facets, static one => one.Name);

    /// <summary>True if it has code that must run before the first call.</summary>
    public bool HasActivation { get; }

    public bool IsReentrant { get; }

    public GrainCallbacks Callbacks { get; }

    public ImplicitStreamSubscriptionAttribute[] ImplicitSubscriptions { get; }

    /// <summary>True if the <see cref="ChangeFeed"/> has its changes.</summary>
    public bool IsFed => _readers.Any(static one => one.Data.HasFlag(GrainData.Changes));

    /// <summary>The methods by name, each with who may call it.</summary>
    public (GrainMethod Method, AccessRule Rule)[] Methods { get; }

    /// <summary>False if its assembly was not woven, so nothing stops an endless loop.</summary>
    public bool IsCounted => GrainMeter.IsCounted(Type.Assembly);

    /// <summary>All types that it stores, takes or returns, each with the path that leads to it.</summary>
    public IEnumerable<(string Path, Codec Codec)> Values =>
        Facets
            .Select(facet => (Path: $"{Name}.{facet.Name}", facet.Codec))
            .Concat(Fields.Children.Select(one => (Path: Name + one.Step, one.Codec)))
            .Concat(Methods.SelectMany(one => one.Method.ValuesIn(Name)))
            .SelectMany(static root => Codecs.Walk(root.Path, root.Codec));

    public GrainContract Contract =>
        new(
            Name,
            Interface.KeyType,
            [.. Methods.Select(static one => one.Method.Contract)],
            [
                .. Values
                    .Select(static one => one.Codec.Shape)
                    .Append(Fields.Shape)
                    .OfType<string>()
                    .Concat(
                        Facets.Select(static facet =>
                            $"{facet.Name} {(facet.IsCollection ? "has" : "is")} {TypeNames.Describe(facet.Codec.Type)}"
                        )
                    )
                    .Distinct(StringComparer.Ordinal)
                    .Order(StringComparer.Ordinal),
            ]
        );

    public (GrainMethod Method, AccessRule Rule)? Find(string method) =>
        _byName.TryGetValue(method, out var found) ? found : null;

    /// <exception cref="OperationRejectedException">There is no such method.</exception>
    public (GrainMethod Method, AccessRule Rule) Get(string method) => Find(method) ?? throw NoSuchMethod(method);

    /// <summary>True if <see cref="AllowReadAttribute"/> lets a client read this.</summary>
    /// <param name="client">Null if it has no name.</param>
    /// <param name="key">That of the grain, in its canonical form; null for all grains.</param>
    public bool AllowsRead(GrainData data, ClientInfo? client, string? key) =>
        _readers.Any(one =>
            one.Data.HasFlag(data)
            && (one.Roles is null || AccessRule.Split(one.Roles).Intersect(client?.Roles ?? []).Any())
            && (!one.OwnerOnly || (key is not null && key == client?.Name))
        );

    /// <summary>True if <see cref="AllowSubscribersAttribute"/> lets another class get the items that this class publishes.</summary>
    public bool AllowsSubscriber(GrainClass subscriber) =>
        _subscribers is not null && AccessRule.IsAmong(subscriber.Type, _subscribers.Subscribers);

    public string DescribeRefusal(GrainData data, ClientId client) =>
        $"The client {client} may not read the {data} of {Name}. That needs [AllowRead(GrainData.{data})] on its class, and one of the roles that it names. With OwnerOnly, the client's name must be the key.";

    public static IEnumerable<Type> AncestorsOf(Type? type)
    {
        for (; type is not null; type = type.BaseType)
            yield return type;
    }

    private static bool IsOurs(Type type) =>
        type == typeof(object) || type.Assembly == typeof(ReplicatedGrain).Assembly;

    private OperationRejectedException NoSuchMethod(string method)
    {
        var overloads = string.Join(
            " or ",
            Methods.Where(one => one.Method.Info.Name == method).Select(static one => one.Method.Name)
        );
        return new($"The grain {Name} has no method {method}.{(overloads.Length > 0 ? $" Call {overloads}." : "")}");
    }

    private IEnumerable<GrainFacet> DefaultStateOf(Type type)
    {
        foreach (var ancestor in AncestorsOf(type).Where(static one => one.IsGenericType))
        {
            var (kind, arguments) = (ancestor.GetGenericTypeDefinition(), ancestor.GenericTypeArguments);
            if (kind == typeof(ReplicatedGrain<>) || kind == typeof(ReplicatedJournaledGrain<,>))
                yield return GrainFacet.OfState(GrainFacet.DefaultState, arguments[0], Codecs);
            if (kind == typeof(ReplicatedJournaledGrain<,>))
                yield return GrainFacet.OfJournal(arguments[0], arguments[1], Codecs);
        }
    }
}

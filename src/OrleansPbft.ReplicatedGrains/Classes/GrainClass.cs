namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The reflected description of a replicated grain class: its methods, access rules and stored data. The class must
/// have passed <see cref="GrainClassCheck.FindBasicProblems"/>.
/// </summary>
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
        var fields = TypeMember
            .Of(type, TypeNames.IsOurs)
            .Where(static member => !member.IsIgnored && !GrainConstructor.IsInfrastructure(member.Field.FieldType))
            .ToLookup(member => Constructor.IsInjected(member.Field.FieldType));
        Fields = new(type, new(fields[false], Codecs, TypeMember.RetiredBy(type, TypeNames.IsOurs)));
        ServiceFields = [.. fields[true]];
        Upcasters = new(type);
        Facets = [.. DefaultStateOf(type), .. Constructor.Facets];
        HasActivation = type.GetInterfaceMap(typeof(IGrainBase))
            .TargetMethods.Any(static method =>
                method.Name.EndsWith(nameof(IGrainBase.OnActivateAsync), StringComparison.Ordinal)
                && !TypeNames.IsOurs(method.DeclaringType!)
            );
        IsReentrant = TypeNames
            .AncestorsOf(type)
            .Any(static ancestor =>
                !TypeNames.IsOurs(ancestor) && ancestor.IsDefined(typeof(ReentrantAttribute), inherit: false)
            );
        (MethodInfo Declared, MethodInfo Implemented)[] mapped = GrainInterface
            .AllOf(type)
            .Select(type.GetInterfaceMap)
            .SelectMany(static map => map.InterfaceMethods.Zip(map.TargetMethods))
            .ToArray();
        var declarations = mapped.ToLookup(static pair => pair.Implemented, static pair => pair.Declared);
        Methods =
        [
            .. mapped
                .Where(static pair => pair.Declared is { IsPublic: true, IsStatic: false })
                .Where(static pair => GrainMethod.FindProblem(pair.Declared) is null)
                .Select(pair =>
                    (
                        Method: GrainMethod.Of(pair.Declared),
                        Rule: new AccessRule(type, pair.Implemented, [.. declarations[pair.Implemented]])
                    )
                )
                .OrderBy(static entry => entry.Method.Name, StringComparer.Ordinal),
        ];
        foreach (var entry in Methods)
            _byName.TryAdd(entry.Method.Name, entry);
        // Overloaded methods are called by their signature. A caller with a newer interface may see an overload that
        // this version lacks, so every method is also registered under its signature.
        foreach (var entry in Methods)
            _byName.TryAdd(entry.Method.Signature, entry);
        Indexes = GrainIndex.AllOf(this);
        // An override with a narrower type is a new slot, so the base definition would not identify it.
        OwnersGetter = TypeNames
            .AncestorsOf(type)
            .Where(static ancestor => !TypeNames.IsOurs(ancestor))
            .Select(static ancestor => ancestor.GetMethod("get_Owners", TypeMember.Own, []))
            .FirstOrDefault(static getter => getter is { IsVirtual: true, IsFamily: true });
        History = type.GetCustomAttribute<KeepHistoryAttribute>(inherit: true);
        Callbacks = new(type);
        Migrations = GrainMigration.AllOf(this);
        ImplicitSubscriptions = [.. type.GetCustomAttributes<ImplicitStreamSubscriptionAttribute>(inherit: true)];
        _readers = [.. type.GetCustomAttributes<AllowReadAttribute>(inherit: true)];
        _subscribers = type.GetCustomAttribute<AllowSubscribersAttribute>(inherit: true);
    }

    public Type Type { get; }

    /// <summary>The interface that gives the grain type its name.</summary>
    public GrainInterface Interface { get; }

    /// <summary>
    /// Refuses a call or a stream between a private and a public grain. Only a tester has both, and the build cannot see
    /// every such use.
    /// </summary>
    /// <exception cref="OperationRejectedException">One of the classes is private, and the other is not.</exception>
    public void RequireReaches(GrainClass other)
    {
        if (Interface.IsPrivate != other.Interface.IsPrivate)
            throw new OperationRejectedException(
                $"{Name} cannot reach {other.Name}, because only one of them is [Private]. Disclose a value, or pass it as an argument."
            );
    }

    /// <summary>An interface that extends all grain interfaces of the class.</summary>
    public Type WholeInterface => field ??= GrainInterface.UnionOf(Type);

    /// <summary>
    /// The names of the states and collections that earlier versions of the class stored, and that a
    /// <see cref="RetiredStateAttribute"/> declares as removed on purpose.
    /// </summary>
    public string[] RetiredStates =>
        field ??= [
            .. Type.GetCustomAttributes<RetiredStateAttribute>(inherit: true)
                .Select(static retired => retired.Name)
                .Order(StringComparer.Ordinal),
        ];

    public string[] RetiredEvents =>
        field ??= [
            .. Type.GetCustomAttributes<RetiredEventAttribute>(inherit: true)
                .Select(static retired => retired.Name)
                .Distinct(),
        ];

    /// <summary>The name of the grain type in calls, which is also the prefix of the keys under which its grains are stored.</summary>
    public string Name => Interface.Name;

    public Codecs Codecs { get; }

    public GrainConstructor Constructor { get; }

    public KnownTypes KnownTypes => field ??= new(this);

    public string SchemaKey => field ??= SchemaLine.RowPrefix + Name;

    public FieldsCodec Fields { get; }

    /// <summary>The fields that hold constructor-injected objects, and are therefore not stored.</summary>
    public TypeMember[] ServiceFields { get; }

    /// <summary>The persistent states and durable collections of the class.</summary>
    public GrainFacet[] Facets { get; }

    public string[] FacetNames => field ??= Array.ConvertAll(Facets, static facet => facet.Name);

    /// <summary>The indexes, sorted by name.</summary>
    public GrainIndex[] Indexes { get; }

    /// <summary>The migrations, sorted by number.</summary>
    public GrainMigration[] Migrations { get; }

    /// <summary>The <see cref="GrainRecord.Version"/> of a new grain.</summary>
    public int Version => Migrations is [.., var last] ? last.Number : 0;

    /// <summary>All that the class retires in a grain's data, each with the collection whose entries have it, if any.</summary>
    public (string Path, string? Collection)[] Retirements =>
        field ??= [
            .. RetiredStates.Select(static name => (name, (string?)null)),
            .. from source in Facets.Select(facet => new ValueSource(this, facet)).Prepend(new(this, Facet: null))
            from part in Codecs.Walk(source.Member, source.Codec)
            from key in MemberSet.Of(part.Codec)?.Retired ?? []
            select ($"{part.Path}.{key}", source.Collection),
        ];

    /// <summary>True if a grain needs a record for its fields alone, or to show that it has been activated.</summary>
    public bool HasFields => HasActivation || Fields.Members.Members.Length > 0;

    /// <summary>The class's override of <see cref="ReplicatedGrain.Owners"/>; null if it has none.</summary>
    public MethodInfo? OwnersGetter { get; }

    public bool NamesOwners => OwnersGetter is not null;

    /// <summary>A digest of the code that the <see cref="OwnersGetter"/> can run.</summary>
    public string OwnersCode =>
        field ??= GrainMeter.Paused(() => StoredRecords.DigestOf($"{new GetterCode(this, OwnersGetter!)}"));

    /// <summary>True if a deleted grain leaves a history, or events or calls that its owners may read.</summary>
    public bool HasPast =>
        History is not null
        || Array.Exists(_readers, static rule =>
            rule.OwnerOnly && (rule.Data & (GrainData.History | GrainData.Events)) != 0
        );

    /// <summary>True if the class has its own <c>OnActivateAsync</c>.</summary>
    public bool HasActivation { get; }

    public bool IsReentrant { get; }

    /// <summary>True if the class's <c>ReceiveReminder</c> has an <see cref="AllowWhenFullAttribute"/>.</summary>
    public bool RemindsWhenFull =>
        Type.IsAssignableTo(typeof(IRemindable))
        && Type.GetInterfaceMap(typeof(IRemindable))
            .TargetMethods.Any(static method => method.IsDefined(typeof(AllowWhenFullAttribute)));

    public GrainCallbacks Callbacks { get; }

    public Upcasters Upcasters { get; }

    public KeepHistoryAttribute? History { get; }

    public ImplicitStreamSubscriptionAttribute[] ImplicitSubscriptions { get; }

    /// <summary>True if changes to this class's grains are logged in the <see cref="ChangeFeed"/>.</summary>
    public bool IsFed => Array.Exists(_readers, static rule => rule.Data.HasFlag(GrainData.Changes));

    /// <summary>The methods with their access rules, sorted by name.</summary>
    public (GrainMethod Method, AccessRule Rule)[] Methods { get; }

    /// <summary>True if the class's assembly is woven. Otherwise nothing stops an endless loop.</summary>
    public bool IsCounted => GrainMeter.IsCounted(Type.Assembly);

    /// <summary>The codecs of all types that the class stores, takes or returns, each with a member path for error messages.</summary>
    public IEnumerable<(string Path, Codec Codec)> Values =>
        Facets
            .Select(facet => (Path: $"{Name}.{facet.Name}", facet.Codec))
            .Concat(Fields.Children.Select(child => (Path: Name + child.Step, child.Codec)))
            .Concat(Methods.SelectMany(entry => entry.Method.ValuesIn(Name)))
            .SelectMany(static root => Codecs.Walk(root.Path, root.Codec));

    public GrainContract Contract =>
        new(
            Name,
            Interface.KeyType,
            [.. Methods.Select(static entry => entry.Method.Contract)],
            [
                .. Values
                    .Select(static part => part.Codec.Shape)
                    .Append(Fields.Shape)
                    .OfType<string>()
                    .Concat(
                        Facets.Select(static facet =>
                            $"{facet.Name} {(facet.IsCollection ? "has" : "is")} {TypeNames.Describe(facet.Codec.Type)}"
                        )
                    )
                    .Distinct(StringComparer.Ordinal)
                    .Order(StringComparer.Ordinal),
            ],
            [.. Indexes.Select(static index => index.Contract)]
        )
        {
            KeepsHistory = History is not null,
            Collections = [.. Facets.Where(static facet => facet.IsCollection).Select(static facet => facet.Contract)],
        };

    public (GrainMethod Method, AccessRule Rule)? Find(string method) =>
        _byName.TryGetValue(method, out var found) ? found : null;

    /// <exception cref="OperationRejectedException">There is no such method.</exception>
    public (GrainMethod Method, AccessRule Rule) Get(string method) => Find(method) ?? throw NoSuchMethod(method);

    /// <summary>Puts back what writing the fields and states has dropped, because a later migration or page may read it.</summary>
    public void RestoreRetiredMembers(GrainRecord record, GrainRecord before)
    {
        var states = Facets
            .Where(static facet => !facet.IsCollection)
            .Select(static facet => (facet.Name, facet.Codec));
        foreach (var (name, codec) in states.Append((GrainRecord.Fields, Fields)))
        {
            if (MemberSet.Of(codec)?.Retired is [_, ..] retired && record.MemberOfState(name) is { } member)
                record.CopyInto(member, before.FindState(name), retired);
        }
    }

    /// <summary>Finds the migration that a grain needs next; null if it needs none, or does not exist.</summary>
    public GrainMigration? FindMigration(GrainRecord record)
    {
        if (Migrations is [] || record.Members is [])
            return null;
        var version = record.Version;
        return version >= Version ? null : Migrations.First(migration => migration.Number > version);
    }

    /// <exception cref="OperationRejectedException">There is no such index.</exception>
    public GrainIndex GetIndex(string name) =>
        Array.Find(Indexes, index => index.Name == name)
        ?? throw new OperationRejectedException(
            Indexes is []
                ? $"{Name} has no index. Mark a property of its class with [Indexed]."
                : $"{Name} has no index {ErrorText.Abridge(name)}. It has: {string.Join(", ", Indexes.Select(static index => index.Name))}."
        );

    /// <summary>True if an <see cref="AllowReadAttribute"/> of the class lets the client read this kind of data.</summary>
    /// <param name="client">The client's name and roles; null if the client has no name.</param>
    /// <param name="isOwner">True if the client owns the data. For a grain, ask the <see cref="OwnerStore"/>.</param>
    public bool AllowsRead(GrainData data, ClientInfo? client, bool isOwner) =>
        _readers.Any(rule => rule.Allows(data, client, isOwner));

    public AllowReadAttribute[] ReadersOf(GrainData data) => Array.FindAll(_readers, rule => rule.Data.HasFlag(data));

    /// <summary>True if owners may follow the changes of their own grains.</summary>
    public bool FeedsOwners(GrainFormat format) =>
        format.FeedsOwners
        && Array.Exists(_readers, static rule => rule.OwnerOnly && rule.Data.HasFlag(GrainData.Changes));

    /// <summary>True if the entries of its histories are logged in the <see cref="ChangeFeed"/>.</summary>
    public bool FeedsHistory(GrainFormat format) =>
        format.FeedsHistory
        && IsFed
        && History is not null
        && Array.Exists(_readers, rule =>
            rule.Data.HasFlag(GrainData.History) && (!rule.OwnerOnly || FeedsOwners(format))
        );

    /// <summary>
    /// True if <see cref="AllowSubscribersAttribute"/> lets another grain class receive the stream items that this
    /// class publishes.
    /// </summary>
    public bool AllowsSubscriber(GrainClass subscriber) =>
        _subscribers is not null && AccessRule.IsAmong(subscriber.Type, _subscribers.Subscribers);

    /// <summary>Finds the one of the <see cref="RetiredEvents"/> that names a class; null if there is none.</summary>
    /// <param name="name">The class's <see cref="TypeNames.DescribeByAlias"/>.</param>
    /// <param name="fullName">Its <see cref="KnownTypes.NameOf"/>.</param>
    public string? FindRetiredEvent(string name, string fullName) =>
        Array.Find(RetiredEvents, retired => retired == name || TypeNames.AreSame(retired, fullName));

    /// <param name="key">The grain's key; null for all grains.</param>
    /// <param name="reader">See <see cref="GrainTransaction.DescribeReader"/>.</param>
    public string DescribeRefusal(GrainData data, string? key, string reader) =>
        $"{reader} may not read the {data} of {Name}{(key is null ? "" : $"/{key}")}. That needs [AllowRead(GrainData.{data})] on its class, and one of the roles that it names. With OwnerOnly, the reader must be an owner (see 'pbft docs authorization owners').";

    private OperationRejectedException NoSuchMethod(string method)
    {
        var overloads = string.Join(
            " or ",
            Methods.Where(entry => entry.Method.Info.Name == method).Select(static entry => entry.Method.Name)
        );
        return new(
            $"The grain {Name} has no method {ErrorText.Abridge(method)}.{(overloads.Length > 0 ? $" Call {overloads}." : "")}"
        );
    }

    /// <summary>Our generic base classes have the state as their first type argument, and a journal's event as their second.</summary>
    private GrainFacet[] DefaultStateOf(Type type) =>
        TypeNames
            .AncestorsOf(type)
            .LastOrDefault(static ancestor => ancestor.IsGenericType && TypeNames.IsOurs(ancestor))
            ?.GenericTypeArguments switch
        {
            [var state] => [GrainFacet.OfState(state, Codecs)],
            [var state, var @event] =>
            [
                GrainFacet.OfState(state, Codecs),
                GrainFacet.OfJournal(state, @event, Upcasters, Codecs),
            ],
            _ => [],
        };
}

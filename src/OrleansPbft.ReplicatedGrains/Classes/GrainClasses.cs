using System.Collections.Frozen;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>All classes of replicated grains in a silo.</summary>
internal sealed class GrainClasses
{
    private readonly GrainClass[] _all;
    private readonly ConcurrentDictionary<GrainFormat, byte[][]> _fedHistories = [];
    private readonly FrozenDictionary<string, GrainClass> _byName;
    private readonly ILookup<string, GrainClass> _byBaseInterface;

    /// <exception cref="NotSupportedException">
    /// A class is not a valid replicated grain. The message has a line for each problem.
    /// </exception>
    public GrainClasses(IEnumerable<Type> types, IServiceProvider services)
    {
        var (classes, problems) = GrainClassCheck.Run(types, services.GetService<IServiceProviderIsKeyedService>());
        if (problems.Count > 0)
            throw new NotSupportedException(string.Join('\n', problems.Select(static found => found.Problem)));
        _all = [.. classes.OrderBy(static grain => grain.Name, StringComparer.Ordinal)];
        Services = services;
        Fed = [.. _all.Where(static grain => grain.IsFed).Select(static grain => grain.Name)];
        Contracts = Array.ConvertAll(_all, static grain => grain.Contract);
        _byName = _all.ToFrozenDictionary(static grain => grain.Name, StringComparer.Ordinal);
        _byBaseInterface = _all.SelectMany(static grain =>
                GrainInterface
                    .AllOf(grain.Type)
                    .Where(static contract => contract.IsAssignableTo(typeof(IReplicatedGrain)))
                    .Select(contract => (GrainInterface.Of(contract).Name, Class: grain))
            )
            .ToLookup(static entry => entry.Name, static entry => entry.Class, StringComparer.Ordinal);
    }

    /// <summary>The container of the services that grains inject.</summary>
    public IServiceProvider Services { get; }

    public GrainContract[] Contracts { get; }

    /// <summary>Sums the costs of the calls of these classes, at all replicas in the silo.</summary>
    public MethodProfiler Profiler { get; init; } = new(TimeProvider.System);

    /// <summary>All classes, sorted by grain type name.</summary>
    public IReadOnlyList<GrainClass> All => _all;

    /// <summary>The names of the grain types whose changes are logged in the <see cref="ChangeFeed"/>.</summary>
    public string[] Fed { get; }

    /// <summary>How the keys of those classes' records and collection entries begin, in UTF-8.</summary>
    public byte[][] FedPrefixes =>
        field ??= [
            .. Fed.SelectMany(static name => new[] { name, CollectionHeader.Entries + name })
                .Select(static start => Encoding.UTF8.GetBytes(start + '/')),
        ];

    /// <summary>Like <see cref="FedPrefixes"/>, for the entries of histories.</summary>
    public byte[][] FedHistoryPrefixes(GrainFormat format) =>
        _fedHistories.GetOrAdd(
            format,
            static (known, all) =>
                [
                    .. from grain in all
                    where grain.FeedsHistory(known)
                    select Encoding.UTF8.GetBytes($"{ValueLocation.HistoryEntries}{grain.Name}/"),
                ],
            _all
        );

    /// <summary>The names of the grain types whose code runs without limits, because their assembly is not woven.</summary>
    public string[] Uncounted => [.. _all.Where(static grain => !grain.IsCounted).Select(static grain => grain.Name)];

    /// <summary>Finds a class by the name of its interface, or of a base interface that no other class has.</summary>
    public GrainClass? Find(string name) =>
        _byName.TryGetValue(name, out var found) ? found
        : _byBaseInterface[name].ToArray() is [var only] ? only
        : null;

    /// <inheritdoc cref="Find"/>
    /// <exception cref="OperationRejectedException">
    /// No class has this name, or several classes share the base interface.
    /// </exception>
    public GrainClass Get(string name) =>
        Find(name)
        ?? throw new OperationRejectedException(
            _byBaseInterface.Contains(name)
                ? $"Several grains are a {name}. Use the interface of one of them: {string.Join(", ", _byBaseInterface[name].Select(static grain => grain.Interface.Type.Name))}."
                : $"There is no grain {ErrorText.Abridge(name)}."
        );

    public GrainMethod? FindMethod(GrainCall call) => Find(call.Grain)?.Find(call.Call)?.Method;

    /// <summary>Finds the class of a grain, and the canonical form of the grain's path.</summary>
    /// <param name="contract">An interface that the class must have.</param>
    /// <exception cref="OperationRejectedException">There is no such grain.</exception>
    public (GrainClass Class, GrainPath Path) Resolve(GrainPath grain, Type? contract = null)
    {
        var found = Get(grain.Name);
        return contract is null || found.WholeInterface.IsAssignableTo(contract)
            ? (found, new(found.Name, found.Interface.Normalize(grain.Key)))
            : throw new OperationRejectedException($"The grain {found.Name} does not implement {contract.Name}.");
    }
}

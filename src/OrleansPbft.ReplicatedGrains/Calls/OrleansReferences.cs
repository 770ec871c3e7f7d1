using Orleans.GrainReferences;
using Orleans.Metadata;
using Orleans.Serialization.TypeSystem;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Creates each <see cref="OrleansReference"/> of a silo or an Orleans client. Thread-safe.</summary>
/// <param name="services">Orleans' services are resolved late, because they depend on this provider.</param>
internal sealed class OrleansReferences(IServiceProvider services)
    : IGrainReferenceActivatorProvider,
        IGrainReferenceFactory
{
    /// <summary>What to tell a program that has Orleans' own references to replicated grains.</summary>
    public const string Advice =
        "Call services.AddPbftSerializer() in each Orleans client that calls replicated grains.";

    /// <summary>Reads what the replicas send. The references in it call through Orleans.</summary>
    public ValueReader Reader => field ??= RemoteGrainFactory.CreateReader(this, Get<SkippedMembers>());

    private Dictionary<GrainInterfaceType, Type> Interfaces =>
        field ??= Get<IOptions<TypeManifestOptions>>()
            .Value.Interfaces.Where(static type =>
                !TypeNames.IsOfPlatform(type) && !type.IsAssignableTo(typeof(IGrainExtension))
            )
            .DistinctBy(IdOf)
            .ToDictionary(IdOf);

    private ILookup<string, (GrainInterfaceType Id, GrainInterface Contract)> ByName =>
        field ??= Interfaces
            .Where(static entry => entry.Value.IsAssignableTo(typeof(IReplicatedGrain)))
            .Select(static entry => (Id: entry.Key, Contract: GrainInterface.Of(entry.Value)))
            .ToLookup(static entry => entry.Contract.Name);

    public bool TryGet(
        GrainType grainType,
        GrainInterfaceType interfaceType,
        [NotNullWhen(true)] out IGrainReferenceActivator? activator
    )
    {
        if (interfaceType == ProxyGuard.InterfaceType)
            throw ProxyGuard.Refuse(grainType);
        activator = null;
        if (Find(interfaceType) is not { } contract || !IsReplicated(grainType, contract))
            return false;
        var shared = new GrainReferenceShared(
            grainType,
            interfaceType,
            contract.GetCustomAttribute<VersionAttribute>()?.Version ?? 0,
            Get<IGrainReferenceRuntime>(),
            InvokeMethodOptions.None,
            Get<CodecProvider>(),
            Get<CopyContextPool>(),
            services
        );
        activator = new Activator(OrleansReferenceType.Of(contract), shared, Reader);
        return true;
    }

    public object CreateReference(Type contract, GrainPath grain)
    {
        foreach (var (id, named) in ByName[grain.Name])
        {
            if (Get<GrainInterfaceTypeToGrainTypeResolver>().TryGetGrainType(id, out var type))
                return Get<IGrainFactory>()
                    .GetGrain(GrainId.Create(type, named.ToIdSpan(grain.Key)), id)
                    .AsReference(contract);
        }

        throw new OperationRejectedException($"This program or its silos do not know the grain {grain.Name}.");
    }

    /// <summary>Calls an observer that Orleans hosts. Only the observer's own process decodes the arguments.</summary>
    public Task NotifyAsync(GrainId observer, ObserverCall call, string method)
    {
        var request = new EncodedObserverCall(
            services,
            call,
            call.FindMethod([Get<TypeResolver>().ResolveType(call.Interface)], method)
        );
        return Get<IGrainReferenceRuntime>()
            .InvokeMethodAsync((GrainReference)Get<IGrainFactory>().GetGrain(observer), request, request.Options)
            .AsTask();
    }

    private Type? Find(GrainInterfaceType id) =>
        GenericGrainInterfaceType.TryParse(id, out var generic)
            ? Interfaces
                .GetValueOrDefault(generic.GetGenericGrainType().Value)
                ?.MakeGenericType(generic.GetArguments(Get<TypeConverter>()))
            : Interfaces.GetValueOrDefault(id);

    /// <summary>A replicated grain can also be called through an ordinary base interface.</summary>
    private bool IsReplicated(GrainType grain, Type contract) =>
        contract.IsAssignableTo(typeof(IReplicatedGrain))
        || Get<GrainPropertiesResolver>()
            .GetGrainProperties(grain)
            .Properties.ContainsKey(RequiresReplicaAttribute.ReplicatedProperty);

    private GrainInterfaceType IdOf(Type contract) => Get<GrainInterfaceTypeResolver>().GetGrainInterfaceType(contract);

    private T Get<T>()
        where T : notnull => services.GetRequiredService<T>();

    private sealed class Activator(OrleansReferenceType type, GrainReferenceShared shared, ValueReader reader)
        : IGrainReferenceActivator
    {
        public GrainReference CreateReference(GrainId grainId) => type.Create(shared, grainId.Key, reader);
    }
}

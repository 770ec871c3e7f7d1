namespace OrleansPbft.Server;

/// <summary>A service that this silo's replicas can run.</summary>
/// <param name="Create">Creates the service in its initial state. Each replica gets its own instance.</param>
internal sealed record ServiceRegistration(string Name, Func<IServiceProvider, IReplicatedService> Create);

/// <summary>
/// The services that this silo's replicas can run: the application's replicated grains, and the key-value store. Tests
/// register other services in place of that store.
/// </summary>
internal sealed class AddedServices(IServiceProvider services, IEnumerable<ServiceRegistration> added)
    : IPostConfigureOptions<PbftOptions>
{
    private static readonly ServiceRegistration Store = new(nameof(KeyValueStore), static _ => new KeyValueStore());

    private readonly ServiceRegistration[] _all =
    [
        .. IGrainsModule.Deployed?.FindService(services) is { } grains ? [grains] : Array.Empty<ServiceRegistration>(),
        .. added.DefaultIfEmpty(Store),
    ];

    /// <summary>The names, in the order in which the services were added.</summary>
    public IEnumerable<string> Names => _all.Select(static service => service.Name).Distinct(StringComparer.Ordinal);

    /// <summary>Makes all services of one replica.</summary>
    /// <param name="cluster">The cluster's configuration, which names the services. The names were validated earlier.</param>
    public IReplicatedService[] Create(EpochContext cluster)
    {
        var clients = cluster.Configuration?.Access == AccessMode.Listed ? cluster.CreateRegister() : null;
        var own = CreateApplication(cluster, clients);
        if (cluster.Info.HasLedger)
            own =
            [
                .. own,
                new LedgerService(cluster.Options, cluster.Info.Services, own, cluster.RoleAuthority, clients),
            ];
        if (cluster.Configuration is not { } configuration)
            return own;
        return [.. own, .. clients is null ? [] : new[] { clients }, new ConfigurationService(configuration, clients)];
    }

    /// <summary>Makes the services that the application has chosen.</summary>
    /// <inheritdoc cref="Create"/>
    public IReplicatedService[] CreateApplication(EpochContext cluster, IClientList? clients = null)
    {
        var own = CreateNamed(cluster.Configuration?.Service ?? cluster.Service);
        var removals = cluster.Configuration?.Removals
            ?? RemovalConsent.Parse(services.GetRequiredService<IOptions<PbftOptions>>().Value.AllowRemovals);
        Array.ForEach(own, service => IGrainsModule.Deployed?.Configure(service, cluster, clients, removals));
        return own;
    }

    /// <summary>Makes services that belong to no cluster yet.</summary>
    /// <param name="names">Their names, with commas. The last registration of a name wins.</param>
    public IReplicatedService[] CreateNamed(string names) =>
        [
            .. names
                .Split(',')
                .Where(static name => name != ILedger.ServiceName)
                .Select(name => _all.Last(service => service.Name == name).Create(services)),
        ];

    /// <summary>Describes the application code that these services run.</summary>
    public ApplicationProgram ProgramOf(IReplicatedService[] created) => new(services, created);

    /// <summary>
    /// Selects all services, unless the configuration names some. An application with only replicated grains gets no
    /// key-value store.
    /// </summary>
    public void PostConfigure(string? name, PbftOptions options)
    {
        if (options.Service.Length == 0)
            options.Service =
                Names.Contains(GrainCall.Service) && !added.Any() ? GrainCall.Service : string.Join(',', Names);
    }
}

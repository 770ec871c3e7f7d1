using Microsoft.Extensions.Options;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft.Server;

/// <summary>A service that this silo's replicas can run.</summary>
/// <param name="Name">Its name in the cluster.</param>
/// <param name="Create">Makes an instance in its initial state. Each replica has its own.</param>
internal sealed record ServiceRegistration(string Name, Func<IServiceProvider, IStateMachine> Create);

/// <summary>
/// What this silo's replicas can run: the application's replicated grains, and all services that it added. If it added
/// none, also the key-value store.
/// </summary>
internal sealed class AddedServices(IServiceProvider services, IEnumerable<ServiceRegistration> added)
    : IPostConfigureOptions<PbftOptions>
{
    private static readonly ServiceRegistration Grains = new(
        GrainCall.Service,
        static provider => new ReplicatedGrainService(
            provider.GetRequiredService<GrainClasses>(),
            provider.GetRequiredService<ReminderClock>()
        )
        {
            Observer = provider.GetRequiredService<GrainMonitor>(),
        }
    );

    private static readonly ServiceRegistration Store = new(nameof(KeyValueStore), static _ => new KeyValueStore());

    private readonly ServiceRegistration[] _all =
    [
        .. GrainsService.TypesIn(services).Any() ? [Grains] : Array.Empty<ServiceRegistration>(),
        .. added.DefaultIfEmpty(Store),
    ];

    /// <summary>The names, in the order in which the services were added.</summary>
    public IEnumerable<string> Names => _all.Select(static one => one.Name).Distinct(StringComparer.Ordinal);

    /// <summary>Makes all services of one replica.</summary>
    /// <param name="cluster">Has their names, which were checked before.</param>
    public IStateMachine[] Create(EpochContext cluster)
    {
        var own = CreateApplication(cluster);
        if (cluster.Info.HasLedger)
            own = [.. own, new LedgerService(cluster.Options, cluster.Info.Services, own, cluster.RoleAuthority)];
        if (cluster.Configuration is not { } configuration)
            return own;
        var clients = configuration.Access == AccessMode.Listed ? cluster.CreateRegister() : null;
        foreach (var grains in own.OfType<ReplicatedGrainService>())
            grains.ListedClients = clients;
        return [.. own, .. clients is null ? [] : new[] { clients }, new ConfigurationService(configuration, clients)];
    }

    /// <summary>Makes the services that the application has chosen.</summary>
    /// <inheritdoc cref="Create"/>
    public IStateMachine[] CreateApplication(EpochContext cluster)
    {
        // The last one of a name wins, as in any service collection.
        IStateMachine[] own =
        [
            .. (cluster.Configuration?.Service ?? cluster.Service)
                .Split(',')
                .Where(static name => name != ILedger.ServiceName)
                .Select(name => _all.Last(one => one.Name == name).Create(services)),
        ];
        foreach (var grains in own.OfType<ReplicatedGrainService>())
            (grains.RoleAuthority, grains.Members) = (
                cluster.RoleAuthority,
                new(
                    [
                        .. Enumerable
                            .Range(0, cluster.Membership.Replicas.Length)
                            .Select(i => OutboxWorker.NameOf(cluster, new(i))),
                    ],
                    cluster.Membership.Replicas
                )
            );
        return own;
    }

    /// <summary>Describes the application code that these services run.</summary>
    public ApplicationProgram ProgramOf(IStateMachine[] created) => new(services, created);

    /// <summary>
    /// Lists why the replicated grains cannot run. Orleans would run some of them whatever the replicas do.
    /// </summary>
    public IEnumerable<string> FindProblems() =>
        GrainClassCheck
            .Run(GrainsService.TypesIn(services), services.GetService<IServiceProviderIsKeyedService>())
            .Problems.Select(static one => one.Problem);

    /// <summary>
    /// Runs all of them, unless the configuration chooses. An application of grains alone needs no key-value store.
    /// </summary>
    public void PostConfigure(string? name, PbftOptions options)
    {
        if (options.Service.Length == 0)
            options.Service = _all.Contains(Grains) && !added.Any() ? GrainCall.Service : string.Join(',', Names);
    }
}

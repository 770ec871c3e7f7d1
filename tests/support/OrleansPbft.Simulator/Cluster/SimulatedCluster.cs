using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Simulator.Network;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>Replicas and clients on one simulated network, in one thread. Simulations and transcripts run it.</summary>
internal sealed class SimulatedCluster : IDisposable
{
    private readonly Dictionary<ClientId, int> _addresses = [];

    public SimulatedCluster(
        ProtocolOptions options,
        VirtualTime time,
        SimulatedWire wire,
        ILinks links,
        int clients,
        Observer observer,
        SimulationReport report,
        Func<ReplicaId, IStateMachine> service,
        Func<ReplicaId, LoopOptions> loop,
        Func<ReplicaId, ReplicaDisk>? disk = null,
        Func<ReplicaId, (IEndorsedService, IServiceThread)>? endorsedService = null
    )
    {
        Options = options;
        Time = time;
        Wire = wire;
        Observer = observer;
        Report = report;
        EndorsedService = endorsedService;
        Network = new(time, links, options.Cluster.Replicas + clients, observer, report);
        wire.Attach(Network);
        for (var i = 0; i < clients; i++)
            _addresses.Add(wire.ClientOf(i), options.Cluster.Replicas + i);

        Replicas = new SimulatedReplica[options.Cluster.Replicas];
        for (var i = 0; i < Replicas.Count; i++)
        {
            var id = new ReplicaId(i);
            var replica = new SimulatedReplica(
                this,
                id,
                () => service(id),
                loop(id),
                disk?.Invoke(id) ?? new SimulatedDisk()
            );
            Replicas[i] = replica;
            Network.Attach(i, replica.Receive);
        }
    }

    public ProtocolOptions Options { get; }

    public VirtualTime Time { get; }

    public SimulatedWire Wire { get; }

    public SimulatedNetwork Network { get; }

    public Observer Observer { get; }

    public SimulationReport Report { get; }

    /// <summary>Makes a replica's second service, whose calls need endorsements; null if there is none.</summary>
    public Func<ReplicaId, (IEndorsedService Service, IServiceThread Thread)>? EndorsedService { get; }

    public IList<SimulatedReplica> Replicas { get; }

    public int? AddressOf(ClientId client) => _addresses.TryGetValue(client, out var address) ? address : null;

    /// <summary>Runs a replica a second time, so that two processes have the same key, each with its own
    /// disk. The caller must still resume the second.</summary>
    public SimulatedReplica AddTwin(
        ReplicaId id,
        Func<IStateMachine> service,
        LoopOptions loop,
        Func<int, bool> reachesFirst
    )
    {
        var first = Replicas[id.Index];
        var second = new SimulatedReplica(this, id, service, loop, first.Disk.Copy())
        {
            Twin = first,
            Reaches = address => !reachesFirst(address),
        };
        first.Twin = second;
        first.Reaches = reachesFirst;
        return second;
    }

    public void Start()
    {
        foreach (var replica in Replicas)
            replica.Start();
    }

    public void Dispose() => Wire.Dispose();
}

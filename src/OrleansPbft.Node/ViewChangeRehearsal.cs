using System.Buffers;

namespace OrleansPbft.Node;

/// <summary>
/// Runs a view change among four throwaway nodes, so that the code is JIT-compiled before a client has to wait for a
/// real view change. Compiling that code takes longer than running it, and ReadyToRun does not clearly help.
/// </summary>
/// <remarks>
/// The rehearsal runs on the calling thread, with temporary keys. Nothing leaves the process, and nothing is kept. The
/// only visible effect is that the process's metrics count the rehearsal's signatures.
/// </remarks>
internal sealed class ViewChangeRehearsal : ILoopObserver
{
    private readonly List<PbftNode> _nodes = [];
    private readonly List<AppointedLeader> _leaders = [];
    private readonly Queue<int> _woken = [];

    private ViewChangeRehearsal() { }

    /// <summary>Executes a request, makes the primary ask for a view change, and executes another request in the next view.</summary>
    /// <returns>A snapshot of each replica at the end.</returns>
    /// <exception cref="InvalidOperationException">
    /// A replica halted. The silo's real replica would fail in the same way.
    /// </exception>
    public static ReplicaSnapshot[] Run()
    {
        KeyPair[] keys = [KeyPair.Create(), KeyPair.Create(), KeyPair.Create(), KeyPair.Create()];
        using var client = KeyPair.Create();
        var rehearsal = new ViewChangeRehearsal();
        try
        {
            var options = new ProtocolOptions { Cluster = new(keys.Length), MaxBatchDelay = TimeSpan.Zero };
            return rehearsal.Play(
                EpochContext.CreateLocal(options, nameof(Echo), [.. keys], roleAuthority: []),
                client
            );
        }
        finally
        {
            rehearsal._nodes.ForEach(static node => node.Dispose());
            Array.ForEach(keys, static key => key.Dispose());
        }
    }

    void ILoopObserver.OnHalted(Exception reason) =>
        throw new InvalidOperationException("A replica halted in the rehearsal of a view change.", reason);

    private ReplicaSnapshot[] Play(EpochContext cluster, KeyPair clientKey)
    {
        var clock = new HostClock(TimeProvider.System);
        foreach (var id in cluster.Hosted)
        {
            var resources = new ReplicaResources
            {
                Clock = clock,
                Network = new Network(_nodes, id),
                Wake = () => _woken.Enqueue(id.Index),
                Observe = _ => this,
            };
            _nodes.Add(new(new ReplicaHost(cluster, id, [new Echo()], ReplicaStorage.Of(null), resources)));
            _leaders.Add(new());
        }

        var client = new ClientSigner(cluster.Membership.Id, clientKey, cluster.Verifier.Limits);
        var session = new SessionIdSource(cluster.Options.MaxSessionLifetime).Next(clock.WallNow, random: 1);
        Ask(client.SignRequest(session, 1, [new byte[1]]));
        _nodes[0].Replica!.Resign();
        Ask(client.SignRequest(session, 2, [new byte[1]]));
        return [.. _nodes.Select(static node => node.Replica!.Inspect(static replica => replica.Snapshot()))];
    }

    /// <summary>
    /// Delivers a request to all replicas, and runs them until all are idle. No time-outs are needed, because no
    /// message is lost.
    /// </summary>
    private void Ask(Request request)
    {
        foreach (var node in _nodes)
            node.Replica!.Deliver(new(request.Envelope, IncomingEnvelope.FromClients));
        while (_woken.TryDequeue(out var index))
        {
            if (_nodes[index].Step(_leaders[index].Order))
                _nodes[index].Flush();
        }
    }

    private sealed class Network(List<PbftNode> nodes, ReplicaId self) : IEnvelopeSink
    {
        public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
            nodes[to.Index].Replica!.Deliver(new(envelope, self.Index));

        public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope) { }
    }

    private sealed class Echo : IStateMachine
    {
        public string Name => "Echo/1";

        public StateTable State { get; } = new();

        public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result) =>
            result.Write(operation);

        public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) => result.Write(operation);

        public bool Restore(StateTable state) => false;
    }
}

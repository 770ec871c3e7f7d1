using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator.Network;

/// <summary>Uses real signatures and MACs. After each start, a node has new session keys, and announces
/// them over the same bad network as everything else.</summary>
/// <param name="options">The cluster's options.</param>
/// <param name="time">The simulated time.</param>
/// <param name="report">Counts the occurrences.</param>
/// <param name="lifetimes">
/// How long keys live. The default is so short that they are replaced in the middle of a run.
/// </param>
internal sealed class MacWire(
    ProtocolOptions options,
    VirtualTime time,
    SimulationReport report,
    SessionKeyOptions? lifetimes = null
) : SignedWire(options)
{
    private static readonly SessionKeyOptions ShortLifetimes = new()
    {
        Lifetime = TimeSpan.FromSeconds(2),
        Overlap = TimeSpan.FromMilliseconds(500),
    };

    private readonly SessionKeyOptions _lifetimes = lifetimes ?? ShortLifetimes;
    private readonly SignatureVerifier _verifier = new(new());
    private readonly List<SessionKeys> _all = [];
    private readonly Dictionary<int, EnvelopeVerifier> _verifiers = []; // one for each client
    private SimulatedNetwork? _network;

    public override void Attach(SimulatedNetwork network) => _network = network;

    public override ReplicaWire Boot(ReplicaId replica, TimeProvider time, IEnvelopeSink sink)
    {
        var sessions = SessionKeys.OfReplica(
            Cluster,
            Options.Cluster.Replicas,
            replica,
            KeyOf(replica),
            _lifetimes,
            time
        );
        _all.Add(sessions);
        sessions.Attach(sink);
        return new(
            new EnvelopeVerifier(Membership, Options, _verifier, sessions: sessions),
            new OutgoingEnvelopes(SignerOf(replica), Options.Cluster, sessions, sink),
            sessions
        );
    }

    public override RejectReason TryVerifyAtClient(int client, ReadOnlyMemory<byte> envelope, ICollection<Input> inputs)
    {
        Client(client);
        return _verifiers[client].TryVerify(envelope, inputs);
    }

    protected override ClientSigner MakeSigner(int client, KeyPair key)
    {
        var sessions = SessionKeys.OfClient(
            Cluster,
            Options.Cluster.Replicas,
            key,
            _lifetimes,
            new NodeTime(time, new())
        );
        _all.Add(sessions);
        sessions.Attach(new ClientSink(this, Options.Cluster.Replicas + client));
        _verifiers.Add(client, new(Membership, Options, _verifier, sessions: sessions));
        return new(Cluster, key, new(Options), sessions: sessions);
    }

    protected override void Dispose(bool disposing)
    {
        foreach (var sessions in _all)
            sessions.Dispose();
        base.Dispose(disposing);
    }

    private sealed class ClientSink(MacWire wire, int address) : IEnvelopeSink
    {
        public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
        {
            wire._network?.Send(address, to.Index, envelope);
            wire.Report.Count(Occurrence.SessionKeysSaid);
        }

        public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope)
        {
            // Clients send nothing to clients.
        }
    }

    private SimulationReport Report => report;
}

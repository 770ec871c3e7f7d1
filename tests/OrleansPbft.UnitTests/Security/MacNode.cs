using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Security.Tests;

/// <summary>
/// A node of a cluster: a replica or a client with session keys, and the messages that reach it.
/// </summary>
internal sealed class MacNode(MacCluster cluster, SessionParty party, KeyPair keyPair) : IEnvelopeSink, IDisposable
{
    private SessionKeys _sessions = null!; // set by Restart
    private EnvelopeVerifier _verifier = null!;

    public SessionParty Party => party;

    public SessionKeys Sessions => _sessions;

    public EnvelopeVerifier Verifier => _verifier;

    public SignatureVerifier Signatures { get; } = new(new SignatureCache());

    public OutgoingEnvelopes Outgoing { get; private set; } = null!;

    public ClientSigner Client { get; private set; } = null!;

    /// <summary>The messages that it accepted.</summary>
    public List<Input> Inputs { get; } = [];

    /// <summary>The node's own proposals, which it receives without verification.</summary>
    public List<PrePrepare> Proposed { get; } = [];

    public List<RejectReason> Rejected { get; } = [];

    /// <summary>Its clock. A test can set it wrong.</summary>
    public SkewedTime Time { get; } = new(cluster.Time);

    /// <summary>Starts it as a new process, without any session keys of others.</summary>
    public MacNode Restart(SessionKeyOptions? options = null, bool announces = true)
    {
        _sessions?.Dispose();
        _sessions = party.IsClient
            ? SessionKeys.OfClient(cluster.Membership.Id, 4, keyPair, options ?? cluster.SessionOptions, Time)
            : SessionKeys.OfReplica(
                cluster.Membership.Id,
                4,
                party.Replica,
                keyPair,
                options ?? cluster.SessionOptions,
                Time
            );
        _sessions.Attach(this);
        _verifier = new(cluster.Membership, MacCluster.Options, Signatures, sessions: _sessions);
        if (party.IsClient)
            Client = new(cluster.Membership.Id, keyPair, new(MacCluster.Options), sessions: _sessions);
        else
            Outgoing = new(new ReplicaSigner(cluster.Membership.Id, party.Replica, keyPair), new(4), _sessions, this);
        if (announces)
            _sessions.Announce();
        return this;
    }

    public RejectReason Receive(ReadOnlyMemory<byte> envelope)
    {
        var reason = _verifier.TryVerify(envelope, Inputs);
        if (reason != RejectReason.None)
            Rejected.Add(reason);
        return reason;
    }

    public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
        cluster.Post(party, SessionParty.Of(to), envelope);

    public void ToSelf(PrePrepare proposal, ActivityContext trace) => Proposed.Add(proposal);

    public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope) =>
        cluster.Post(party, SessionParty.Of(to), envelope);

    public void Dispose() => _sessions.Dispose();
}

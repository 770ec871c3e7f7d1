using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Client.Tests;

/// <summary>
/// Four replicas that answer every request at once, with the network between them and their clients.
/// </summary>
internal sealed class MacReplicas : IClientTransport, IDisposable
{
    private readonly KeyPair[] _keys = [.. Enumerable.Range(1, 4).Select(SignedReplicas.KeyOf)];
    private readonly List<IEnvelopeReceiver> _receivers = [];
    private readonly Lock _gate = new();
    private readonly Replica[] _replicas;

    public MacReplicas()
    {
        var options = new ProtocolOptions { Cluster = new(4) };
        Cluster = new(
            new Membership([.. _keys.Select(static key => key.PublicKey)], AgreedParameters.DigestOf("s", options)),
            options,
            "s"
        );
        _replicas = [.. Enumerable.Range(0, 4).Select(i => new Replica(this, new(i)))];
    }

    public ClusterInfo Cluster { get; }

    /// <summary>The clock of all replicas.</summary>
    public ManualTime Time { get; } = new();

    public TransportState State => TransportState.Connected;

    public string? Problem => null;

    /// <summary>How many receivers get the envelopes for clients.</summary>
    public int Receivers => _receivers.Count;

    /// <summary>The tags of all envelopes to clients, except session keys.</summary>
    public List<TagType> Answers { get; } = [];

    /// <summary>Whether answers are lost on their way. Session keys still arrive.</summary>
    public bool LosesAnswers { get; set; }

    /// <summary>The reasons why replicas dropped envelopes.</summary>
    public List<RejectReason> Rejected { get; } = [];

    public bool Send(ReplicaSet to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
    {
        var isOrdered = envelope.Span[1] == (byte)MessageKind.Request; // then all replicas get it from the primary
        lock (_gate)
        {
            foreach (var replica in isOrdered ? Cluster.Size.All : to)
                _replicas[replica.Index].Receive(envelope);
        }

        return true;
    }

    public IDisposable Attach(ClientId client, IEnvelopeReceiver receiver)
    {
        _receivers.Add(receiver);
        return new Attachment(() => _receivers.Remove(receiver));
    }

    /// <summary>Restarts a replica with new keys, which it does not announce.</summary>
    public void Restart(int replica)
    {
        lock (_gate)
        {
            _replicas[replica].Dispose();
            _replicas[replica] = new(this, new(replica));
        }
    }

    public void Dispose()
    {
        foreach (var replica in _replicas)
            replica.Dispose();
        foreach (var key in _keys)
            key.Dispose();
    }

    private void Deliver(ReadOnlyMemory<byte> envelope)
    {
        Assert.Equal(RejectReason.None, EnvelopeFrame.TryRead(envelope, new(Cluster.Options), out var frame));
        if (frame.Kind != MessageKind.SessionKey)
            Answers.Add(frame.TagType);
        if (frame.Kind != MessageKind.SessionKey && LosesAnswers)
            return;
        foreach (var receiver in _receivers.ToArray())
            receiver.OnEnvelope(envelope);
    }

    private sealed class Replica : IEnvelopeSink, IDisposable
    {
        private readonly MacReplicas _all;
        private readonly ReplicaId _id;
        private readonly SessionKeys _sessions;
        private readonly EnvelopeVerifier _verifier;
        private readonly OutgoingEnvelopes _outgoing;
        private long _executed;

        public Replica(MacReplicas all, ReplicaId id)
        {
            _all = all;
            _id = id;
            _sessions = SessionKeys.OfReplica(all.Cluster.Id, 4, id, all._keys[id.Index], time: all.Time);
            _sessions.Attach(this);
            _verifier = new(all.Cluster.Membership, all.Cluster.Options, new(new()), sessions: _sessions);
            _outgoing = new(new ReplicaSigner(all.Cluster.Id, id, all._keys[id.Index]), new(4), _sessions, this);
        }

        public void Receive(ReadOnlyMemory<byte> envelope)
        {
            var inputs = new List<Input>();
            var reason = _verifier.TryVerify(envelope, inputs);
            if (reason != RejectReason.None)
                _all.Rejected.Add(reason);
            foreach (var input in inputs)
            {
                _executed = 7;
                if (input.Kind == InputKind.Read)
                {
                    var read = input.Read;
                    var executed = new SequenceNumber(_executed);
                    var value = SignedReplicas.Results("r");
                    _outgoing.Answer(
                        [],
                        [
                            new(new(0), read.Client, read.Number, executed, executed, ReadStatus.Answered, value, _id)
                            {
                                KeyGeneration = read.KeyGeneration,
                            },
                        ]
                    );
                    continue;
                }

                var request = input.Request;
                var reply = new Reply(
                    new(0),
                    request.Id,
                    new(_executed),
                    ReplyStatus.Executed,
                    SignedReplicas.Results("r"),
                    _id
                );
                _outgoing.Answer(
                    [reply with { RequestDigest = request.ComputeDigest(), KeyGeneration = request.KeyGeneration }],
                    []
                );
            }
        }

        public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
        {
            // There are no peers here.
        }

        public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope) => _all.Deliver(envelope);

        public void Dispose() => _sessions.Dispose();
    }

    private sealed class Attachment(Action detach) : IDisposable
    {
        public void Dispose() => detach();
    }
}

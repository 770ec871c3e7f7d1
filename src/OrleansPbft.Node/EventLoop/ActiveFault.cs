using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Node;

/// <summary>
/// A fault of one replica while it lasts. Thread-safe.
/// </summary>
internal sealed class ActiveFault
{
    private readonly ReplicaId _self;
    private readonly IEnvelopeSink _sink;
    private readonly Behaviour _behaviour; // gate
    private readonly DelayQueue? _delays;
    private readonly Lock _gate = new(); // guards what is marked "gate"
    private readonly List<PeerEnvelope> _toPeers = []; // gate
    private readonly List<ClientEnvelope> _toClients = []; // gate

    public ActiveFault(ReplicaId self, Behaviour behaviour, Fault? fault, IEnvelopeSink sink, TimeProvider time)
    {
        Fault = fault;
        _self = self;
        _sink = sink;
        _behaviour = behaviour;
        IsPaused = behaviour.IsPaused;
        if (behaviour.Delay > TimeSpan.Zero)
            _delays = new(behaviour.Delay, sink, time);
    }

    /// <summary>The fault by its name; null if it has none.</summary>
    public Fault? Fault { get; }

    /// <summary>True if the replica's loop stands still.</summary>
    public bool IsPaused { get; }

    /// <summary>How often the replica did something that a correct one does not.</summary>
    public long Acts
    {
        get
        {
            lock (_gate)
                return _behaviour.Acts;
        }
    }

    /// <summary>Notes an incoming envelope. Returns false if the replica does not get it.</summary>
    public bool Receives(in IncomingEnvelope envelope)
    {
        if (envelope.Origin == _self.Index)
            return true; // a proposal of its own leader
        if (IsPaused)
            return false;
        lock (_gate)
            _behaviour.OnReceived(envelope.Bytes);
        return true;
    }

    /// <summary>Returns true when the replica gets to see an input.</summary>
    public bool Accepts(in Input input)
    {
        lock (_gate)
            return _behaviour.Accepts(input);
    }

    /// <summary>Sends what the faulty replica sends in place of a message.</summary>
    public void Send(ReplicaSet to, in Effect effect, string? traceParent)
    {
        lock (_gate)
        {
            _behaviour.Send(to, effect, _toPeers);
            SendToPeers(traceParent);
        }
    }

    /// <summary>Sends what the faulty replica sends in place of an envelope that it should pass on.</summary>
    public void Relay(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent)
    {
        lock (_gate)
        {
            _behaviour.Relay(to, envelope, _toPeers);
            SendToPeers(traceParent);
        }
    }

    /// <summary>
    /// Sends what the faulty replica sends in place of replies. Returns what became of those to requests.
    /// </summary>
    public ReplyFate Reply(ReadOnlySpan<Reply> replies, ReadOnlySpan<ReadReply> reads)
    {
        lock (_gate)
        {
            var acts = _behaviour.Acts;
            _behaviour.Reply(replies, _toClients);
            var fate =
                _toClients.Count == 0 ? ReplyFate.Withheld
                : _behaviour.Acts > acts ? ReplyFate.Altered
                : ReplyFate.Sent;
            _behaviour.Reply(reads, _toClients);
            foreach (var (client, bytes) in _toClients)
            {
                if (_delays is null)
                    _sink.ToClient(client, bytes);
                else
                    _delays.TryAdd(client, bytes);
            }

            _toClients.Clear();
            return fate;
        }
    }

    /// <summary>
    /// Ends the fault. What was held back leaves at once if the replica is healed, and is lost if it gets another
    /// fault.
    /// </summary>
    public void End(bool isHealed) => _delays?.Close(isHealed);

    private void SendToPeers(string? traceParent)
    {
        foreach (var (to, bytes) in _toPeers)
        {
            if (_delays is null || to == _self)
                _sink.ToReplica(to, bytes, traceParent);
            else
                _delays.TryAdd(to, bytes, traceParent);
        }

        _toPeers.Clear();
    }
}

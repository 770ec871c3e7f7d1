namespace OrleansPbft.Node;

/// <summary>Applies an injected fault to the messages of one replica, until the fault is cleared or replaced. Thread-safe.</summary>
internal sealed class ActiveFault(
    ReplicaId self,
    Behaviour behaviour,
    Fault? fault,
    IEnvelopeSink sink,
    TimeProvider time
)
{
    private readonly Behaviour _behaviour = behaviour; // guarded by _gate
    private readonly DelayQueue? _delays = behaviour.Delay > TimeSpan.Zero ? new(behaviour.Delay, sink, time) : null;
    private readonly Lock _gate = new();
    private readonly List<PeerEnvelope> _toPeers = []; // guarded by _gate
    private readonly List<ClientEnvelope> _toClients = []; // guarded by _gate

    /// <summary>The fault's mode and argument, for display; null if the behaviour was set without a named fault.</summary>
    public Fault? Fault => fault;

    /// <summary>True if the fault pauses the replica's loop.</summary>
    public bool IsPaused { get; } = behaviour.IsPaused;

    /// <summary>How often the fault has made the replica deviate from correct behaviour.</summary>
    public long Acts
    {
        get
        {
            lock (_gate)
                return _behaviour.Acts;
        }
    }

    /// <summary>Shows an incoming envelope to the fault. Returns false if the envelope must be dropped.</summary>
    public bool Receives(in IncomingEnvelope envelope)
    {
        if (envelope.Origin == self.Index)
            return true; // the primary's own PRE-PREPARE, which no fault affects
        if (IsPaused)
            return false;
        lock (_gate)
            _behaviour.OnReceived(envelope.Bytes);
        return true;
    }

    /// <summary>Returns false if the fault hides this input from the replica.</summary>
    public bool Accepts(in Input input)
    {
        lock (_gate)
            return _behaviour.Accepts(input);
    }

    /// <summary>Sends a message to replicas, as altered by the fault.</summary>
    public void Send(ReplicaSet to, in Effect effect, ActivityContext trace)
    {
        lock (_gate)
        {
            _behaviour.Send(to, effect, _toPeers);
            SendToPeers(trace);
        }
    }

    /// <summary>Relays another sender's envelope, as altered by the fault.</summary>
    public void Relay(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
    {
        lock (_gate)
        {
            _behaviour.Relay(to, envelope, _toPeers);
            SendToPeers(trace);
        }
    }

    /// <summary>Sends the replies to requests and reads, as altered by the fault.</summary>
    /// <returns>Whether the replies to requests were sent unchanged, altered or withheld.</returns>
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
                    sink.ToClient(client, bytes);
                else
                    _delays.TryAdd(client, bytes);
            }

            _toClients.Clear();
            return fate;
        }
    }

    /// <summary>
    /// Ends the fault. Delayed envelopes are sent at once if the replica becomes correct again, and are dropped if
    /// another fault replaces this fault.
    /// </summary>
    public void End(bool isHealed) => _delays?.Close(isHealed);

    private void SendToPeers(ActivityContext trace)
    {
        foreach (var (to, bytes) in _toPeers)
        {
            if (_delays is null || to == self)
                sink.ToReplica(to, bytes, trace);
            else
                _delays.TryAdd(to, bytes, trace);
        }

        _toPeers.Clear();
    }
}

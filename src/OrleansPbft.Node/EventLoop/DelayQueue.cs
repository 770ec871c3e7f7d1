namespace OrleansPbft.Node;

/// <summary>
/// Makes a replica slow, for fault injection. Delays every outgoing envelope by the same time, which preserves their
/// order. Envelopes that exceed the queue's limits are dropped. Thread-safe.
/// </summary>
internal sealed class DelayQueue
{
    /// <summary>How many envelopes may wait.</summary>
    public const int MaxCount = 65_536;

    /// <summary>The limit on the total size of the waiting envelopes.</summary>
    public const long MaxBytes = 64 << 20;

    private readonly TimeSpan _delay;
    private readonly IEnvelopeSink _sink;
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private readonly Lock _gate = new(); // guards the four fields below
    private readonly Queue<Held> _held = [];
    private long _bytes;
    private bool _armed;
    private bool _closed;

    public DelayQueue(TimeSpan delay, IEnvelopeSink sink, TimeProvider time)
    {
        _delay = delay;
        _sink = sink;
        _time = time;
        _timer = time.CreateTimer(
            static queue => ((DelayQueue)queue!).SendDue(),
            this,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );
    }

    /// <summary>Queues an envelope for a peer. Returns false if the queue is full or closed.</summary>
    public bool TryAdd(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace = default) =>
        TryAdd(new(_time.GetTimestamp(), to, null, envelope, trace));

    /// <summary>Queues an envelope for a client. Returns false if the queue is full or closed.</summary>
    public bool TryAdd(ClientId to, ReadOnlyMemory<byte> envelope) =>
        TryAdd(new(_time.GetTimestamp(), default, to, envelope, default));

    /// <summary>
    /// Closes the queue. Waiting envelopes are sent at once if <paramref name="sendRest"/> is true, and dropped
    /// otherwise.
    /// </summary>
    public void Close(bool sendRest)
    {
        lock (_gate)
        {
            _closed = true;
            _timer.Dispose();
            while (_held.TryDequeue(out var held))
            {
                if (sendRest)
                    Send(held);
            }
        }
    }

    private bool TryAdd(in Held held)
    {
        lock (_gate)
        {
            if (_closed || _held.Count >= MaxCount || _bytes + held.Envelope.Length > MaxBytes)
                return false;
            _bytes += held.Envelope.Length;
            _held.Enqueue(held);
            if (!_armed)
                Arm(_delay);
            return true;
        }
    }

    private void SendDue()
    {
        // Send under the lock: sending never waits, and the lock keeps the order.
        lock (_gate)
        {
            _armed = false;
            while (_held.TryPeek(out var held))
            {
                var rest = _delay - _time.GetElapsedTime(held.Since);
                if (rest > TimeSpan.Zero)
                {
                    Arm(rest);
                    return;
                }

                _held.Dequeue();
                _bytes -= held.Envelope.Length;
                Send(held);
            }
        }
    }

    private void Send(in Held held)
    {
        if (held.Client is { } client)
            _sink.ToClient(client, held.Envelope);
        else
            _sink.ToReplica(held.To, held.Envelope, held.Trace);
    }

    private void Arm(TimeSpan after)
    {
        _armed = true;
        _timer.Change(
            TimeSpan.FromMilliseconds(Math.Max(1, Math.Ceiling(after.TotalMilliseconds))),
            Timeout.InfiniteTimeSpan
        );
    }

    private readonly record struct Held(
        long Since,
        ReplicaId To,
        ClientId? Client,
        ReadOnlyMemory<byte> Envelope,
        ActivityContext Trace
    );
}

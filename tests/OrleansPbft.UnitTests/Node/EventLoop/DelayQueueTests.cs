using System.Diagnostics;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>The messages of a slow replica all wait for the same time, in order, in a queue of limited size.</summary>
public sealed class DelayQueueTests : IEnvelopeSink
{
    private static readonly TimeSpan Delay = TimeSpan.FromSeconds(1);

    private readonly ManualTime _time = new();
    private readonly List<int> _sent = [];
    private readonly DelayQueue _queue;

    public DelayQueueTests() => _queue = new(Delay, this, _time);

    [Fact]
    public void Messages_leave_in_order_and_not_before_their_delay_is_over()
    {
        _queue.TryAdd(new ReplicaId(0), Envelope(1));
        _time.Advance(TimeSpan.FromMilliseconds(400));
        _queue.TryAdd(new ClientId(9), Envelope(2));
        _queue.TryAdd(new ReplicaId(2), Envelope(3));

        _time.Advance(TimeSpan.FromMilliseconds(599));
        Assert.Empty(_sent);
        _time.Advance(TimeSpan.FromMilliseconds(1));
        Assert.Equal([1], _sent);
        _time.Advance(TimeSpan.FromMilliseconds(400));
        Assert.Equal([1, 2, 3], _sent);
        _queue.TryAdd(new ReplicaId(0), Envelope(4));
        _time.Advance(Delay);
        Assert.Equal([1, 2, 3, 4], _sent);
    }

    [Fact]
    public void The_queue_of_a_healed_replica_sends_the_rest_at_once_and_accepts_nothing_more()
    {
        _queue.TryAdd(new ReplicaId(0), Envelope(1));
        _queue.TryAdd(new ReplicaId(0), Envelope(2));

        _queue.Close(sendRest: true);

        Assert.Equal([1, 2], _sent);
        Assert.False(_queue.TryAdd(new ReplicaId(0), Envelope(3)));
    }

    [Fact]
    public void Waiting_messages_are_lost_when_the_replica_gets_another_fault()
    {
        _queue.TryAdd(new ReplicaId(0), Envelope(1));

        _queue.Close(sendRest: false);
        _time.Advance(Delay);

        Assert.Empty(_sent);
    }

    [Fact]
    public void Waiting_messages_are_limited_in_number_and_in_bytes()
    {
        for (var i = 0; i < DelayQueue.MaxCount; i++)
            Assert.True(_queue.TryAdd(new ReplicaId(0), Envelope(1)));
        Assert.False(_queue.TryAdd(new ReplicaId(0), Envelope(1)));
        _time.Advance(Delay);
        Assert.Equal(DelayQueue.MaxCount, _sent.Count);

        Assert.True(_queue.TryAdd(new ReplicaId(0), new byte[DelayQueue.MaxBytes])); // there is room again
        Assert.False(_queue.TryAdd(new ReplicaId(0), Envelope(1)));
    }

    void IEnvelopeSink.ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
        _sent.Add(envelope.Span[0]);

    void IEnvelopeSink.ToClient(ClientId to, ReadOnlyMemory<byte> envelope) => _sent.Add(envelope.Span[0]);

    private static byte[] Envelope(byte content) => [content];
}

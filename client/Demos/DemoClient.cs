using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Demos;

/// <summary>
/// A client with its own key that records everything it sends and every single reply. It sends one request at a time.
/// </summary>
internal sealed class DemoClient : IClientObserver, IAsyncDisposable
{
    /// <summary>How long to wait for the remaining replies after the answer is accepted.</summary>
    private static readonly TimeSpan LateRepliesWait = TimeSpan.FromSeconds(1);

    private readonly KeyPair _keys = KeyPair.Create();
    private readonly PbftClient _client;
    private readonly TimeProvider _time;
    private readonly CancellationToken _cancelled;
    private readonly Lock _gate = new();
    private readonly Dictionary<RequestId, Exchange> _exchanges = []; // guarded by _gate

    public DemoClient(EpochFollower connection, TimeSpan timeout, TimeProvider time, CancellationToken cancelled)
    {
        _time = time;
        _cancelled = cancelled;
        _client = connection.CreateClient(
            _keys,
            new()
            {
                RequestTimeout = timeout,
                MaxRetransmitAfter = TimeSpan.FromSeconds(2),
                Observer = this,
            }
        );
    }

    public ClientId Id => _client.Id;

    /// <summary>The last request, which may still be in flight; null before the first one.</summary>
    public Exchange? Current { get; private set; }

    private int Replicas => _client.Cluster.Size.Replicas;

    /// <summary>Submits an operation, and then waits up to 1 s for the replies that were not needed.</summary>
    /// <exception cref="PbftException">The request failed. A time-out is a result here, not an exception.</exception>
    public async Task<ObservedRequest> SendAsync(string what, byte[] operation)
    {
        var began = _time.GetTimestamp();
        var before = Current;
        try
        {
            var outcome = await _client.For(nameof(KeyValueStore)).SubmitAsync([operation], _cancelled);
            var answered = Current!; // not null, because an answered request was sent
            var accepted = answered.TimeOfLast(outcome.Replicas);
            await Task.WhenAny(answered.AllReplied, Task.Delay(LateRepliesWait, _time, _cancelled));
            _cancelled.ThrowIfCancellationRequested();
            return new(what, answered, Replicas, accepted) { Outcome = outcome, Answer = KeyValueAnswer.Of(outcome) };
        }
        catch (PbftTimeoutException timeout) when (Current is { } exchange && exchange != before)
        {
            return new(what, exchange, Replicas, _time.GetElapsedTime(began)) { Timeout = timeout };
        }
    }

    void IClientObserver.OnSent(RequestId request, ReplicaSet to) => Find(request).OnSent(to);

    void IClientObserver.OnReply(Reply reply)
    {
        // Ignore a redirection to the primary. The replica's actual reply comes later.
        if (reply.Status != ReplyStatus.NotPrimary)
            Find(reply.Request).OnReply(reply);
    }

    void IClientObserver.OnRejected(RequestId request, RejectReason reason) => Find(request).OnRejected();

    public async ValueTask DisposeAsync()
    {
        await _client.DisposeAsync();
        _keys.Dispose();
    }

    private Exchange Find(RequestId request)
    {
        lock (_gate)
        {
            if (_exchanges.TryGetValue(request, out var exchange))
                return exchange;
            exchange = new(request, Replicas, _time);
            _exchanges.Add(request, exchange);
            return Current = exchange;
        }
    }
}

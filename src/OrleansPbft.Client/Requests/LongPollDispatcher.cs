namespace OrleansPbft.Client;

/// <summary>Sends <em>long polls</em>: reads that a replica answers only after a change. Thread-safe.</summary>
/// <remarks>
/// A reply contains no data, and only tells the client to read again. The client waits for f + 1 replies, so that
/// faulty replicas alone cannot make it read in a busy loop.
/// </remarks>
internal sealed class LongPollDispatcher : IReplyHandler, IDisposable
{
    private const int MaxResent = 64;

    private readonly ConcurrentDictionary<long, OpenPoll> _polls = [];
    private volatile ClientContext _context;

    public LongPollDispatcher(ClientContext context) => (_context = context).Mailbox.Add(this);

    /// <summary>Always false, because a long poll normally goes unanswered for a long time, even on a healthy connection.</summary>
    public bool IsWaiting => false;

    /// <summary>
    /// Sends a long poll. The task completes when f + 1 replicas have answered, after the time-out, when the connection
    /// ends, or when the epoch ends.
    /// </summary>
    public async Task WaitAsync(ReadOnlyMemory<byte>[] operations, CancellationToken cancellationToken)
    {
        var (context, number) = (_context, ReadDispatcher.NewNumber());
        var poll = _polls[number] = new(context.SignerOf(operations).SignRead(number, operations));
        context.Transport.Send(context.Cluster.All, poll.Read.Envelope, trace: default);
        await poll
            .Task.WaitAsync(TimeLimits.LongPoll, context.Time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _polls.TryRemove(number, out _);
        cancellationToken.ThrowIfCancellationRequested();
    }

    /// <summary>Switches to the replicas of a new epoch, and completes the polls that went to the old replicas.</summary>
    public void Enter(ClientContext context)
    {
        Dispose();
        (_context = context).Mailbox.Add(this);
    }

    public bool Wants(MessageKind kind, RequestId request) =>
        kind == MessageKind.ReadReply && _polls.ContainsKey(request.Number);

    public void OnReply(ClientMailbox from, in Input reply)
    {
        if (
            reply.Kind == InputKind.ReadReply
            && _polls.TryGetValue(reply.ReadReply.Number, out var poll)
            && poll.Add(reply.ReadReply.Sender) >= _context.Cluster.WeakQuorum
        )
            poll.TrySetResult();
    }

    public void OnConnected(ReplicaSet replicas)
    {
        // After a failover, thousands of polls at once could overload the next silo too. So they are left to their
        // time-outs, after which their subscribers ask again in turns (see PollPacer).
        if (replicas == _context.Cluster.All && _polls.Count > MaxResent)
            return;

        foreach (var poll in _polls.Values)
            _context.Transport.Send(replicas, poll.Read.Envelope, trace: default);
    }

    public void OnNotListed() => OnClosed();

    public void OnClosed()
    {
        foreach (var poll in _polls.Values)
            poll.TrySetResult(); // the caller's next read reports any failure
    }

    public void Dispose()
    {
        _context.Mailbox.Remove(this);
        OnClosed();
    }

    private sealed class OpenPoll(Read read) : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        private ulong _answered;

        public Read Read => read;

        /// <summary>Records a replica's reply, and returns how many distinct replicas have replied.</summary>
        public int Add(ReplicaId replica) =>
            new ReplicaSet(Interlocked.Or(ref _answered, ReplicaSet.Empty.With(replica).Bits)).With(replica).Count;
    }
}

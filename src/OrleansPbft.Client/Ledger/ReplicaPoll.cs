using System.Threading.Channels;

namespace OrleansPbft.Client;

/// <summary>
/// A READ to which each replica gives a different answer, such as its own signature. The replies cannot be compared, so
/// the caller must verify each reply.
/// </summary>
/// <remarks>
/// Every retry uses the same read number, so a late reply to an earlier round still counts. Otherwise a faulty replica
/// that refuses at once could end each round before a slow, correct replica has answered.
/// </remarks>
internal sealed class ReplicaPoll : IReplyHandler, IDisposable
{
    private readonly ClientContext _context;
    private readonly Read _read;
    private readonly Channel<ReadReply> _replies = Channel.CreateUnbounded<ReadReply>();
    private ulong _expected; // a bit for each replica that may still reply in this round; others are dropped
    private ReplicaSet _answered;
    private ReplicaSet _refusing;
    private volatile bool _isClosed;

    public ReplicaPoll(ClientContext context, ReadOnlyMemory<byte>[] operations)
    {
        _context = context;
        _read = context.Signer.SignRead(ReadDispatcher.NewNumber(), operations);
        context.Mailbox.Add(this);
    }

    public bool IsWaiting => true;

    /// <summary>
    /// True if f + 1 replicas have refused an operation. Also true if the connection is closed, or the client is not on
    /// the cluster's access list.
    /// </summary>
    public bool IsRefused => _isClosed || _refusing.Count >= _context.Cluster.WeakQuorum;

    /// <summary>
    /// Runs one round: sends the READ to the replicas that have not answered, and handles replies until a retry is due.
    /// </summary>
    /// <param name="take">
    /// Called with the results of each replica at which all operations succeeded. Returns null to wait for more
    /// replies.
    /// </param>
    /// <returns>The first non-null result of <paramref name="take"/>, or null if the round ended without one.</returns>
    public async Task<T?> AskAsync<T>(
        Func<ReplicaId, ImmutableArray<OperationResult>, T?> take,
        CancellationToken cancellationToken
    )
        where T : class
    {
        var timeout = _context.Options.RetransmitAfter;
        using var round = new CancellationTokenSource(timeout, _context.Time);
        using var link = cancellationToken.UnsafeRegister(
            static round => ((CancellationTokenSource)round!).Cancel(),
            round
        );
        Volatile.Write(ref _expected, _context.Cluster.All.Except(_answered).Bits);
        OnConnected(_context.Cluster.All);
        try
        {
            var isEnding = false;
            await foreach (var reply in _replies.Reader.ReadAllAsync(round.Token))
            {
                if (Accept(reply) is { IsEmpty: false } results)
                {
                    if (take(reply.Sender, results) is { } complete)
                        return complete;
                }
                else if (!isEnding)
                {
                    // The replica is probably busy or slightly behind. That passes quickly, so retry early.
                    isEnding = true;
                    round.CancelAfter(timeout / 16);
                }
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The round is over.
        }

        return null;
    }

    public bool Wants(MessageKind kind, RequestId request) =>
        kind == MessageKind.ReadReply && request.Number == _read.Number;

    public void OnReply(ClientMailbox from, in Input reply)
    {
        if (
            reply.Kind != InputKind.ReadReply
            || (reply.ReadReply.Client, reply.ReadReply.Number) != (_read.Client, _read.Number)
        )
            return;
        var sender = ReplicaSet.Empty.With(reply.ReadReply.Sender).Bits;
        if ((Interlocked.And(ref _expected, ~sender) & sender) != 0)
            _replies.Writer.TryWrite(reply.ReadReply);
    }

    public void OnConnected(ReplicaSet replicas)
    {
        var to = new ReplicaSet(replicas.Bits & Volatile.Read(ref _expected));
        if (to.Count > 0)
            _context.Transport.Send(to, _read.Envelope, trace: default);
    }

    public void OnNotListed() => OnClosed();

    public void OnClosed()
    {
        _isClosed = true;
        _replies.Writer.TryComplete();
    }

    public void Dispose() => _context.Mailbox.Remove(this);

    /// <summary>Returns the results of a replica's first fully successful reply, and an empty array for any other reply.</summary>
    private ImmutableArray<OperationResult> Accept(ReadReply reply)
    {
        if (reply.Status != ReadStatus.Answered || _answered.Contains(reply.Sender))
            return [];
        if (
            OperationResults.TryRead(reply.Results, out var results)
            && results.Length == _read.Operations.Length
            && results.All(static result => result.Status == ExecutionStatus.Done)
        )
        {
            _answered = _answered.With(reply.Sender);
            return results;
        }

        _refusing = _refusing.With(reply.Sender);
        return [];
    }
}

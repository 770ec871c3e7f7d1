using System.Collections.Immutable;
using System.Threading.Channels;
using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>One READ to which each replica has an answer of its own, so that the caller must verify them.</summary>
/// <remarks>
/// It is repeated with the same number, so a faulty replica that refuses at once cannot outrun a slow one.
/// </remarks>
internal sealed class ReplicaPoll : IReplyHandler, IDisposable
{
    private readonly ClientContext _context;
    private readonly Read _read;
    private readonly Channel<ReadReply> _replies = Channel.CreateUnbounded<ReadReply>();
    private ulong _expected; // one reply of each replica in each round, which bounds the channel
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
    /// True if a correct replica has refused an operation, or the connection serves this client no more.
    /// </summary>
    public bool IsRefused => _isClosed || _refusing.Count >= _context.Cluster.WeakQuorum;

    /// <summary>
    /// Asks those that have not answered yet, and passes their answers on until it is time to ask again.
    /// </summary>
    /// <param name="take">Gets a replica and its results, which are all done. Returns null if it needs more.</param>
    /// <returns>What that returned; null if it still needs more.</returns>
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
                    // It is busy or behind, which passes soon.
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
            _context.Transport.Send(to, _read.Envelope, traceParent: null);
    }

    public void OnNotListed() => OnClosed();

    public void OnClosed()
    {
        _isClosed = true;
        _replies.Writer.TryComplete();
    }

    public void Dispose() => _context.Mailbox.Remove(this);

    /// <summary>Returns the results of a reply; none unless it is the replica's first with all of them done.</summary>
    private ImmutableArray<OperationResult> Accept(ReadReply reply)
    {
        if (reply.Status != ReadStatus.Answered || _answered.Contains(reply.Sender))
            return [];
        if (
            OperationResults.TryRead(reply.Results, out var results)
            && results.Length == _read.Operations.Length
            && results.All(static one => one.Status == OperationStatus.Done)
        )
        {
            _answered = _answered.With(reply.Sender);
            return results;
        }

        _refusing = _refusing.With(reply.Sender);
        return [];
    }
}

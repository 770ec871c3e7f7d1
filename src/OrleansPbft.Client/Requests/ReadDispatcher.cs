using System.Security.Cryptography;
using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>
/// Has a client's reads answered without ordering. <see cref="QuorumRead"/> makes the decisions. Thread-safe.
/// </summary>
internal sealed class ReadDispatcher : IReplyHandler, IAsyncDisposable
{
    private readonly Lock _gate = new(); // guards everything below
    private readonly Dictionary<long, PendingRead> _reads = [];
    private readonly DeadlineTimer _timer;
    private volatile ClientContext _context;
    private bool _isDisposed;

    public ReadDispatcher(ClientContext context)
    {
        _context = context;
        _timer = new(context.Time, OnTimer);
        context.Mailbox.Add(this);
    }

    public bool IsWaiting
    {
        get
        {
            lock (_gate)
                return _reads.Count > 0;
        }
    }

    /// <summary>
    /// Asks all replicas. The result is null if they do not agree in time, so that the operations must be ordered.
    /// </summary>
    /// <exception cref="PbftBusyException">Too many reads are under way.</exception>
    public Task<BundleOutcome?> TryReadAsync(
        ReadOnlyMemory<byte>[] operations,
        TimeSpan timeout,
        CancellationToken cancellationToken
    )
    {
        // The number is random, because nobody could count across restarts, or among several users of one key.
        var number = Math.Max(1, BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))) & long.MaxValue);
        var context = _context;
        var (signed, options, now) = (
            context.SignerOf(operations).SignRead(number, operations),
            context.Options,
            context.Now
        );
        var readTimeout =
            timeout == Timeout.InfiniteTimeSpan || options.RetransmitAfter < timeout
                ? options.RetransmitAfter
                : timeout;
        var read = new PendingRead(this, signed, new(context.Cluster, signed.Client, number, now, readTimeout));
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, typeof(PbftClient));
            if (_reads.Count >= options.MaxWaitingCalls)
            {
                throw new PbftBusyException(
                    $"This client already has {options.MaxWaitingCalls} reads under way.",
                    options.RetransmitAfter,
                    mayHaveExecuted: false
                );
            }

            // Ordering goes on in the new epoch, or fails with the reason.
            if (context != _context || context.Transport.State == TransportState.Closed)
                return Task.FromResult<BundleOutcome?>(null);
            _reads.Add(number, read);
            _timer.FireBy(read.Machine.Due, now);
            read.Cancellation = cancellationToken.UnsafeRegister(
                static (read, token) => ((PendingRead)read!).Dispatcher.Cancel((PendingRead)read, token),
                read
            );
        }

        Send(read, _context.Cluster.All);
        return read.Task;
    }

    /// <summary>Continues in a later epoch. The reads under way are ordered there.</summary>
    public void Enter(ClientContext context)
    {
        lock (_gate)
        {
            _context.Mailbox.Remove(this);
            _context = context;
            context.Mailbox.Add(this);
            EndAll(static read => read.TrySetResult(null));
        }
    }

    public bool Wants(MessageKind kind, RequestId request)
    {
        if (kind != MessageKind.ReadReply)
            return false;
        lock (_gate)
            return _reads.ContainsKey(request.Number);
    }

    public void OnReply(ClientMailbox from, in Input reply)
    {
        if (reply.Kind != InputKind.ReadReply || reply.ReadReply.Client != _context.Signer.Client)
            return;
        PendingRead? read;
        lock (_gate)
        {
            var now = _context.Now;
            if (
                from != _context.Mailbox
                || !_reads.TryGetValue(reply.ReadReply.Number, out read)
                || !Advance(read, read.Machine.OnReply(now, reply.ReadReply), now)
            )
                return;
        }

        Send(read, _context.Cluster.All);
    }

    public void OnConnected(ReplicaSet replicas)
    {
        PendingRead[] reads;
        lock (_gate)
            reads = [.. _reads.Values];
        foreach (var read in reads)
            Send(read, replicas);
    }

    public void OnNotListed() =>
        EndAll(read =>
            read.TrySetException(new PbftNotListedException(_context.Signer.Client, mayHaveExecuted: false))
        );

    public void OnClosed() => EndAll(static read => read.TrySetResult(null)); // ordering fails with the reason

    public ValueTask DisposeAsync()
    {
        lock (_gate)
            _isDisposed = true;
        EndAll(static read =>
            read.TrySetException(
                new PbftConnectionException("The client was closed before the answer came.", mayHaveExecuted: false)
            )
        );
        _context.Mailbox.Remove(this);
        return _timer.DisposeAsync();
    }

    private void Send(PendingRead read, ReplicaSet to) =>
        _context.Transport.Send(to, read.Read.Envelope, traceParent: null);

    private void OnTimer()
    {
        PendingRead[] again;
        lock (_gate)
        {
            _timer.Reset();
            var now = _context.Now;
            again = Array.FindAll(_reads.Values.ToArray(), read => Advance(read, read.Machine.Tick(now), now));
        }

        foreach (var read in again)
            Send(read, _context.Cluster.All);
    }

    /// <summary>Does what the machine of a read has decided. Returns true if the read must be sent again.</summary>
    private bool Advance(PendingRead read, ReadStep step, Instant now)
    {
        if (step is not (ReadStep.Accept or ReadStep.Order))
        {
            if (step == ReadStep.AskAgain)
                ClientMetrics.OnRead(ReadOutcome.AskedAgain);
            _timer.FireBy(read.Machine.Due, now);
            return step == ReadStep.AskAgain;
        }

        Remove(read);
        if (step == ReadStep.Order || read.Machine.Accepted is not { } accepted)
        {
            read.TrySetResult(null);
        }
        else if (
            OperationResults.TryRead(accepted.Results, out var results)
            && results.Length == read.Read.Operations.Length
        )
        {
            read.TrySetResult(
                new(results, accepted.View, accepted.Sequence, accepted.Agreed) { Path = AnswerPath.Quorum }
            );
        }
        else
        {
            read.TrySetException(
                new PbftFaultyClusterException(
                    $"Replicas {accepted.Agreed} agreed on an answer to a read that no correct replica gives."
                )
            );
        }

        return false;
    }

    private void Cancel(PendingRead read, CancellationToken token)
    {
        lock (_gate)
            Remove(read);
        read.TrySetCanceled(token);
    }

    private void EndAll(Action<PendingRead> end)
    {
        lock (_gate)
        {
            foreach (var read in _reads.Values.ToArray())
            {
                Remove(read);
                end(read);
            }
        }
    }

    private void Remove(PendingRead read)
    {
        _reads.Remove(read.Read.Number);
        read.Cancellation.Unregister(); // Dispose would wait for a callback, which may wait for the lock
    }
}

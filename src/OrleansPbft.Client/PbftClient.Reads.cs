using System.Diagnostics;
using System.Security.Cryptography;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.Client;

/// <content>Reads without ordering (rule C-7). <see cref="QuorumRead"/> makes the decisions.</content>
public sealed partial class PbftClient
{
    private readonly Dictionary<long, PendingRead> _reads = []; // guarded by _gate

    /// <summary>Answers one read-only operation, without ordering it if possible.</summary>
    /// <inheritdoc cref="QueryAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/>
    public Task<OperationOutcome> QueryAsync(ReadOnlyMemory<byte> operation, CancellationToken cancellationToken = default) =>
        QueryAsync(operation, _options.RequestTimeout, cancellationToken);

    /// <summary>Answers one read-only operation, with a time-out of its own.</summary>
    /// <inheritdoc cref="QueryAsync(IReadOnlyList{ReadOnlyMemory{byte}}, TimeSpan, CancellationToken)"/>
    public async Task<OperationOutcome> QueryAsync(ReadOnlyMemory<byte> operation, TimeSpan timeout, CancellationToken cancellationToken = default)
    {
        var outcome = await QueryAsync([operation], timeout, cancellationToken);
        return new(outcome.Results[0], outcome.View, outcome.Sequence, outcome.Replicas) { Path = outcome.Path };
    }

    /// <summary>Answers read-only operations from one state of the service, without ordering them if possible.</summary>
    /// <remarks>
    /// The client asks all replicas. The answer is as new as if it had been ordered. The replicas may not agree in time, because a write is under way, one
    /// of them lies, or too many are silent. Then the operations are ordered like any others. So are operations that the service does not answer as a
    /// query, so an operation that writes does write.
    /// </remarks>
    /// <param name="operations">1 to B read-only operations, together at most RequestBytesMax long. Do not change them before the task ends.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    /// <exception cref="ArgumentException">There are no operations, too many, or they are too long.</exception>
    /// <exception cref="PbftException">The operations had to be ordered, and
    /// <see cref="SubmitAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/> failed.</exception>
    public Task<BundleOutcome> QueryAsync(IReadOnlyList<ReadOnlyMemory<byte>> operations, CancellationToken cancellationToken = default) =>
        QueryAsync(operations, _options.RequestTimeout, cancellationToken);

    /// <summary>Answers read-only operations from one state of the service, with a time-out of its own.</summary>
    /// <param name="operations">1 to B read-only operations, together at most RequestBytesMax long. Do not change them before the task ends.</param>
    /// <param name="timeout">How long it may take in all, including ordering. <see cref="Timeout.InfiniteTimeSpan"/> for ever.</param>
    /// <param name="cancellationToken">Stops waiting.</param>
    /// <exception cref="ArgumentOutOfRangeException">The time-out is neither above 0 nor infinite.</exception>
    /// <inheritdoc cref="QueryAsync(IReadOnlyList{ReadOnlyMemory{byte}}, CancellationToken)"/>
    public Task<BundleOutcome> QueryAsync(IReadOnlyList<ReadOnlyMemory<byte>> operations, TimeSpan timeout, CancellationToken cancellationToken = default) =>
        QueryAsync(service: 0, operations, timeout, cancellationToken);

    private async Task<BundleOutcome> QueryAsync(
        int service, IReadOnlyList<ReadOnlyMemory<byte>> operations, TimeSpan timeout, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(operations);
        if (ExecutionScope.Current is { } scope) throw scope.Refuse("a PbftClient");
        var isForEver = timeout == Timeout.InfiniteTimeSpan;
        if (!isForEver) ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(timeout, TimeSpan.Zero);
        var bundle = Cluster.Address(operations, service);
        RequireAcceptable(bundle);
        cancellationToken.ThrowIfCancellationRequested();

        // The number is random, because nobody could count across restarts, or among several users of one key.
        var number = Math.Max(1, BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))) & long.MaxValue);
        var read = _sealer.SealRead(number, bundle);
        var now = _clock.Now;
        var patience = isForEver || _options.RetransmitAfter < timeout ? _options.RetransmitAfter : timeout;
        var pending = new PendingRead(this, read, new(Cluster.Cluster, Id, number, now, patience), bundle.Length);
        var span = StartSpan(SpanNames.Read, bundle.Length);
        try
        {
            Begin(pending, now, cancellationToken);
            if (await pending.Task is { } outcome)
            {
                ClientMetrics.OnRead(ReadOutcome.Accepted);
                ClientMetrics.OnAccepted(_clock.Now.Since(now));
                span?.SetTag(PbftTelemetry.Sequence, outcome.Sequence.Value).SetTag(PbftTelemetry.Outcome, "accepted");
                return outcome;
            }

            ClientMetrics.OnRead(ReadOutcome.Ordered);
            span?.SetTag(PbftTelemetry.Outcome, "ordered");
            return await SubmitAcceptableAsync(bundle, now, timeout, cancellationToken, span);
        }
        catch (Exception failure) when (span is not null && failure is not OperationCanceledException)
        {
            span.SetStatus(ActivityStatusCode.Error, failure.Message).SetTag(PbftTelemetry.ErrorType, failure.GetType().FullName);
            throw;
        }
        finally
        {
            if (span is not null) Spans.End(span);
        }
    }

    private void Begin(PendingRead pending, Instant now, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            if (_reads.Count >= _options.WaitingMax)
            {
                throw new PbftBusyException($"This client already has {_options.WaitingMax} reads under way.", _options.RetransmitAfter, mayHaveExecuted: false);
            }

            if (_transport.State == TransportState.Closed)
            {
                pending.TrySetResult(null); // it is then ordered, which fails with the reason
                return;
            }

            _reads.Add(pending.Read.Number, pending);
            ArmBy(pending.Machine.Due, now);
            if (cancellationToken.CanBeCanceled)
            {
                pending.Cancellation = cancellationToken.UnsafeRegister(
                    static (pending, token) => ((PendingRead)pending!).Client.Cancel((PendingRead)pending, token), pending);
            }
        }

        Send(pending, Cluster.Cluster.All);
    }

    private void Send(PendingRead pending, ReplicaSet to) => _transport.Send(to, pending.Read.Envelope, traceParent: null);

    /// <summary>Handles a replica's answer to a read.</summary>
    private void OnReadReply(ReadReply reply)
    {
        PendingRead? again = null;
        lock (_gate)
        {
            if (!_reads.TryGetValue(reply.Number, out var pending)) return;
            var now = _clock.Now;
            if (Advance(pending, pending.Machine.OnReply(now, reply), now)) again = pending;
        }

        if (again is not null) Send(again, Cluster.Cluster.All);
    }

    /// <summary>Tells all reads the time, and returns those to send again. The caller holds _gate.</summary>
    private List<PendingRead>? TickReads(Instant now)
    {
        List<PendingRead>? again = null;
        foreach (var pending in _reads.Values.ToArray())
        {
            if (Advance(pending, pending.Machine.Tick(now), now)) (again ??= []).Add(pending);
        }

        return again;
    }

    /// <summary>Does what the machine of a read decided. Returns true if the caller must send the read again. The caller holds _gate.</summary>
    private bool Advance(PendingRead pending, ReadStep step, Instant now)
    {
        switch (step)
        {
            case ReadStep.Accept:
                Finish(pending, pending.Machine.Accepted!);
                return false;
            case ReadStep.Order:
                End(pending);
                pending.TrySetResult(null);
                return false;
            case ReadStep.AskAgain:
                ClientMetrics.OnRead(ReadOutcome.AskedAgain);
                ArmBy(pending.Machine.Due, now);
                return true;
            default:
                ArmBy(pending.Machine.Due, now);
                return false;
        }
    }

    private void Finish(PendingRead pending, AcceptedRead accepted)
    {
        End(pending);
        if (OperationResults.TryRead(accepted.Results, out var results) && results.Length == pending.Operations)
        {
            pending.TrySetResult(new(results, accepted.View, accepted.Sequence, accepted.Agreed) { Path = AnswerPath.Quorum });
        }
        else
        {
            pending.TrySetException(new PbftFaultyClusterException($"Replicas {accepted.Agreed} agreed on an answer to a read that no correct replica gives."));
        }
    }

    private void End(PendingRead pending)
    {
        _reads.Remove(pending.Read.Number);
        pending.Cancellation.Unregister(); // Dispose would wait for a callback, which may wait for _gate
    }

    private void Cancel(PendingRead pending, CancellationToken token)
    {
        lock (_gate) End(pending);
        pending.TrySetCanceled(token);
    }

    /// <summary>Ends all reads with an exception. Without a cause they are ordered instead. The caller holds _gate.</summary>
    private void EndReads(Func<Exception>? cause)
    {
        foreach (var pending in _reads.Values.ToArray())
        {
            End(pending);
            if (cause is null) pending.TrySetResult(null);
            else pending.TrySetException(cause());
        }
    }
}

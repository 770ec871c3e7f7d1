namespace OrleansPbft.Core;

/// <summary>Answers reads without ordering them (ADR 0009). <see cref="QuorumRead"/> is the client's side.</summary>
/// <remarks>
/// The view does not matter, so reads go on during a view change. A replica that is behind says how far it is.
/// </remarks>
internal sealed class ReadHandler(ReplicaContext context, ReplicatedState state) : ReplicaComponent(context)
{
    private readonly ReadAdmission _admission = new(context.Options);
    private readonly Queue<(Read Read, SequenceNumber Prepared)> _waiting = [];
    private readonly LongPolls _polls = new(context.Options.MaxPendingRequests);
    private readonly IWatchedService? _watched = state.Services.OfType<IWatchedService>().FirstOrDefault();
    private long _waitingBytes;
    private (SequenceNumber Executed, Instant At)? _lastWrite;

    /// <summary>
    /// False once the epoch has ended, because the next one may have changed the state. Every quorum of readers then
    /// has a correct replica that is silent.
    /// </summary>
    private bool CanAnswer => CanReply && !Replica.HasEnded && !state.IsLost;

    /// <summary>Handles a READ. It waits until everything is executed that is prepared now.</summary>
    /// <remarks>Under load something always is, and a client would not accept an answer from before that. If there is
    /// no room to wait, the read is answered at once.</remarks>
    public void OnRead(Read read)
    {
        if (!CanAnswer)
            return;
        if (read.Number < 1 || read.Operations.IsEmpty || read.Operations.Length > Options.MaxOperationsPerRequest)
        {
            Ignore(IgnoreReason.OutOfLimits);
            return;
        }

        var prepared = Replica.HighestPrepared;
        if (!_admission.HasRoom(read.Client, Now))
        {
            Refuse(read, prepared);
            return;
        }

        _admission.Charge(read.Client, ReadAdmission.CostOf(read));
        var canWait =
            _waiting.Count < Options.MaxPendingRequests
            && _waitingBytes + read.Envelope.Length <= Options.MaxPendingBytes;
        if (prepared > state.LastExecuted && canWait && !HasGapBelow(prepared))
        {
            _waiting.Enqueue((read, prepared));
            _waitingBytes += read.Envelope.Length;
        }
        else
        {
            Answer(read, prepared);
        }
    }

    /// <summary>
    /// Answers the reads whose state is reached. Many may be due at once, so each must pass admission again.
    /// </summary>
    public override void Poll()
    {
        if (Replica.HasPendingRequests || _lastWrite?.Executed != state.LastExecuted)
            _lastWrite = (state.LastExecuted, Now);
        _admission.HasNoWrites = Now >= _lastWrite!.Value.At.Plus(Options.HeartbeatInterval);

        if (_watched is not null && CanAnswer)
        {
            foreach (var poll in _polls.Take(_watched.TakeChanged()))
                Send(poll.Read, Replica.HighestPrepared, ReadStatus.Answered, poll.Results);
        }

        while (_waiting.TryPeek(out var waiting) && (!CanAnswer || waiting.Prepared <= state.LastExecuted))
        {
            var (read, prepared) = _waiting.Dequeue();
            _waitingBytes -= read.Envelope.Length;
            if (!CanAnswer || !Replica.IsAllowed(read.Client)) // what it has waited for may have removed its client
                continue;
            if (_admission.HasRoom(read.Client, Now, charged: ReadAdmission.CostOf(read)))
                Answer(read, prepared);
            else
                Refuse(read, prepared);
        }
    }

    /// <summary>
    /// Returns true when a proposal is missing. A faulty primary can have one batch prepared far ahead.
    /// </summary>
    private bool HasGapBelow(SequenceNumber prepared)
    {
        for (var n = state.LastExecuted.Next; n < prepared; n = n.Next)
        {
            if (Replica.FindSlot(n) is null or { Proposal: null, Committed: null })
                return true;
        }

        return false;
    }

    private void Answer(Read read, SequenceNumber prepared)
    {
        Invariant.Require(CanAnswer, "a read is answered only from a right and durable state");
        var results = state.Query(read, out var work);
        _admission.Charge(read.Client, work);
        var awaited = _watched?.TakeAwaited();
        if (
            results is not null
            && (awaited is null || read.Operations.Length > 1 || !_polls.TryAdd(read, awaited, results, Now))
        )
            Send(read, prepared, ReadStatus.Answered, results);
    }

    private void Refuse(Read read, SequenceNumber prepared)
    {
        Report(ProtocolEventKind.RefusedBusy, default, amount: _waiting.Count);
        Send(read, prepared, ReadStatus.Busy, RetryHint.Encode(Options.BusyRetryAfter));
    }

    private void Send(Read read, SequenceNumber prepared, ReadStatus status, ReadOnlyMemory<byte> results) =>
        Emit(
            Effect.AnswerRead(
                new(LastActiveView, read.Client, read.Number, state.LastExecuted, prepared, status, results, Self)
                {
                    KeyGeneration = read.KeyGeneration,
                }
            )
        );
}

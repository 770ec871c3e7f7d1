namespace OrleansPbft.Core;

/// <summary>
/// Runs the <see cref="Trial"/> of each draft, and sends the primary an <see cref="Endorsement"/>. The primary runs an
/// endorser too.
/// </summary>
/// <remarks>
/// A trial changes no state, and an endorsement only states what a correct replica may compute. So nothing is
/// journaled, and a replica that endorses another outcome after a restart does no harm.
/// </remarks>
internal sealed class Endorser(ReplicaContext context, ReplicatedState state, ServiceJobTracker jobs)
    : ReplicaComponent(context)
{
    private readonly List<Draft> _drafts = []; // of one view, in ascending order, and not executed yet
    private EndorsedTrial? _disputed; // the last trial with a call that was not agreed, for peers that compare
    private (int Position, Endorsement Other)? _comparing; // whose outcome for that call is being fetched

    /// <inheritdoc cref="IReplicaState.LastTrial"/>
    public EndorsedTrial? LastTrial { get; private set; }

    /// <summary>True while a draft waits, so that this replica asks for earlier batches that it lacks.</summary>
    public override bool HasOpenWork => _drafts.Count > 0;

    /// <summary>True if the draft for the next slot waits only for the thread of the application's code.</summary>
    /// <remarks>No trial begins after the term, because the next view would have to wait for it.</remarks>
    public bool IsTrialDue =>
        _drafts is [var draft, ..]
        && !Replica.HasTermEnded
        && draft.Sequence == Replica.LastExecuted.Next
        && LastTrial?.IsOf(draft.Sequence, draft.Batch.Digest) != true
        && state is { HasEnded: false, IsCheckpointDue: false };

    public Batch? FindDraft(SequenceNumber sequence)
    {
        foreach (var draft in _drafts)
        {
            if (draft.Sequence == sequence)
                return draft.Batch;
        }

        return null;
    }

    /// <summary>Keeps a draft until this replica has executed the batches before it.</summary>
    /// <remarks>
    /// The view's time-outs pause during a trial, so a faulty primary must not be able to cause one trial after
    /// another. Only the first draft for each slot of a view is kept. A correct primary that forgets its draft in a
    /// crash is therefore replaced by a view change.
    /// </remarks>
    public void OnDraft(Draft draft)
    {
        DropOldDrafts();
        var reason =
            draft.View != Replica.View ? IgnoreReason.OtherView
            : draft.Sender != Primary ? IgnoreReason.WrongSender
            : draft.Sequence <= Replica.LastExecuted ? IgnoreReason.BelowWindow
            : draft.Sequence > LowWatermark.Plus(2L * Options.LogWindow) ? IgnoreReason.AboveWindow
            : _drafts is [.., var last] && draft.Sequence <= last.Sequence ? IgnoreReason.Duplicate
            : state.Endorsed.CountTried(draft.Batch) == 0 ? IgnoreReason.NotWanted
            : !IsPrimary && draft.Batch.Timestamp.Since(Context.Clock.WallTime).Duration() > Options.MaxTimestampSkew
                ? IgnoreReason.TimestampOutOfBounds
            : IgnoreReason.None;
        if (reason == IgnoreReason.None)
        {
            // A correct primary sends a draft only after the previous draft has enough endorsements.
            if (_drafts.Count > Options.Pipeline)
                _drafts.RemoveAt(0);
            _drafts.Add(draft);
        }
        else
        {
            Ignore(reason, draft.Sender);
        }

        // The primary repeats a draft if our endorsement was lost.
        if (
            reason is IgnoreReason.None or IgnoreReason.Duplicate
            && LastTrial?.IsOf(draft.Sequence, draft.Batch.Digest) == true
        )
            Emit(Effect.Send(draft.Sender, LastTrial.Endorsement));
    }

    /// <summary>Begins a trial once the state is exactly the one before the draft's slot.</summary>
    public override void Poll()
    {
        DropOldDrafts();
        if (!IsTrialDue || !Replica.MayStartJob)
            return;
        var draft = _drafts[0];
        if (state.Trials.TryCreate(draft.Batch) is not { } trial)
            return;
        Report(ProtocolEventKind.TrialStarted, draft.Sequence, draft.Batch.Digest, batch: draft.Batch);
        Raise(new ReplicaEvent.TrialStarted());
        jobs.Start(trial);
    }

    /// <summary>
    /// Endorses the calls that a trial has finished. An endorsement with fewer digests than tried calls tells the
    /// primary that this replica could not finish the next call.
    /// </summary>
    public void OnTried(Trial trial)
    {
        Invariant.RequireEqual(trial.Sequence, Replica.LastExecuted.Next, "nothing is executed during a trial");
        LastTrial = trial.Endorse(Self);
        if (trial.Problem is { } problem && LastTrial.Calls.Length < state.Endorsed.CountTried(trial.Draft))
            ReportCall(ProtocolEventKind.CallAbandoned, LastTrial, LastTrial.Calls.Length, problem);
        if (IsPrimary && trial.Limit != BatchLimit.None)
            Emit(Effect.Report(ProtocolEventKind.BatchFull, Replica.View, trial.Sequence, amount: (long)trial.Limit));
        Report(ProtocolEventKind.Endorsed, trial.Sequence, trial.Draft.Digest);
        if (_drafts is [var draft, ..] && LastTrial.IsOf(draft.Sequence, draft.Batch.Digest))
            Emit(Effect.Send(draft.Sender, LastTrial.Endorsement));
    }

    /// <summary>
    /// Forgets the last trial, whose rows may come from a wrong state. Its outcomes may be the agreed ones all the same,
    /// because they have only deltas.
    /// </summary>
    public void OnStateRestored() => LastTrial = null;

    /// <summary>Reports where an executed batch differs from our own trial.</summary>
    public void OnExecuted(ReplicaEvent.BatchExecuted executed)
    {
        DropOldDrafts();
        if (executed.Batch.Outcome is not { } agreed)
            return;
        var accepted = agreed.Outcomes.Length;
        // A built-in service's request has no trial, so a faulty primary can "prove" its failure, to no effect.
        if (agreed.FailsNext && accepted < state.Endorsed.CountTried(executed.Batch))
            Emit(
                Effect.Report(
                    agreed.StatusOfFailure(Options) == ExecutionStatus.NotAgreed
                        ? ProtocolEventKind.NotAgreed
                        : ProtocolEventKind.NotFinished,
                    Replica.View,
                    executed.Sequence,
                    state.Trials.ReportOf(executed.Batch, accepted)
                )
            );
        if (LastTrial is not { } own || !own.IsOf(executed.Sequence, executed.Batch.DraftDigest))
            return;

        var equal = own.CountEqual(agreed);
        // A faster replica may run a call that a slower replica skips, which says nothing about the call.
        if (
            equal == own.Calls.Length
            || own.Calls.Span[equal].IsSkipped
            || (equal < accepted && agreed.Outcomes[equal].IsEmpty)
        )
            return;
        if (equal < accepted)
            ReportCall(
                ProtocolEventKind.Outvoted,
                own,
                equal,
                DescribeDifference(own.Calls.Span[equal], agreed.Outcomes[equal])
            );
        else if (agreed.FailsNext)
            FetchOtherOutcome(own, agreed);
    }

    public void OnFetchOutcomes(FetchOutcomes fetch)
    {
        var trial = LastTrial?.IsOf(fetch.Sequence, fetch.Draft) == true ? LastTrial : _disputed;
        if (trial?.IsOf(fetch.Sequence, fetch.Draft) == true)
            Emit(Effect.Send(fetch.Sender, new FetchedOutcomes(fetch.Sequence, trial.Outcomes, Self)));
        else
            Ignore(IgnoreReason.NotWanted, fetch.Sender);
    }

    /// <summary>
    /// Reports how a peer's outcome differs from ours, for the operator. Returns false unless we have asked for that
    /// outcome, and it matches the peer's endorsement.
    /// </summary>
    public bool TryCompare(FetchedOutcomes fetched)
    {
        if (
            _comparing is not var (index, other)
            || (fetched.Sequence, fetched.Sender) != (other.Sequence, other.Sender)
        )
            return false;
        _comparing = null;
        if (
            index >= fetched.Outcomes.Length
            || Endorsement.Extend(other.After(index)!.Value, fetched.Outcomes[index].Span) != other.After(index + 1)
        )
            return false;
        var difference = DescribeDifference(_disputed!.Calls.Span[index], fetched.Outcomes[index]);
        ReportCall(
            ProtocolEventKind.OutcomesDiffer,
            _disputed,
            index,
            $"beside replica {other.Sender.Index}, {difference}"
        );
        return true;
    }

    /// <summary>Asks one replica whose outcome differs from ours, only so that the operator can see the difference.</summary>
    private void FetchOtherOutcome(EndorsedTrial own, BatchOutcome agreed)
    {
        var index = agreed.Outcomes.Length;
        var other = agreed
            .ReadEndorsements(new(Options), static (in _) => true)
            ?.Find(endorsement =>
                endorsement.Sender != Self
                && endorsement.After(index + 1) is { } theirs
                && theirs != own.Endorsement.Chain[index]
            );
        _disputed = own;
        _comparing = other is null ? null : (index, other);
        if (other is not null)
            Emit(Effect.Send(other.Sender, new FetchOutcomes(other.Sequence, other.Draft, Self)));
    }

    private void DropOldDrafts()
    {
        while (_drafts is [var oldest, ..] && (oldest.View != Replica.View || oldest.Sequence <= Replica.LastExecuted))
            _drafts.RemoveAt(0);
    }

    private string DescribeDifference(TriedCall own, ReadOnlyMemory<byte> theirs) =>
        new OutcomeComparer(own, state.EndorsedService.ToText).Describe(theirs);

    private void ReportCall(ProtocolEventKind kind, EndorsedTrial trial, int position, string detail)
    {
        var report = state.Trials.ReportOf(trial.Draft, position, detail);
        Emit(Effect.Report(kind, Replica.View, trial.Endorsement.Sequence, report));
    }
}

/// <summary>A trial that has ended, and this replica's endorsement of it.</summary>
internal sealed record EndorsedTrial(Batch Draft, ReadOnlyMemory<TriedCall> Calls, Endorsement Endorsement)
{
    public ImmutableArray<ReadOnlyMemory<byte>> Outcomes =>
        [.. MemoryMarshal.ToEnumerable(Calls).Select(static call => call.Outcome)];

    public bool IsOf(SequenceNumber sequence, Digest draft) =>
        Endorsement.Sequence == sequence && Draft.Digest == draft;

    /// <summary>Counts the leading outcomes of a batch that this trial has computed too.</summary>
    public int CountEqual(BatchOutcome agreed)
    {
        var most = Endorsement.Base == agreed.Base ? Math.Min(Calls.Length, agreed.Outcomes.Length) : 0;
        var equal = 0;
        while (equal < most && Calls.Span[equal].Outcome.Span.SequenceEqual(agreed.Outcomes[equal].Span))
            equal++;
        return equal;
    }
}

namespace OrleansPbft.Node;

/// <summary>
/// The times of the messages and phases of one slot at one replica. Until the slot is executed, the records of a later
/// view replace those of an earlier view.
/// </summary>
/// <param name="replicas">The number of replicas; 0 if no messages are recorded.</param>
internal sealed class SlotTimeline(int replicas) : Timeline
{
    private const int MaxOperationBytes = 160;

    private byte[] _operation = new byte[MaxOperationBytes];
    private int _operationLength;

    /// <summary>
    /// The PRE-PREPAREs. The primary also records its own PRE-PREPARE as received, because it delivers that message to
    /// itself.
    /// </summary>
    public MessageExchange Proposals { get; private set; } = new(replicas);

    public MessageExchange Prepares { get; private set; } = new(replicas);

    public MessageExchange Commits { get; private set; } = new(replicas);

    public TrialTimeline Trial { get; private set; } = new(replicas);

    /// <summary>The view in which the slot reached its current phase.</summary>
    public long View { get; set; }

    public long PhaseBeganAt { get; set; }

    /// <summary>When the proposal was accepted into the log.</summary>
    public long PrePreparedAt { get; set; }

    public long PreparedAt { get; set; }

    public long CommittedAt { get; set; }

    public long ExecutedAt { get; set; }

    /// <summary>When the first reply was sent, or would have been sent without an injected fault.</summary>
    public long RepliedAt { get; set; }

    /// <summary>The first bytes of the digest that was accepted, and later committed.</summary>
    public ulong Digest { get; set; }

    /// <summary>How many requests the batch holds; null if that is not known.</summary>
    public int? Requests { get; set; }

    /// <summary>The batch's first request, and how it arrived.</summary>
    public RequestArrival First;

    /// <summary>The first bytes of the batch's first operation, which are enough to name it.</summary>
    public ReadOnlySpan<byte> Operation => _operation.AsSpan(0, _operationLength);

    /// <summary>A hash of the result in the first reply. It is comparable only within this process.</summary>
    public int ReplyHash { get; set; }

    /// <summary>Whether the first reply was sent normally, or was changed or withheld by an injected fault.</summary>
    public ReplyFate ReplyFate { get; set; }

    /// <summary>The id of the sampled trace that came with the proposal, even if this replica records no span.</summary>
    public ActivityTraceId? TraceId { get; private set; }

    /// <summary>
    /// The span in which the primary ordered the batch, which is the parent of the phases' spans; default if they are
    /// not recorded.
    /// </summary>
    public ActivityContext Trace { get; set; }

    /// <summary>If the slot has not committed by this time, the replica is catching up, and leaves <see cref="Trace"/>.</summary>
    public long TraceDueAt { get; set; }

    /// <summary>True if the slot was executed in a view before the given view, whose messages are then not recorded.</summary>
    public bool IsOverBefore(long view) => ExecutedAt != 0 && view > View;

    /// <summary>
    /// Begins the first phase, when the primary's proposal arrives. Returns false for a copy, and for a proposal that
    /// comes too late.
    /// </summary>
    public bool OnProposed(long view, ActivityContext trace, long at)
    {
        if (ExecutedAt != 0 || (PhaseBeganAt != 0 && view <= View))
            return false;
        View = view;
        PhaseBeganAt = at;
        TraceId = trace.IsSampled() ? trace.TraceId : null;
        Trace = default;
        PrePreparedAt = 0;
        PreparedAt = 0;
        CommittedAt = 0;
        Touch(at);
        return true;
    }

    /// <summary>Ends a phase.</summary>
    /// <param name="execution">When the replica executed the slot; default if it has not.</param>
    /// <param name="now">When the observer handled <paramref name="what"/>, which may be after the phase ended.</param>
    public SlotPhase OnPhaseEnded(in ProtocolEvent what, in (long Began, long Ended) execution, long now)
    {
        // The earlier phases cannot have ended after the execution began, even if they are reported later.
        var (began, ended) = (PhaseBeganAt, now);
        if (execution != default && what.Kind == ProtocolEventKind.Executed)
            (began, ended) = execution;
        else if (execution != default)
            ended = Math.Max(began, Math.Min(now, execution.Began));

        if (what.Kind != ProtocolEventKind.Executed && ended > TraceDueAt)
            Trace = default;
        if (what.Kind != ProtocolEventKind.Prepared)
            Digest = DigestStart.Of(what.Digest);
        switch (what.Kind)
        {
            case ProtocolEventKind.PrePrepared:
                View = what.View.Number;
                PrePreparedAt = ended;
                PreparedAt = 0;
                break;
            case ProtocolEventKind.Prepared:
                PreparedAt = ended;
                break;
            case ProtocolEventKind.Committed:
                if (PrePreparedAt == 0)
                    View = what.View.Number; // the slot was committed by the votes of peers alone
                CommittedAt = ended;
                break;
            case ProtocolEventKind.Executed:
                ExecutedAt = ended;
                break;
        }

        if (what.Batch is { } batch)
        {
            Trial.OnOrdered(batch);
            Requests = batch.Requests.Length;
            if (Requests > 0)
            {
                if (First.Id != batch.Requests[0].Id)
                    First = new() { Id = batch.Requests[0].Id };
                var operation = batch.Requests[0].Operations.FirstOrDefault().Span; // a request may have none
                _operationLength = Math.Min(MaxOperationBytes, operation.Length);
                operation[.._operationLength].CopyTo(_operation);
            }
        }

        PhaseBeganAt = ended;
        Touch(ended);
        return PhaseBetween(began, ended);
    }

    /// <summary>Describes a phase of this slot, for metrics and spans.</summary>
    public SlotPhase PhaseBetween(long began, long ended) => new(Trace, View, Key, Digest, Requests ?? 0, began, ended);

    public override Timeline Copy()
    {
        var copy = (SlotTimeline)base.Copy();
        copy.Proposals = Proposals.Copy();
        copy.Prepares = Prepares.Copy();
        copy.Commits = Commits.Copy();
        copy.Trial = Trial.Copy();
        copy._operation = [.. _operation];
        return copy;
    }

    protected override void Clear()
    {
        Proposals.Clear();
        Prepares.Clear();
        Commits.Clear();
        Trial.Clear();
        View = 0;
        PhaseBeganAt = 0;
        PrePreparedAt = 0;
        PreparedAt = 0;
        CommittedAt = 0;
        ExecutedAt = 0;
        RepliedAt = 0;
        Digest = 0;
        Requests = null;
        First = default;
        ReplyHash = 0;
        ReplyFate = ReplyFate.Sent;
        TraceId = null;
        Trace = default;
        _operationLength = 0;
    }
}

/// <summary>How long a slot was in a phase.</summary>
/// <param name="Trace">
/// The span in which the primary ordered the batch, which is the parent of the phase's span; default if it is not
/// recorded.
/// </param>
/// <param name="Digest">The first bytes of the batch's digest.</param>
/// <param name="Began">When the phase began, in microseconds since 1970; 0 if that is not known.</param>
internal readonly record struct SlotPhase(
    ActivityContext Trace,
    long View,
    long Sequence,
    ulong Digest,
    int BatchSize,
    long Began,
    long Ended
)
{
    /// <summary>The position in <see cref="Admin.LivePhaseDocument.Phases"/> of the phase that an event ends.</summary>
    public static int IndexOf(ProtocolEventKind end) =>
        end == ProtocolEventKind.Endorsed ? 0 : 1 + (end - ProtocolEventKind.PrePrepared);
}

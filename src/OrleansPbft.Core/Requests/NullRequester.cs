namespace OrleansPbft.Core;

/// <summary>Forces a prompt decision of each slot where this replica endorsed a draft or accepted requests.</summary>
/// <remarks>
/// <para>A view change may choose any batch that one correct replica has accepted, however old the batch is. So in an
/// idle cluster, a faulty primary could show a batch to one backup, and decide hours later whether that batch is
/// executed with its old timestamp. Once the slot is decided, the primary has no choice left.</para>
/// <para>A replica whose slot stays open broadcasts a <see cref="NullRequest"/>, and then waits as for a client's
/// request: the primary must propose something, or is replaced. One replica cannot end a view, so its peers do the same.
/// Their broadcasts also keep a liar from deposing a correct primary by telling only the backups.</para>
/// <para>A null request has no proof. But it takes effect only after an interval without any execution, and for one
/// pipeline of slots. So a liar causes a few empty batches in an idle cluster, and none in a busy cluster.</para>
/// </remarks>
internal sealed class NullRequester(ReplicaContext context) : ReplicaComponent(context)
{
    private SequenceNumber _watched; // a slot of our own that is open
    private Instant _overdueAt = Instant.Never; // when that slot becomes wanted
    private SequenceNumber _wanted; // the highest slot that is overdue here, or that a peer has asked for
    private Instant _due = Instant.Never;

    /// <inheritdoc cref="IReplicaState.NullRequested"/>
    public SequenceNumber Requested { get; private set; }

    public override Instant NextDue => Instant.Min(_due, _overdueAt);

    public override bool HasOpenWork => Requested > Replica.LastExecuted;

    /// <summary>A backup's time-out outlasts the primary's own interval, and one lost message.</summary>
    private TimeSpan Interval => Options.RequestTimeout / 4;

    /// <summary>False if this replica would not execute the next batch, whatever the primary did.</summary>
    private bool AwaitsNextBatch =>
        Replica is { HasEnded: false, NeedsState: false, IsSplit: false }
        && Replica.FindSlot(Replica.LastExecuted.Next)?.Committed is null;

    public void OnNullRequest(NullRequest request) =>
        _wanted = SequenceNumber.Max(_wanted, LimitToPipeline(request.Sequence));

    public void OnExecuted() => _due = Instant.Never;

    public override void Poll()
    {
        WatchOwnSlots();
        if (_wanted <= Replica.LastExecuted || !AwaitsNextBatch)
        {
            _due = Instant.Never;
            Requested = SequenceNumber.Zero;
        }
        else if (_due == Instant.Never)
        {
            _due = Now.Plus(Interval);
        }
        else if (Now >= _due)
        {
            _due = Now.Plus(Interval);
            Requested = LimitToPipeline(_wanted);
            Emit(Effect.Broadcast(new NullRequest(Requested, Self)));
        }
    }

    /// <summary>
    /// Wants a slot once it has been open for the longest retransmission time-out. Until then, a lost message is the
    /// likelier cause, and needs no view change.
    /// </summary>
    private void WatchOwnSlots()
    {
        if (Now >= _overdueAt)
            _wanted = SequenceNumber.Max(_wanted, _watched);
        var handled = SequenceNumber.Max(_wanted, Replica.LastExecuted);
        if (_watched > handled)
            return;
        var endorsed = Replica.LastTrial?.Endorsement.Sequence ?? SequenceNumber.Zero;
        _watched = SequenceNumber.Max(endorsed, Replica.HighestAccepted);
        _overdueAt = _watched > handled ? Now.Plus(Synchronizer.MaxTimeoutOf(Options)) : Instant.Never;
    }

    private SequenceNumber LimitToPipeline(SequenceNumber sequence) =>
        new(Math.Min(sequence.Value, Replica.LastExecuted.Value + Options.Pipeline));
}

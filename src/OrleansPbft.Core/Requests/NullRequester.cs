namespace OrleansPbft.Core;

/// <summary>Has each slot decided soon in which this replica has endorsed a draft or accepted requests.</summary>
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
    private SequenceNumber _wantedByPeers;
    private Instant _due = Instant.Never;

    /// <inheritdoc cref="IReplicaState.NullRequested"/>
    public SequenceNumber Requested { get; private set; }

    public override Instant NextDue => _due;

    public override bool HasOpenWork => Requested > Replica.LastExecuted;

    /// <summary>A backup's time-out outlasts the primary's own interval, and one lost message.</summary>
    private TimeSpan Interval => Options.RequestTimeout / 4;

    /// <summary>False if this replica would not execute the next batch, whatever the primary did.</summary>
    private bool AwaitsNextBatch =>
        Replica is { HasEnded: false, NeedsState: false, IsSplit: false }
        && Replica.FindSlot(Replica.LastExecuted.Next)?.Committed is null;

    public void OnNullRequest(NullRequest request) =>
        _wantedByPeers = SequenceNumber.Max(_wantedByPeers, LimitToPipeline(request.Sequence));

    public void OnExecuted() => _due = Instant.Never;

    public override void Poll()
    {
        var endorsed = Replica.LastTrial?.Endorsement.Sequence ?? SequenceNumber.Zero;
        var wanted = SequenceNumber.Max(_wantedByPeers, SequenceNumber.Max(endorsed, Replica.HighestAccepted));
        if (wanted <= Replica.LastExecuted || !AwaitsNextBatch)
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
            Requested = LimitToPipeline(wanted);
            Emit(Effect.Broadcast(new NullRequest(Requested, Self)));
        }
    }

    private SequenceNumber LimitToPipeline(SequenceNumber sequence) =>
        new(Math.Min(sequence.Value, Replica.LastExecuted.Value + Options.Pipeline));
}

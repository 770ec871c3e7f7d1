namespace OrleansPbft.Core;

/// <summary>The context that a replica's components share: its identity, its clock, and the output buffers.</summary>
internal sealed class ReplicaContext(ReplicaId self, ProtocolOptions options, IReplicaState state)
{
    public ReplicaId Self => self;

    public ProtocolOptions Options => options;

    public IReplicaState State => state;

    public ReplicaClock Clock { get; } = new(options);

    /// <summary>
    /// The events that components have raised while handling the current input, and that the other components have not
    /// received yet.
    /// </summary>
    public Queue<ReplicaEvent> Events { get; } = [];

    /// <summary>Collects the actions, such as sending a message, that result from the current input.</summary>
    public EffectBuffer Output { get; set; } = new();

    public IReplicaScheduler Scheduler { get; set; } = InlineScheduler.Instance;

    /// <summary>The background computations that may still be running, also those whose results are no longer wanted.</summary>
    public List<Job> Jobs { get; } = [];

    /// <summary>How many protocol violations of peers this replica has reported since it started.</summary>
    public int Accusations { get; private set; }

    public void Ignore(IgnoreReason reason, ReplicaId sender) =>
        Output.Add(Effect.Report(ProtocolEventKind.Ignored, default, default, about: sender, amount: (long)reason));

    public void Accuse(Evidence evidence)
    {
        Accusations++;
        Output.Add(Effect.Accuse(evidence));
    }

    /// <summary>
    /// Starts a background computation that reads the data of <paramref name="snapshot"/>. It may be done when this
    /// returns.
    /// </summary>
    public Job<TResult> StartJob<TResult>(
        StateSnapshot snapshot,
        Func<IRowReader, TResult> compute,
        ReplicaId? requester = null
    )
    {
        var job = new Job<TResult>(snapshot, compute) { Requester = requester };
        Scheduler.Start(job);
        if (!job.IsDone)
            Jobs.Add(job);
        return job;
    }
}

/// <summary>A part of a replica that owns its state. It reads other parts through <see cref="IReplicaState"/>, and
/// notifies them of changes with a <see cref="ReplicaEvent"/>.</summary>
internal abstract class ReplicaComponent(ReplicaContext context)
{
    /// <summary>When <see cref="Poll"/> next has something to do, if no input comes before.</summary>
    public virtual Instant NextDue => Instant.Never;

    /// <summary>True while the component waits for a message that may have been lost.</summary>
    public virtual bool HasOpenWork => false;

    protected ReplicaContext Context => context;

    protected IReplicaState Replica { get; } = context.State;

    protected ReplicaId Self { get; } = context.Self;

    protected ProtocolOptions Options { get; } = context.Options;

    protected ClusterSize Cluster { get; } = context.Options.Cluster;

    protected Instant Now => context.Clock.Now;

    protected ReplicaId Primary => Cluster.PrimaryOf(Replica.View);

    protected bool IsPrimary => Primary == Self;

    /// <summary>The sequence number of the last stable checkpoint.</summary>
    protected SequenceNumber LowWatermark => Replica.Stable.Sequence;

    /// <summary>The last view that was active here. Replies name it, so that clients find the primary.</summary>
    protected View LastActiveView => Replica.LastNewView?.View ?? View.Initial;

    /// <summary>
    /// True if this replica may reply to clients. It may not while its state differs from a certified checkpoint, after
    /// no quorum could agree on a checkpoint, or while a state that it has fetched from peers is not yet safely on
    /// disk.
    /// </summary>
    protected bool CanReply => !Replica.IsSplit && !Replica.IsDiverged && Replica.IsStateDurable;

    /// <summary>Does what is due in the current state. It is called after each input, and again after each event.</summary>
    public virtual void Poll() { }

    protected void Emit(in Effect effect) => context.Output.Add(effect);

    protected WorkloadScope Measure(WorkloadKind kind) => new(context.Scheduler, kind);

    protected void Raise(ReplicaEvent raised) => context.Events.Enqueue(raised);

    protected void Ignore(IgnoreReason reason, ReplicaId sender = default) => context.Ignore(reason, sender);

    protected void Accuse(Evidence evidence) => context.Accuse(evidence);

    /// <summary>Reports something that happened in the current view.</summary>
    protected void Report(
        ProtocolEventKind kind,
        SequenceNumber sequence,
        Digest digest = default,
        ReplicaId about = default,
        long amount = 0,
        Batch? batch = null
    ) => Emit(Effect.Report(kind, Replica.View, sequence, digest, about, amount, batch));
}

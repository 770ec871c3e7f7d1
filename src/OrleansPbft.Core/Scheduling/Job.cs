namespace OrleansPbft.Core;

/// <summary>
/// A background computation that would block the replica's message handling for too long, such as hashing a checkpoint.
/// It uses only immutable or thread-safe data.
/// </summary>
internal abstract class Job(StateSnapshot state)
{
    /// <summary>The snapshot's rows that the job reads. The storage keeps them until the job is done.</summary>
    public RowOverlay Rows { get; } = state.Rows.Pin();

    /// <summary>
    /// The peer that has asked for the job; null for the replica's own work. The job's duration counts against the
    /// share of this replica's time that the peer may use.
    /// </summary>
    public ReplicaId? Requester { get; init; }

    /// <summary>True once the replica may use the result. It changes only on the replica's thread.</summary>
    public bool IsDone { get; set; }

    /// <summary>Computes the result. Call it once, on any thread.</summary>
    public abstract void Run();
}

/// <inheritdoc/>
internal sealed class Job<TResult>(StateSnapshot state, Func<IRowReader, TResult> compute) : Job(state)
{
    public TResult Result
    {
        get
        {
            Invariant.Require(IsDone, "a job's result is read only when the job is done");
            return field;
        }
        private set;
    } = default!;

    public override void Run() => Result = compute(Rows);
}

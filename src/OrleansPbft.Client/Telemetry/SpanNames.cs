namespace OrleansPbft.Client;

/// <summary>The names of all spans. Their comments become docs/reference/telemetry.md.</summary>
internal static class SpanNames
{
    /// <summary>
    /// A client's call, below the caller's span, until f + 1 equal replies have arrived. Its event
    /// <c>retransmission</c> names the targets in <c>pbft.peer</c>.
    /// </summary>
    public const string Client = "client";

    /// <summary>The same for an unordered read. If the read falls back to ordering, it contains a <c>client</c> span.</summary>
    public const string Read = "read";

    /// <summary>
    /// At the <c>ClientGrain</c> of an external client, below the call, until the request is forwarded. Each
    /// retransmission has its own.
    /// </summary>
    public const string Relay = "relay";

    /// <summary>At a backup, below the call or <c>relay</c>, until the request is forwarded.</summary>
    public const string Forward = "forward";

    /// <summary>
    /// At the primary's <c>LeaderGrain</c>, below the call, <c>relay</c> or <c>forward</c>, until the batch is
    /// proposed. It includes a draft and its endorsements, and is the parent of the phases from <c>endorse</c> to
    /// <c>reply</c>.
    /// </summary>
    public const string Order = "order";

    /// <summary>The trial of the batch's grain calls, which a lagging replica may skip.</summary>
    public const string Endorse = "endorse";

    /// <summary>At the primary's <c>LeaderGrain</c>, until the proposal is sent to the backups.</summary>
    public const string Broadcast = "broadcast";

    /// <summary>Until the proposal is accepted and durable.</summary>
    public const string PrePrepare = "pre-prepare";

    /// <summary>Until the batch is prepared. It may be missing if a quorum of COMMITs arrives first.</summary>
    public const string Prepare = "prepare";

    /// <summary>Until the batch is committed, and all earlier batches are executed.</summary>
    public const string Commit = "commit";

    /// <summary>
    /// Until the batch is executed, with any others that became executable with it. For grain calls, this only applies
    /// the endorsed writes. The error <c>NotAgreed</c> or <c>NotFinished</c> means that a call has failed.
    /// </summary>
    public const string Execute = "execute";

    /// <summary>Until the replies are sent.</summary>
    public const string Reply = "reply";

    /// <summary>A call or read of private grains at its caller's host, until it has settled or is answered.</summary>
    public const string Circle = "circle";

    /// <summary>At each party's host, below <c>circle</c>, while the private call runs. No silo gets these traces' ids.</summary>
    public const string CircleRun = "circle-run";

    /// <summary>A root, until the new view is active or abandoned (error <c>NoNewView</c>).</summary>
    public const string ViewChange = "view-change";

    /// <summary>A root, until the checkpoint is stable.</summary>
    public const string Checkpoint = "checkpoint";

    /// <summary>
    /// A root, until the state is complete. The error <c>StateDiverged</c> means that the replica's own state was
    /// wrong.
    /// </summary>
    public const string StateTransfer = "state-transfer";

    /// <summary>A root, until the journal is replayed.</summary>
    public const string Recovery = "recovery";
}

/// <summary>The grains that spans are named after.</summary>
internal static class GrainNames
{
    public const string Client = "ClientGrain";
    public const string Leader = "LeaderGrain";
    public const string Replica = "ReplicaGrain";
}

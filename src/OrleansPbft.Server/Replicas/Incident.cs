namespace OrleansPbft.Server;

internal enum IncidentKind : byte
{
    Hang = 1,
    CrashInTrial,
    CrashInRead,
}

/// <summary>A call that has hung, or a job during which the process has ended.</summary>
/// <param name="Call">Null for a crash while the silo did not mark single calls.</param>
/// <param name="At">For a crash, this is the time of the next start.</param>
/// <param name="OpenTrial">The trial that was running at the crash, until its slot is decided; otherwise null.</param>
internal sealed record Incident(IncidentKind Kind, CallPattern? Call, DateTimeOffset At, TrialPosition? OpenTrial)
{
    /// <summary>Returns true if the other replicas have evidently survived the <see cref="OpenTrial"/>.</summary>
    /// <param name="batch">The batch of the trial's slot.</param>
    /// <remarks>
    /// A primary that is killed loses its draft. Its peers then fill the slot with another batch while it is down,
    /// which they could not do if the draft had ended their processes too.
    /// </remarks>
    public bool IsRefutedBy(Batch batch) =>
        batch.DraftDigest.ToHex() == OpenTrial!.Draft
            ? HasFinished(batch, OpenTrial.Position)
            : batch.Outcome is not { FailsNext: true } && batch.Timestamp < Instant.Of(At);

    /// <summary>Returns true if a batch has an accepted outcome for the call at a position.</summary>
    /// <param name="position">Null if it is unknown. Then no call may have failed.</param>
    private static bool HasFinished(Batch batch, int? position) =>
        batch.Outcome is { } agreed
        && (position is { } index ? !agreed.Outcomes.ElementAtOrDefault(index).IsEmpty : !agreed.FailsNext);
}

/// <summary>Identifies one run of a call. A request's id would not do, since a retry sees a different state.</summary>
/// <param name="Draft">The draft's digest, in hexadecimal.</param>
/// <param name="Position">The call's <see cref="OperationContext.Position"/>; null if it is unknown.</param>
internal sealed record TrialPosition(long Sequence, string Draft, int? Position);

namespace OrleansPbft.GrainStore;

/// <summary>The states of <see cref="ScheduledWork"/> that has not succeeded (docs/internals/values.md#held-work).</summary>
internal closed record WorkState
{
    /// <summary>The work waits for its time and its turn.</summary>
    public sealed record Queued : WorkState;

    /// <summary>The replicas did not agree on its outcome. It has left its channel, and waits in a lane for suspect work.</summary>
    public sealed record Postponed : WorkState;

    /// <summary>A state that follows a failure on which the replicas agree.</summary>
    public closed record AfterFailure : WorkState;

    /// <summary>The work cannot run yet, for a cause that will pass. Later work of its channel and receiver waits behind it.</summary>
    public sealed record Held(string Cause) : AfterFailure;

    /// <summary>The work needs another grain, whose migration has failed. Work that does not need that grain overtakes it.</summary>
    public sealed record HeldForGrain(string Cause, string Grain) : AfterFailure;

    /// <summary>The work is queued again, after a pause or for its error handler.</summary>
    public sealed record Retried(ScheduledWork Next) : AfterFailure;

    /// <summary>The work stays stored until members retry or discard it.</summary>
    public sealed record Failed(FailedWork Kept) : AfterFailure;

    /// <summary>There is no room for the stream item, so only the gap of its subscription counts it.</summary>
    /// <param name="IsCounted">True if the work already is the error for items that could not be held.</param>
    public sealed record InGap(FailedWork Gap, bool IsCounted) : AfterFailure;

    /// <summary>The work will never run.</summary>
    /// <param name="Report">The work that tells its receiver so; null if only the log does.</param>
    public sealed record GivenUp(ScheduledWork? Report) : AfterFailure;
}

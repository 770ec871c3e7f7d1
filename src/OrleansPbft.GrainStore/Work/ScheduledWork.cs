using System.Text.Json.Serialization;

namespace OrleansPbft.GrainStore;

/// <summary>A grain call that is stored to run later, as a transaction of its own. It is only data, and runs no grain.</summary>
/// <param name="Grain">The name of the grain's interface.</param>
/// <param name="Name">The name of the reminder, or of the method.</param>
/// <param name="Due">When it is due, in microseconds of agreed time.</param>
[JsonDerivedType(typeof(Reminder), Reminder.Kind)] // an import reads reminders as JSON
internal closed record ScheduledWork(string Grain, string Key, string Name, long Due) : IStoredRecord<ScheduledWork>
{
    /// <summary>The longest <see cref="Hold.Cause"/> or error that is stored with work.</summary>
    public const int MaxErrorChars = 500;

    public static ScheduledWork Map(ref RecordCodec c, ScheduledWork? r) => WorkFormat.Map(ref c, r);

    /// <summary>Why the work waits, while it is stored.</summary>
    public WorkState State =>
        (Postponements, Hold) switch
        {
            (> 0, _) => new WorkState.Postponed(),
            (_, GrainHold hold) => new WorkState.HeldForGrain(hold.Cause, hold.Grain),
            (_, { } hold) => new WorkState.Held(hold.Cause),
            _ => new WorkState.Queued(),
        };

    public GrainPath Path => new(Grain, Key);

    /// <summary>The method that runs. The name of a reminder or a stream is data, and selects no method.</summary>
    public virtual string Method => Name;

    /// <summary>What a poll has done by taking the work out of its queue, beside running it.</summary>
    public virtual OperationEffects Effects => OperationEffects.None;

    /// <summary>Names the FIFO channel in which the work keeps its order; null if it needs none.</summary>
    public virtual string? Channel => null;

    /// <summary>Distinguishes and orders the items that are due at the same time.</summary>
    public abstract string SortKey { get; }

    /// <summary>Who has caused the work, as a <see cref="WorkOrigin"/>; null if an import names nobody. It grants no rights.</summary>
    public string? Origin { get; init; }

    /// <summary>How often in a row the replicas did not agree on this work.</summary>
    public int Postponements { get; init; }

    /// <summary>When the work was first due, if it has been retried or postponed since; otherwise null.</summary>
    public long? WaitingSince { get; init; }

    public Hold? Hold { get; init; }

    /// <summary>Why the last attempt has failed, for <see cref="RetriedWork"/>; otherwise null.</summary>
    public string? LastError { get; init; }

    /// <summary>Returns the work with a <see cref="LastError"/>, if the format stores one.</summary>
    public ScheduledWork WithError(string error, GrainFormat format) =>
        format.ListsRetries ? this with { LastError = error } : this;

    /// <summary>Returns the work to try again after it could not run for a cause that will pass.</summary>
    public ScheduledWork Held(string cause, Instant now) =>
        BackOff(now, Hold?.Attempts ?? 0) with
        {
            Hold = Hold is null ? new(cause, 0, 1) : Hold with { Cause = cause, Attempts = Hold.Attempts + 1 },
            Postponements = 0,
        };

    /// <summary>Returns the work to schedule after the replicas did not agree on its outcome.</summary>
    /// <remarks>
    /// The work is never dropped, because it may be valid: a faulty replica and a correct one that could not finish the
    /// work are enough to fail it.
    /// </remarks>
    public ScheduledWork Postponed(Instant now) =>
        (this with { Postponements = Postponements + 1, Hold = null }).BackOff(now, Postponements);

    /// <summary>Names the kind of work, for error messages.</summary>
    public abstract string Describe();

    /// <summary>Names this work in the report of its failure.</summary>
    public string Title() => $"The {Describe()} {Path}.{Name}";

    /// <summary>The work that is scheduled when this work leaves its queue; null for none.</summary>
    public virtual ScheduledWork? FindSuccessor(ServiceState state) => null;

    /// <summary>The origin of the subscription for which the work was sent; null if its sender has chosen the receiver.</summary>
    public virtual string? FindSubscriber(ServiceState state) => null;

    /// <summary>Returns what to keep of work that has failed, and that <see cref="AfterFailure"/> does not follow up.</summary>
    public virtual FailedWork? Keep(string error) => null;

    /// <summary>Returns the record of a gap in place of this work; null for work that is kept even without room.</summary>
    public virtual FailedWork? Miss() => null;

    /// <summary>Returns the work that reports that this work will never run; null if the log is enough.</summary>
    public virtual ScheduledWork? GiveUp(string error) => null;

    /// <summary>Returns the work to hold behind earlier work. Work whose channel has a bound may return a report in its place.</summary>
    /// <param name="last">The last work that is held in the channel. Returning its <see cref="Hold.Place"/> replaces it.</param>
    /// <param name="isFull">True if there is no room to hold the work.</param>
    public virtual ScheduledWork Behind(ScheduledWork last, bool isFull) => this;

    /// <summary>Returns the work to schedule after this work has failed, such as a retry; null for none.</summary>
    public virtual ScheduledWork? AfterFailure(Instant now, string error) => null;

    /// <summary>Delays the work for another try, with exponential backoff from 1 s to 1 h.</summary>
    public ScheduledWork BackOff(Instant now, int failures) =>
        Delay(now, TimeSpan.FromSeconds(Math.Min(1L << Math.Min(failures, 30), 3600)));

    /// <summary>Makes the work due after a pause. It keeps the time when it was first due.</summary>
    protected ScheduledWork Delay(Instant now, TimeSpan pause) =>
        this with
        {
            Due = now.Plus(pause).Microseconds,
            WaitingSince = WaitingSince ?? Due,
        };
}

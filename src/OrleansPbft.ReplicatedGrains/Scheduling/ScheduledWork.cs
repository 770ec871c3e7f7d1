using System.Text.Json.Serialization;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A grain call that is stored to run later, as a transaction of its own.</summary>
/// <param name="Grain">The name of the grain's interface.</param>
/// <param name="Name">The name of the reminder, or of the method.</param>
/// <param name="Due">When it is due, in microseconds of agreed time.</param>
[JsonDerivedType(typeof(Reminder), "reminder")]
[JsonDerivedType(typeof(OneWayCall), "call")]
[JsonDerivedType(typeof(StreamItem), "item")]
[JsonDerivedType(typeof(OutboxCallback), "callback")]
[JsonDerivedType(typeof(IndexFill), IndexFill.Kind)]
[JsonDerivedType(typeof(IndexDrop), IndexDrop.Kind)]
[JsonDerivedType(typeof(MigrationScan), MigrationScan.Kind)]
[JsonDerivedType(typeof(OwnerFill), OwnerFill.Kind)]
internal abstract record ScheduledWork(string Grain, string Key, string Name, long Due)
{
    public GrainPath Path => new(Grain, Key);

    /// <summary>The method that runs. The name of a reminder or a stream is data, and selects no method.</summary>
    public virtual string Method => Name;

    /// <summary>What a poll has done by taking the work out of its queue, beside running it.</summary>
    public virtual OperationEffects Effects => OperationEffects.None;

    /// <summary>Names the FIFO channel in which the work keeps its order; null if it needs none.</summary>
    public virtual string? Channel => null;

    /// <summary>Distinguishes and orders the items that are due at the same time.</summary>
    public abstract string SortKey { get; }

    /// <inheritdoc cref="GrainTransaction.Origin"/>
    public string? Origin { get; init; }

    /// <summary>How often in a row the replicas did not agree on this work.</summary>
    public int Postponements { get; init; }

    /// <summary>When the work was first due, if it has been retried or postponed since; otherwise null.</summary>
    public long? WaitingSince { get; init; }

    /// <summary>Null unless the work is held.</summary>
    public Hold? Hold { get; init; }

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

    /// <summary>Makes the changes that last whether or not the work succeeds, after it has left its queue.</summary>
    /// <returns>The work in the form in which it may be scheduled again.</returns>
    public virtual ScheduledWork OnDequeued(ServiceState state) => this;

    /// <summary>Runs the work, before ordering. If it throws, it has changed nothing.</summary>
    public abstract void Run(GrainTransaction transaction);

    /// <summary>Describes why the current classes cannot run the work; null if they can.</summary>
    public abstract string? FindLoss(StoredStateCheck check);

    /// <summary>False if no upgrade is to blame for a <see cref="FindLoss"/>, so that waiting would not help.</summary>
    public virtual bool WasReadable(GrainTransaction transaction) => true;

    /// <summary>The origin of the subscription for which the work was sent; null if its sender has chosen the receiver.</summary>
    public virtual string? FindSubscriber(ServiceState state) => null;

    /// <summary>Returns what to keep of work that has failed, and that <see cref="AfterFailure"/> does not follow up.</summary>
    public virtual FailedWork? Keep(string error) => null;

    /// <summary>Says why kept work must not run any more; null if it may be retried.</summary>
    public virtual string? FindObstacleToRetry(GrainTransaction transaction) => null;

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
    protected ScheduledWork BackOff(Instant now, int failures) =>
        Delay(now, TimeSpan.FromSeconds(Math.Min(1L << Math.Min(failures, 30), 3600)));

    /// <summary>Makes the work due after a pause. It keeps the time when it was first due.</summary>
    protected ScheduledWork Delay(Instant now, TimeSpan pause) =>
        this with
        {
            Due = now.Plus(pause).Microseconds,
            WaitingSince = WaitingSince ?? Due,
        };
}

/// <summary>A grain's reminder.</summary>
/// <param name="First">When the first tick was due, in microseconds of agreed time.</param>
/// <param name="Period">The microseconds between ticks; 0 for a single tick.</param>
/// <param name="Failures">How often the reminder has failed since it last succeeded.</param>
internal sealed record Reminder(
    string Grain,
    string Key,
    string Name,
    long Due,
    long First,
    long Period,
    int Failures = 0
) : ScheduledWork(Grain, Key, Name, Due)
{
    private const int MaxNameChars = 200;

    public static readonly TimeSpan MaxTime = TimeSpan.FromDays(3650);

    private static readonly TimeSpan MinPeriod = TimeSpan.FromSeconds(1);

    public override string Method => nameof(IRemindable.ReceiveReminder);

    public override string SortKey => WorkStore.IdOf(Path, Name);

    /// <summary>False for values that <see cref="Create"/> cannot have made.</summary>
    public bool IsValid =>
        Name.Length is > 0 and <= MaxNameChars
        && Failures >= 0
        && Postponements >= 0
        && Hold is null or { Cause.Length: <= GrainOperation.MaxTracedErrorChars, Attempts: >= 0 }
        && (Origin is null || WorkOrigin.Parse(Origin) is not null)
        && First >= 0
        && Due >= First
        && (WaitingSince is null || (WaitingSince >= First && WaitingSince <= Due))
        && Due < (DateTimeOffset.MaxValue - DateTimeOffset.UnixEpoch).TotalMicroseconds / 2
        && (Period == 0 || (Period >= MinPeriod.TotalMicroseconds && Period <= MaxTime.TotalMicroseconds));

    /// <exception cref="OperationRejectedException">An argument is out of range.</exception>
    public static Reminder Create(GrainPath grain, string name, Instant now, TimeSpan dueTime, TimeSpan period)
    {
        var isOnce = period == Timeout.InfiniteTimeSpan;
        if (name.Length is 0 or > MaxNameChars)
            throw new OperationRejectedException(
                $"A reminder must have a name of 1 to {MaxNameChars} characters, not {name.Length}."
            );
        if (dueTime < TimeSpan.Zero || dueTime > MaxTime)
            throw new OperationRejectedException($"A reminder must be due within ten years, not in {dueTime}.");
        if (!isOnce && (period < MinPeriod || period > MaxTime))
            throw new OperationRejectedException(
                $"A reminder must have a period from a second to ten years, or Timeout.InfiniteTimeSpan, not {period}."
            );
        var due = now.Plus(dueTime).Microseconds;
        return new(grain.Name, grain.Key, name, due, due, isOnce ? 0 : period.Ticks / TimeSpan.TicksPerMicrosecond);
    }

    /// <summary>The next tick; null if there is no period. Missed ticks are skipped.</summary>
    public Reminder? AfterSuccess(Instant now) =>
        Period == 0
            ? null
            : this with
            {
                Due = First + ((((now.Microseconds - First) / Period) + 1) * Period),
                Failures = 0,
                Postponements = 0,
                WaitingSince = null,
                Hold = null,
            };

    public override string Describe() => "reminder";

    public override ScheduledWork AfterFailure(Instant now, string error) =>
        (this with { Failures = Failures + 1 }).BackOff(now, Failures);

    public override void Run(GrainTransaction transaction)
    {
        if (transaction.IsStateFull && !transaction.Classes.Resolve(Path).Class.RemindsWhenFull)
            throw transaction.StateIsFull();
        transaction.RunCallback(sender: null, instance =>
            ((IRemindable)instance).ReceiveReminder(Name, StatusAt(transaction.Timestamp), CancellationToken.None)
        );
    }

    public override string? FindLoss(StoredStateCheck check) =>
        check.FindLoss(Path, static grain =>
            grain.Type.IsAssignableTo(typeof(IRemindable))
                ? null
                : $"its class no longer implements {nameof(IRemindable)}."
        );

    private TickStatus StatusAt(Instant now) =>
        new(
            new Instant(First).ToDateTimeOffset().UtcDateTime,
            Period == 0 ? Timeout.InfiniteTimeSpan : TimeSpan.FromMicroseconds(Period),
            now.ToDateTimeOffset().UtcDateTime
        );
}

/// <summary>Work that runs once.</summary>
/// <param name="Position">Orders the work items that are due at the same time.</param>
/// <param name="Sender">
/// The path of the grain that has caused the work; null for an <see cref="OutboxCallback"/>.
/// </param>
internal abstract record QueuedWork(
    string Grain,
    string Key,
    string Name,
    long Due,
    EventPosition Position,
    string? Sender
) : ScheduledWork(Grain, Key, Name, Due)
{
    public override string SortKey => Position.ToSortable();
}

/// <summary>A call of a <c>[OneWay]</c> method that a grain has made.</summary>
/// <param name="Caller">
/// The client whose call made the sending grain send this call; null if there was none. The one-way call runs with that
/// client's rights. Other scheduled work gets no client's rights, because only here does the sender choose both the
/// receiver and the method that will use the rights.
/// </param>
internal sealed record OneWayCall(
    string Grain,
    string Key,
    string Name,
    long Due,
    EventPosition Position,
    string Sender,
    StoredCaller? Caller,
    Payload[] Args
) : QueuedWork(Grain, Key, Name, Due, Position, Sender)
{
    public override string Channel => ChannelOf(Sender!);

    public static string ChannelOf(string sender) => $"grain {sender}";

    public override string Describe() => "one-way call";

    public override FailedWork Keep(string error) => new(this, error, Missed: 0, Discards: []);

    public override void Run(GrainTransaction transaction) => transaction.RunOneWay(this);

    public override string? FindLoss(StoredStateCheck check) => check.FindLoss(Path, grain =>
        {
            grain.Get(Name).Method.ReadArguments(Args, check.Reader);
        });
}

using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A grain call that is stored to run later, as a transaction of its own. Times are in agreed time: the replicated
/// clock, which follows the timestamps of the ordered batches.
/// </summary>
/// <param name="Grain">The name of the grain's interface.</param>
/// <param name="Name">The name of the reminder, or of the method.</param>
/// <param name="Due">When it is due, in microseconds of agreed time.</param>
[JsonDerivedType(typeof(Reminder), "reminder")]
[JsonDerivedType(typeof(OneWayCall), "call")]
[JsonDerivedType(typeof(StreamItem), "item")]
[JsonDerivedType(typeof(OutboxCallback), "callback")]
internal abstract record ScheduledWork(string Grain, string Key, string Name, long Due)
{
    [JsonIgnore]
    public GrainPath Path => new(Grain, Key);

    /// <summary>How often in a row the replicas did not agree on the outcome of this work.</summary>
    public int Postponements { get; init; }

    /// <summary>Returns the work to schedule after the replicas did not agree on its outcome.</summary>
    /// <remarks>
    /// The work is never dropped, because it may be innocent: a faulty replica and a correct one that could not finish
    /// the work are enough to fail it.
    /// </remarks>
    public ScheduledWork Postponed(Instant now) =>
        this with
        {
            Due = RetryAt(now, Postponements),
            Postponements = Postponements + 1,
        };

    /// <summary>Names the kind of work, for error messages.</summary>
    public abstract string Describe();

    /// <summary>Returns the work to schedule after this work has failed, such as a retry; null to give up.</summary>
    public virtual ScheduledWork? AfterFailure(Instant now, string error) => null;

    /// <summary>When to try again, with exponential backoff from 1 s to 1 h.</summary>
    protected static long RetryAt(Instant now, int failures) =>
        now.Plus(TimeSpan.FromSeconds(Math.Min(1L << Math.Min(failures, 30), 3600))).Microseconds;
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

    /// <summary>False for values that <see cref="Create"/> cannot have made.</summary>
    [JsonIgnore]
    public bool IsValid =>
        Name.Length is > 0 and <= MaxNameChars
        && Failures >= 0
        && Postponements >= 0
        && First >= 0
        && Due >= First
        && Due < (DateTimeOffset.MaxValue - DateTimeOffset.UnixEpoch).TotalMicroseconds / 2
        && (Period == 0 || (Period >= MinPeriod.TotalMicroseconds && Period <= MaxTime.TotalMicroseconds));

    /// <exception cref="OperationRejectedException">An argument is out of range.</exception>
    public static Reminder Create(GrainPath grain, string name, Instant now, TimeSpan dueTime, TimeSpan period)
    {
        var isOnce = period == Timeout.InfiniteTimeSpan;
        if (name.Length is 0 or > MaxNameChars)
            throw new OperationRejectedException(
                $"A reminder has a name of 1 to {MaxNameChars} characters, not {name.Length}."
            );
        if (dueTime < TimeSpan.Zero || dueTime > MaxTime)
            throw new OperationRejectedException($"A reminder is due within ten years, not in {dueTime}.");
        if (!isOnce && (period < MinPeriod || period > MaxTime))
            throw new OperationRejectedException(
                $"A reminder has a period from a second to ten years, or Timeout.InfiniteTimeSpan, not {period}."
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
            };

    public override string Describe() => "reminder";

    public override ScheduledWork AfterFailure(Instant now, string error) =>
        this with
        {
            Due = RetryAt(now, Failures),
            Failures = Failures + 1,
        };

    public TickStatus StatusAt(Instant now) =>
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
) : ScheduledWork(Grain, Key, Name, Due);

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
    JsonElement[] Args
) : QueuedWork(Grain, Key, Name, Due, Position, Sender)
{
    public override string Describe() => "one-way call";
}

/// <summary>An item of a stream, on its way to one subscriber.</summary>
/// <param name="Name">The <see cref="StreamPath"/>.</param>
/// <param name="Published">The item's position in its stream.</param>
/// <param name="Type">The name of the stream's type argument.</param>
/// <param name="Error">
/// Null for the first delivery. If that delivery fails, the item is scheduled again with the error, for the
/// subscriber's error handler.
/// </param>
internal sealed record StreamItem(
    string Grain,
    string Key,
    string Name,
    long Due,
    EventPosition Position,
    string Sender,
    EventPosition Published,
    string Type,
    JsonElement Item,
    string? Error = null
) : QueuedWork(Grain, Key, Name, Due, Position, Sender)
{
    /// <summary>
    /// If not null, this delivery also stands for the deliveries to the later explicit subscribers that the stream had
    /// at this revision of the state. Each is scheduled when its predecessor leaves the queue, at the next position. So
    /// the publisher writes the item once, however many grains subscribe.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public long? SubscribersAsOf { get; init; }

    public override string Describe() => "delivery of a stream";

    public override ScheduledWork? AfterFailure(Instant now, string error) =>
        Error is null ? this with { Error = error } : null;
}

/// <summary>
/// The outcome of a grain's request to an external system (<see cref="GrainOutbox"/>), on its way back to the grain.
/// The callback is retried until it succeeds.
/// </summary>
/// <param name="Name">The name of the grain's method.</param>
/// <param name="Answers">
/// The equal answers that decided the request; empty if it expired or the answering organisations disagreed.
/// </param>
internal sealed record OutboxCallback(
    string Grain,
    string Key,
    string Name,
    long Due,
    EventPosition Position,
    Guid Id,
    OutboxStatus Status,
    MemberAnswer[] Answers,
    int Failures = 0
) : QueuedWork(Grain, Key, Name, Due, Position, null)
{
    public override string Describe() => "callback of the outbox";

    public override ScheduledWork AfterFailure(Instant now, string error) =>
        this with
        {
            Due = RetryAt(now, Failures),
            Failures = Failures + 1,
        };
}

/// <summary>What earlier polls for scheduled work mean for the next poll.</summary>
/// <param name="Limit">
/// How many work items the poll may run. The limit falls to 1 when a poll fails as a whole, in order to find the item
/// to blame. It doubles with each poll that succeeds.
/// </param>
/// <param name="HasRetried">True if the last poll was for postponed work, so that other work has the next turn.</param>
/// <param name="Failures">How many items in a row were postponed at their first attempt, up to <see cref="MaxLimit"/>.</param>
internal sealed record PollState(int Limit, bool HasRetried, int Failures = 0)
{
    public const int MaxLimit = 100;

    public static PollState Normal { get; } = new(MaxLimit, HasRetried: false);
}

/// <summary>Stores all <see cref="ScheduledWork"/> of the grains in the replicated state.</summary>
/// <remarks>
/// Work on which the replicas did not agree is postponed into a second queue. That queue gets at most every other poll
/// while regular work is due, so no amount of postponed work holds up the rest.
/// </remarks>
internal sealed class Reminders(ServiceState state)
{
    public const string ByTime = "~due/";

    public const string PollKey = "~poll";

    private const string PostponedByTime = ByTime + "postponed/";
    private const string AfterDigits = ":";

    public PollState Poll
    {
        get => state.Get<PollState>(PollKey) ?? PollState.Normal;
        set
        {
            if (value == PollState.Normal)
                state.Delete(PollKey);
            else
                state.Put(PollKey, value);
        }
    }

    /// <summary>When the first work is due, in microseconds; null if there is none.</summary>
    public long? FirstDue => new[] { FirstDueIn(ByTime), FirstDueIn(PostponedByTime) }.Min();

    /// <summary>The regular work and then the postponed work, each sorted by due time.</summary>
    public IEnumerable<ScheduledWork> All => state.Range<ScheduledWork>(ByTime).Select(static entry => entry.Value);

    /// <summary>Returns the first regular work if it is due; otherwise null.</summary>
    public ScheduledWork? FindDue(Instant now) => FirstDueIn(ByTime) <= now.Microseconds ? All.First() : null;

    /// <summary>
    /// Returns the work that a poll at this time must run alone, and that is to blame if the poll fails. Null if the
    /// poll may run several items.
    /// </summary>
    /// <param name="hasOtherWork">True if the poll has something to do that is in neither queue.</param>
    public ScheduledWork? FindSuspect(Instant now, bool hasOtherWork)
    {
        var poll = Poll;
        var isRegularTurn = poll.HasRetried && (hasOtherWork || FirstDueIn(ByTime) <= now.Microseconds);
        if (!isRegularTurn && FirstDueIn(PostponedByTime) <= now.Microseconds)
            return state.Range<ScheduledWork>(PostponedByTime).First().Value;
        return poll.Limit == 1 ? FindDue(now) : null;
    }

    /// <summary>Stores a reminder, replacing the grain's reminder of the same name.</summary>
    public void Set(Reminder reminder)
    {
        var id = IdOf(reminder.Path, reminder.Name);
        Cancel(reminder.Path, reminder.Name);
        state.Put(id, reminder.Due);
        state.Put<ScheduledWork>(DueKey(reminder, id), reminder);
    }

    public void Add(ScheduledWork work)
    {
        if (work is QueuedWork queued)
            state.Put(DueKey(work, queued.Position.ToSortable()), work);
        else
            Set((Reminder)work);
    }

    public void Remove(ScheduledWork work)
    {
        if (work is QueuedWork queued)
            state.Delete(DueKey(work, queued.Position.ToSortable()));
        else
            Cancel(work.Path, work.Name);
    }

    public void Cancel(GrainPath grain, string name)
    {
        var id = IdOf(grain, name);
        if (!state.Contains(id))
            return;
        var due = state.Get<long>(id);
        if (!state.Delete(DueKey(ByTime, due, id)))
            state.Delete(DueKey(PostponedByTime, due, id));
        state.Delete(id);
    }

    public bool Has(GrainPath grain, string name) => state.Contains(IdOf(grain, name));

    /// <summary>The names of a grain's reminders. The current call's work budget is charged for each.</summary>
    public IEnumerable<string> NamesOf(GrainPath grain)
    {
        foreach (var name in state.Keys(IdOf(grain, "")))
        {
            GrainMeter.Charge(GrainTransaction.StepsPerEntry);
            yield return name;
        }
    }

    private static string IdOf(GrainPath grain, string name) => $"~reminder/{grain.Prefix}{name}";

    private static string DueKey(ScheduledWork work, string id) =>
        DueKey(work.Postponements > 0 ? PostponedByTime : ByTime, work.Due, id);

    private static string DueKey(string queue, long due, string id) =>
        string.Create(CultureInfo.InvariantCulture, $"{queue}{due:D20}/{id}");

    /// <remarks>Only the key is parsed, because the arguments of a one-way call can be large.</remarks>
    private long? FirstDueIn(string queue) =>
        state.Keys(queue, to: AfterDigits).FirstOrDefault() is { } key
            ? long.Parse(key.AsSpan(0, key.IndexOf('/')), CultureInfo.InvariantCulture)
            : null;
}

using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>A transaction that runs at an agreed time, whether or not a client calls.</summary>
/// <param name="Grain">The name of the grain's interface.</param>
/// <param name="Name">The name of the reminder, or of the method.</param>
/// <param name="Due">When it is due, in microseconds of agreed time.</param>
[JsonDerivedType(typeof(Reminder), "reminder")]
[JsonDerivedType(typeof(OneWayCall), "call")]
internal abstract record ScheduledWork(string Grain, string Key, string Name, long Due)
{
    [JsonIgnore]
    public GrainPath Path => new(Grain, Key);
}

/// <param name="First">When it was first due, in microseconds of agreed time.</param>
/// <param name="Period">After how many microseconds it is due again; 0 if it is not.</param>
/// <param name="Failures">How often it has failed since it last succeeded.</param>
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

    private static readonly TimeSpan MaxTime = TimeSpan.FromDays(3650);
    private static readonly TimeSpan MinPeriod = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromHours(1);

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
            };

    /// <summary>The retry after a failure, with exponential backoff from 1 s to 1 h.</summary>
    public Reminder AfterFailure(Instant now)
    {
        var backoff = TimeSpan.FromSeconds(Math.Min(1L << Math.Min(Failures, 30), (long)MaxBackoff.TotalSeconds));
        return this with { Due = now.Plus(backoff).Microseconds, Failures = Failures + 1 };
    }

    public TickStatus StatusAt(Instant now) =>
        new(
            new Instant(First).ToDateTimeOffset().UtcDateTime,
            Period == 0 ? Timeout.InfiniteTimeSpan : TimeSpan.FromMicroseconds(Period),
            now.ToDateTimeOffset().UtcDateTime
        );
}

/// <summary>A call of a <c>[OneWay]</c> method that a grain has made.</summary>
/// <param name="Position">Its sortable position. Calls that are due at the same time run in this order.</param>
/// <param name="Sender">The path of the grain that made it.</param>
/// <param name="Caller">The client of that grain's transaction; null if it had none.</param>
internal sealed record OneWayCall(
    string Grain,
    string Key,
    string Name,
    long Due,
    string Position,
    JsonElement[] Args,
    string Sender,
    string? Caller
) : ScheduledWork(Grain, Key, Name, Due);

/// <summary>The reminders and one-way calls of all grains, which are part of the replicated state.</summary>
internal sealed class Reminders(ServiceState state)
{
    private const string ByTime = "~due/";

    public ScheduledWork? First => All.FirstOrDefault();

    /// <summary>Everything, in the order in which it is due.</summary>
    public IEnumerable<ScheduledWork> All => state.Range<ScheduledWork>(ByTime).Select(static one => one.Value);

    /// <summary>Sets a reminder, in place of one with the same name.</summary>
    public void Set(Reminder reminder)
    {
        var id = IdOf(reminder.Path, reminder.Name);
        Cancel(reminder.Path, reminder.Name);
        state.Put(id, reminder.Due);
        state.Put<ScheduledWork>(DueKey(reminder.Due, id), reminder);
    }

    public void Add(OneWayCall call) => state.Put<ScheduledWork>(DueKey(call.Due, call.Position), call);

    public void Remove(ScheduledWork work)
    {
        if (work is OneWayCall call)
            state.Delete(DueKey(call.Due, call.Position));
        else
            Cancel(work.Path, work.Name);
    }

    public void Cancel(GrainPath grain, string name)
    {
        var id = IdOf(grain, name);
        if (!state.Contains(id))
            return;
        state.Delete(DueKey(state.Get<long>(id), id));
        state.Delete(id);
    }

    public bool Has(GrainPath grain, string name) => state.Contains(IdOf(grain, name));

    /// <summary>The names of a grain's reminders. The current call is charged for each.</summary>
    public IEnumerable<string> NamesOf(GrainPath grain)
    {
        foreach (var name in state.Keys(IdOf(grain, "")))
        {
            GrainMeter.Charge(GrainTransaction.StepsPerEntry);
            yield return name;
        }
    }

    private static string IdOf(GrainPath grain, string name) => $"~reminder/{grain.Prefix}{name}";

    private static string DueKey(long due, string id) =>
        string.Create(CultureInfo.InvariantCulture, $"{ByTime}{due:D20}/{id}");
}

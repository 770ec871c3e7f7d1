using GrainValues = System.Collections.Generic.Dictionary<int, long[]>;

namespace OrleansPbft.Values.Tests.Upgrades;

/// <summary>A call that a history must show: it has written a value that no other call writes.</summary>
/// <param name="Days">The retention at the time of the call.</param>
internal sealed record RecordedCall(string Key, DateTimeOffset Time, Member Member, long Value, int Days)
{
    /// <summary>True if a later upgrade has removed any member. The history then shows only the names that the class has.</summary>
    public bool PrecedesRemoval { get; init; }

    /// <summary>Entries expire at the first full hour after their days.</summary>
    public bool HasExpired(int days, DateTimeOffset now) =>
        days > 0 && now >= new DateTimeOffset(Time.Date, Time.Offset).AddHours(Time.Hour + 1).AddDays(days);
}

/// <summary>
/// What the grains must answer. The model knows nothing of what is stored: a grain gets all its values when it begins to
/// exist, and an upgrade converts all grains at once.
/// </summary>
internal sealed class UpgradeModel(AppVersion version)
{
    public AppVersion Version => version;

    /// <summary>The grains that exist, with their values as in <see cref="IGeneratedGrain.Read"/>.</summary>
    public SortedDictionary<string, GrainValues> Grains { get; } = new(StringComparer.Ordinal);

    public List<RecordedCall> History { get; private init; } = [];

    /// <summary>The times of the visits to existing grains. No history may attribute a change to such a call.</summary>
    public HashSet<DateTimeOffset> IdleCalls { get; private init; } = [];

    /// <summary>The grains for which a migration is broken. They have the values that its correction will give.</summary>
    public HashSet<string> Blocked { get; } = [];

    public GrainValues Read(string key) => Grains.GetValueOrDefault(key) ?? CreateGrain();

    public void Write(string key, Member member, long value)
    {
        var grain = Grains[key] = Read(key);
        if (!member.Store.IsCollection)
        {
            grain[member.Id] = [value];
            return;
        }

        foreach (var other in version.Members)
        {
            if (other.Store == member.Store)
                grain[other.Id] = [.. grain[other.Id], other == member ? value : other.Default];
            else if ((member.Store.Kind, other.Store.Kind) == (StoreKind.Journal, StoreKind.JournalState))
                grain[other.Id] = [grain[other.Id][0] + 1];
        }
    }

    public void Record(string key, DateTimeOffset time, Member member, long value)
    {
        if (version.HistoryDays is { } days)
            History.Add(new(key, time, member, value, days));
    }

    public void Visit(string key, DateTimeOffset time)
    {
        if (Grains.ContainsKey(key))
            IdleCalls.Add(time);
        else if (version.HasFieldsOrActivation)
            Grains[key] = CreateGrain();
    }

    /// <returns>How many entries have expired.</returns>
    public int Expire(DateTimeOffset now) => History.RemoveAll(call => call.HasExpired(version.HistoryDays ?? 0, now));

    /// <summary>Lists the grains in the order of an index.</summary>
    public IEnumerable<(long Value, string Key)> List(GrainIndex index) =>
        Grains
            .Select(grain => (Value: index.Factor * grain.Value[index.Member][0], grain.Key))
            .OrderBy(static entry => entry.Value);

    /// <summary>Makes the model of the next version, and leaves this one as it is.</summary>
    public UpgradeModel UpgradeTo(AppVersion next)
    {
        var removes = next
            .Retired.ExceptBy(version.Retired.Select(static member => member.Id), static member => member.Id)
            .Any();
        var upgraded = new UpgradeModel(next)
        {
            History = History.ConvertAll(call => removes ? call with { PrecedesRemoval = true } : call),
            IdleCalls = [.. IdleCalls],
        };
        foreach (var (key, grain) in Grains)
        {
            upgraded.Grains[key] = Convert(grain, next);
            if (next.Migrations.Exists(migration => Fails(migration, key, grain)))
                upgraded.Blocked.Add(key);
        }

        return upgraded;
    }

    private GrainValues CreateGrain()
    {
        var grain = version.Members.ToDictionary(static member => member.Id, member => DefaultsOf(member, entries: 0));
        if (version.Activation is var (member, value))
            grain[member] = [value];
        return grain;
    }

    private GrainValues Convert(GrainValues old, AppVersion next)
    {
        GrainValues grain = new(old);
        foreach (var migration in next.Migrations.Skip(version.Migrations.Count))
        {
            foreach (var (from, to) in migration.Moves)
                grain[to] = Array.ConvertAll(grain[from.Id], value => (2 * value) + migration.Number);
        }

        foreach (var added in next.Members.Where(member => !grain.ContainsKey(member.Id)))
        {
            var sibling = version.MembersOf(added.Store).Concat(next.MembersOf(added.Store)).First();
            grain[added.Id] = DefaultsOf(added, entries: grain.GetValueOrDefault(sibling.Id)?.Length ?? 0);
        }

        // A member that is gone without being retired keeps what calls have written, so that the loss shows.
        foreach (var gone in version.Members.Where(member => next.Find(member.Id) is null))
        {
            if (
                next.Retired.Exists(retired => retired.Id == gone.Id)
                || old[gone.Id].All(value => value == gone.Default)
            )
                grain.Remove(gone.Id);
        }

        return grain;
    }

    private static bool Fails(Migration migration, string key, GrainValues old) =>
        migration.IsBroken && (migration.IsPaged ? old[migration.Moves[0].From.Id].Length >= 2 : key == "a");

    private static long[] DefaultsOf(Member member, int entries) =>
        [.. Enumerable.Repeat(member.Default, member.Store.IsCollection ? entries : 1)];
}

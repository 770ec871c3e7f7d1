namespace OrleansPbft.GrainStore;

/// <summary>A <em>lane</em> is the unit of fairness for scheduled work: the items that one client has caused for one method.</summary>
/// <param name="Name">Identifies the client, the grain class and the method.</param>
/// <param name="IsPostponed">True for the separate lane of the items on which the replicas did not agree.</param>
internal readonly record struct Lane(string Name, bool IsPostponed)
{
    public static Lane Of(ScheduledWork work) =>
        new(
            $"{WorkOrigin.Parse(work.Origin)?.Client}/{work.Grain}/{Uri.EscapeDataString(work.Method)}",
            work.Postponements > 0
        );

    public override string ToString() => $"{Name}/{(IsPostponed ? "postponed" : "regular")}";
}

/// <summary>The first item of a <see cref="Lane"/>.</summary>
/// <param name="Due">When the item is due, in microseconds of agreed time.</param>
/// <param name="Key">The key under which the item is stored.</param>
internal sealed record LaneHead(long Due, string Key);

/// <summary>
/// A fair queue of scheduled work in the replicated state. Lanes with due work take turns (round-robin). The queue
/// holds only the items' keys, and no operation's cost grows with a lane's length.
/// </summary>
/// <remarks>
/// An item on which the replicas differ ends its scheduler poll, so <em>suspect</em> lanes are queued separately. A
/// lane is suspect if it holds postponed items, or is on probation after such a failure.
/// </remarks>
internal sealed class FairQueue(ServiceState state)
{
    public const string Prefix = "~lane/";

    /// <summary>The replicas must agree on this many items in a row before a lane is no longer suspect.</summary>
    public const int ProbationItems = 16;

    /// <summary>The length of a turn. Shorter turns would spend more time on moving lanes.</summary>
    public const int ItemsPerTurn = 10;

    private const string Items = Prefix + "item/"; // lane and id -> the item's key, or its prefix if the id follows that
    private const string Places = Prefix + "place/"; // lane -> LanePlace
    private const string Probations = Prefix + "probation/"; // lane -> Probation
    private const string RegularTurns = Prefix + "regular/"; // time and ticket -> lane
    private const string SuspectTurns = Prefix + "suspect/"; // likewise

    /// <summary>The item that runs next among the lanes that are not suspect. It may not be due yet.</summary>
    public LaneHead? NextRegular => FindNext(RegularTurns);

    /// <summary>The item that runs next among the suspect lanes. It may not be due yet.</summary>
    public LaneHead? NextSuspect => FindNext(SuspectTurns);

    /// <summary>Returns an item's id, which sorts by the due time and then by the unique name.</summary>
    public static string IdOf(long due, string name) =>
        string.Create(CultureInfo.InvariantCulture, $"{due:D20}/{name}");

    public static long DueOf(string id) => long.Parse(id.AsSpan(0, id.IndexOf('/')), CultureInfo.InvariantCulture);

    public bool IsSuspect(Lane lane) => lane.IsPostponed || state.Contains(Probations + lane);

    /// <summary>Returns the probation of a regular lane; null if there is none.</summary>
    public Probation? ProbationOf(Lane lane) => state.Get(Probation.Format, Probations + lane);

    /// <summary>Adds an item. A new lane goes behind the lanes that are due now.</summary>
    /// <param name="key">The key under which the item is stored. Unless the id ends it, no slash does.</param>
    public void Add(Lane lane, string key, string id, Instant now)
    {
        state.Put($"{Items}{lane}/{id}", key.EndsWith(id, StringComparison.Ordinal) ? key[..^id.Length] : key);
        var due = DueOf(id);
        if (state.Get(LanePlace.Format, Places + lane) is not { } place)
            Move(lane, from: null, new LanePlace(now.Microseconds, state.Revision, IsSuspect(lane)).For(due));
        else if (due < place.Time)
            Move(lane, place, place.For(due));
    }

    public void Remove(Lane lane, string id)
    {
        state.DeleteExisting($"{Items}{lane}/{id}", "an item leaves its lane once");
        Update(lane);
    }

    /// <summary>Moves a lane behind the other lanes that are due.</summary>
    public void EndTurn(Lane lane, Instant now)
    {
        if (state.Get(LanePlace.Format, Places + lane) is { } place)
            Move(lane, place, new LanePlace(now.Microseconds, state.Revision, place.IsSuspect).For(place.Time));
    }

    /// <summary>Counts an item that has its turn towards the end of a probation. Remove the item afterwards.</summary>
    public void CountTowardsProbation(Lane lane)
    {
        var probation = ProbationOf(lane);
        if (probation is { ItemsLeft: > 1 })
            state.Put(Probations + lane, new Probation(probation.ItemsLeft - 1, Failures: 0));
        else if (probation is not null)
            state.Delete(Probations + lane);
    }

    /// <summary>Makes a regular lane suspect.</summary>
    public void SetProbation(Lane lane, Probation probation)
    {
        Invariant.Require(!lane.IsPostponed, "only a regular lane is on probation");
        state.Put(Probations + lane, probation);
        Update(lane);
    }

    private static string TurnOf(LanePlace place) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{(place.IsSuspect ? SuspectTurns : RegularTurns)}{place.Time:D20}/{place.Ticket:D20}"
        );

    /// <summary>Fits a lane's place to its first item and its probation.</summary>
    private void Update(Lane lane)
    {
        if (state.Get(LanePlace.Format, Places + lane) is not { } place)
            return;
        if (FindHead($"{lane}") is { } head)
        {
            Move(lane, place, place.For(head.Due) with { IsSuspect = IsSuspect(lane) });
            return;
        }

        state.DeleteExisting(TurnOf(place), "a lane with a place has a turn");
        state.Delete(Places + lane);

        // A probation outlasts its empty lane, because differing items may arrive one by one. The probation ends with
        // the last postponed item, so that no row remains forever.
        var regular = lane with { IsPostponed = false };
        if (!state.Contains(Places + (lane with { IsPostponed = true })) && state.Delete(Probations + regular))
            Update(regular);
    }

    private void Move(Lane lane, LanePlace? from, LanePlace to)
    {
        if (from == to)
            return;
        if (from is not null)
            state.DeleteExisting(TurnOf(from), "a lane with a place has a turn");
        state.Put(TurnOf(to), $"{lane}");
        state.Put(Places + lane, to);
    }

    private LaneHead? FindNext(string turns)
    {
        if (state.Range(Formats.Text, turns).FirstOrDefault().Value is not { } lane)
            return null;
        var head = FindHead(lane);
        Invariant.Require(head is not null, "a lane with a turn has an item");
        return head;
    }

    private LaneHead? FindHead(string lane)
    {
        var items = $"{Items}{lane}/";
        if (state.Range(Formats.Text, items).FirstOrDefault() is not ({ } key, var stored))
            return null;
        var id = key[items.Length..];
        return new(DueOf(id), stored.EndsWith('/') ? stored + id : stored);
    }
}

/// <summary>A lane's position in its round-robin queue. Times are in microseconds of agreed time.</summary>
/// <param name="Since">When the lane last went to the back.</param>
/// <param name="Ticket">The state's revision at that moment. It orders lanes with the same time.</param>
/// <param name="Time">When the lane begins to wait for its turn.</param>
internal sealed record LanePlace(long Since, long Ticket, bool IsSuspect, long Time = 0) : IStoredRecord<LanePlace>
{
    public static LanePlace Map(ref RecordCodec c, LanePlace? r) =>
        new(
            c.Of("since"u8, r?.Since),
            c.Of("ticket"u8, r?.Ticket),
            c.Of("isSuspect"u8, r?.IsSuspect),
            c.Of("time"u8, r?.Time, Presence.Optional)
        );

    /// <summary>Returns the place for a first item that is due at this time.</summary>
    public LanePlace For(long due) => this with { Time = Math.Max(Since, due) };
}

/// <summary>Keeps a lane suspect after an item without an agreed outcome.</summary>
/// <param name="ItemsLeft">On how many more items the replicas must agree.</param>
/// <param name="Failures">How many items in a row were postponed.</param>
internal sealed record Probation(int ItemsLeft, int Failures) : IStoredRecord<Probation>
{
    public static Probation Map(ref RecordCodec c, Probation? r) =>
        new(c.Of("itemsLeft"u8, r?.ItemsLeft), c.Of("failures"u8, r?.Failures));
}

namespace OrleansPbft.GrainStore;

/// <summary>Stores all <see cref="ScheduledWork"/> of the grains in the replicated state.</summary>
/// <remarks>
/// Work that must stay in order waits in a FIFO channel. Each sending grain has a channel for its one-way calls, and
/// each stream has a channel for its items. The first item of each channel, and all other work, is listed in
/// <see cref="FairQueue"/>, which decides what runs next.
/// </remarks>
internal sealed class WorkStore(ServiceState state)
{
    public const string ByTime = ReportedRows.Scheduled;

    private const string PollKey = "~poll";
    private const string ByName = "~reminder/";

    /// <summary>
    /// The prefix of an index of the listed work, by the time when it was first due. The work that is not listed waits
    /// in a channel, behind older work.
    /// </summary>
    private const string ByAge = "~age/";

    private const string Channels = ByTime + "channel/";

    /// <summary>The channels of <see cref="HeldWork"/>, under their receivers. Their rows are sorted by place.</summary>
    private const string HeldChannels = ByTime + "held/";

    /// <summary>The size limit of new work. Postponing or holding it enlarges a record, and must not fail.</summary>
    private const int MaxNewBytes = ServiceState.MaxBytes - (8 << 10);

    public static RowKind[] Rows =>
        [
            new(ByTime, OnImport.Convert, Recovery: OnRecovery.Report),
            new(ByName, OnImport.Rebuild) { IsByType = true },
            new(ByAge, OnImport.Rebuild),
            new(PollKey, OnImport.Rebuild),
            new(FairQueue.Prefix, OnImport.Rebuild),
            .. HeldWork.Rows,
            .. FailedWorkStore.Rows,
        ];

    public FairQueue Lanes { get; } = new(state);

    /// <summary>True if the last poll began with a suspect lane, so that the next poll begins with other work.</summary>
    public bool WasLastPollSuspect
    {
        get => state.Contains(PollKey);
        set
        {
            if (value)
                state.Put(Formats.Boolean, PollKey, value);
            else
                state.Delete(PollKey);
        }
    }

    /// <summary>When the work that runs next is due, in microseconds; null if there is none.</summary>
    public long? FirstDue => new[] { Lanes.NextRegular?.Due, Lanes.NextSuspect?.Due }.Min();

    /// <summary>The work that was due first, whether or not it has been tried since; null if there is none.</summary>
    public WaitingWork? Oldest =>
        state.Range(Formats.Text, ByAge).FirstOrDefault() is ({ } key, var name)
            ? new(name, FairQueue.DueOf(key[ByAge.Length..]))
            : null;

    public IEnumerable<ScheduledWork> All =>
        state.Range(ScheduledWork.Format, ByTime).Select(static entry => entry.Value);

    /// <summary>Returns the next work of the lanes that are not suspect if it is due; otherwise null.</summary>
    public ScheduledWork? FindDue(Instant now) => LoadIfDue(Lanes.NextRegular, now);

    public bool HasReminders(string type) => state.Keys($"{ByName}{type}/").Any();

    /// <summary>Returns the first item in the channel of some work; null if there is none.</summary>
    public ScheduledWork? FindFirstInChannelOf(ScheduledWork work) => FindFirst(PrefixOf(work));

    /// <summary>Returns the next work of the suspect lanes if it is due; otherwise null.</summary>
    public ScheduledWork? FindSuspect(Instant now) => LoadIfDue(Lanes.NextSuspect, now);

    /// <summary>Stores work. A reminder replaces its grain's reminder of the same name.</summary>
    /// <param name="now">The agreed time. It is needed only if the work is overdue, so that it jumps no queue.</param>
    /// <exception cref="OperationRejectedException">The work is too large. Nothing has changed.</exception>
    public void Add(ScheduledWork work, Instant now = default)
    {
        // Encoding can fail, and the grain may catch that and continue. So encode before the first write.
        var stored = state.Encode(ScheduledWork.Format, work);
        if (work is { Postponements: 0, Hold: null } && stored.Length > MaxNewBytes)
            throw new OperationRejectedException(
                $"The {work.Describe()} {work.Grain}.{work.Name} is {stored.Length} bytes long, and the limit is {MaxNewBytes}. Let the receiver fetch the data."
            );
        if (work is Reminder)
        {
            Cancel(work.Path, work.Name);
            state.Put(IdOf(work.Path, work.Name), work.Due);
        }

        var (prefix, id) = (PrefixOf(work), RowIdOf(work));
        var first = prefix == ByTime ? null : state.Keys(prefix).FirstOrDefault();
        Invariant.Require(id != first, "an item enters its channel once");
        if (first is null || string.CompareOrdinal(id, first) <= 0)
        {
            List(work, prefix, now);
            // The delivery of an error, or held work that has failed again, takes its old place at the front.
            if (first is not null && FindFirst(prefix) is { } displaced)
                Unlist(displaced);
        }

        state.PutBytes(prefix + id, stored);
    }

    /// <summary>Finds the held work of the same sender or stream, receiver and <see cref="GrainHold"/>; null if there is none.</summary>
    public (ScheduledWork First, ScheduledWork Last, int LastBytes)? FindHeldBefore(ScheduledWork work)
    {
        if (work.Channel is null || !state.Keys(HeldChannels + work.Path.Prefix).Any())
            return null;
        var prefix = HeldChannelOf(work);
        if (state.Keys(prefix, isDescending: true).FirstOrDefault() is not { } key)
            return null;
        var last = state.FindBytes(prefix + key)!.Value;
        return (FindFirst(prefix)!, state.Decode(ScheduledWork.Format, last), last.Length);
    }

    /// <summary>Stores held work at its place, behind the first work of its channel.</summary>
    public void Append(ScheduledWork held) => state.Put(PrefixOf(held) + RowIdOf(held), held);

    /// <summary>Makes listed work due now.</summary>
    public void Advance(ScheduledWork work, Instant now)
    {
        var (prefix, due) = (PrefixOf(work), work with { Due = now.Microseconds });
        Delete(prefix, work);
        Unlist(work);
        if (prefix == ByTime)
        {
            Add(due, now);
            return;
        }

        List(due, prefix, now);
        Append(due);
    }

    /// <summary>Removes work that has its turn, and lists the next item of its channel.</summary>
    public void Take(ScheduledWork work, Instant now)
    {
        Invariant.RequireAtMost(work.Due, now.Microseconds, "work runs only when it is due");
        TakeEarly(work, now);
    }

    /// <summary>Like <see cref="Take"/>, for listed work that need not be due.</summary>
    public void TakeEarly(ScheduledWork work, Instant now)
    {
        var prefix = PrefixOf(work);
        Delete(prefix, work);
        if (FindFirst(prefix) is { } next)
        {
            Invariant.Require(
                string.CompareOrdinal(RowIdOf(next), RowIdOf(work)) > 0,
                "the items of a channel run in order"
            );
            List(next, prefix, now);
        }

        Lanes.CountTowardsProbation(Lane.Of(work));
        Unlist(work);
    }

    /// <summary>Moves postponed work to a later time, because the replicas have again not agreed on it.</summary>
    public void PostponeAgain(ScheduledWork work, ScheduledWork later)
    {
        Delete(ByTime, work);
        Add(later);
        Unlist(work); // last, because a probation ends when no postponed work is listed
    }

    /// <summary>Removes a reminder or a callback before its turn.</summary>
    public void Cancel(ScheduledWork work)
    {
        Invariant.Require(PrefixOf(work) == ByTime, "work in a channel is never cancelled");
        Delete(ByTime, work);
        Unlist(work);
    }

    public void Cancel(GrainPath grain, string name)
    {
        var id = IdOf(grain, name);
        if (state.Contains(id))
            Cancel(LoadReminder(ByTime + FairQueue.IdOf(state.Get(Formats.Int64, id), id)));
    }

    /// <summary>Cancels a reminder of any grain of a type. Returns false if there is none.</summary>
    public bool TryCancelOneOf(string type)
    {
        if (state.Keys($"{ByName}{type}/").FirstOrDefault() is not { } key)
            return false;
        var grain = GrainPath.OfPrefix($"{type}/{key}");
        Cancel(grain, $"{type}/{key}"[grain.Prefix.Length..]);
        return true;
    }

    public bool Has(GrainPath grain, string name) => state.Contains(IdOf(grain, name));

    /// <summary>The names of a grain's reminders. The current call's work budget is charged for each.</summary>
    public IEnumerable<string> NamesOf(GrainPath grain)
    {
        foreach (var name in state.Keys(IdOf(grain, "")))
        {
            CallBudget.Current?.Charge(GrainPrices.StepsPerLookup);
            yield return name;
        }
    }

    /// <summary>
    /// Finds a grain's first reminders by name, the first one-way calls in its channel, and its held and failed work.
    /// Other work is stored only under its time or its stream, so finding it would take a scan.
    /// </summary>
    /// <param name="copy">Receives the rows that were read, so that it yields the same answer; null for none.</param>
    /// <returns>Null if there is no such work.</returns>
    public GrainWork? FindWorkOf(GrainPath grain, ServiceState? copy = null)
    {
        var hasMore = false;
        var reminders = ReadFirst(Formats.Int64, IdOf(grain, ""))
            .ConvertAll(entry =>
            {
                var key = ByTime + FairQueue.IdOf(entry.Value, entry.Key);
                var work = LoadReminder(key);
                copy?.Put(key, work);
                return WaitingReminder.Of((Reminder)work);
            });
        var calls = ReadFirst(ScheduledWork.Format, ChannelOf(OneWayCall.ChannelOf($"{grain}")))
            .ConvertAll(static entry => WaitingCall.Of(entry.Value));
        var held = ReadFirst(HeldHead.Format, HeldWork.Heads + grain.Prefix)
            .ConvertAll(static entry => HeldCall.Of(entry.Value));
        var end = ReadFirst(Formats.PositionText, FailedWorkStore.EndOf(grain)) is [var row]
            ? row.Value.ToSortable()
            : "";
        var failed = ReadFirst(FailedCall.Format, FailedWorkStore.CallsOf(grain), end)
            .ConvertAll(static entry => entry.Value);
        var gaps = ReadFirst(StreamGap.Format, FailedWorkStore.GapsOf(grain)).ConvertAll(static entry => entry.Value);
        var work = new GrainWork(reminders, calls, held, failed, gaps, hasMore);
        return work.IsEmpty && !hasMore ? null : work;

        List<(string Key, T Value)> ReadFirst<T>(RecordFormat<T> format, string prefix, string from = "")
        {
            List<(string, T)> entries = [];
            var size = 0;
            foreach (var (key, bytes) in state.RangeBytes(prefix, from))
            {
                copy?.PutBytes(key, bytes.Span);
                size += bytes.Length;
                if (entries.Count == GrainWork.MaxItems || size > GrainWork.MaxBytes)
                {
                    hasMore = true;
                    break;
                }

                entries.Add((key, state.Decode(format, bytes)));
            }

            return entries;
        }
    }

    public static string IdOf(GrainPath grain, string name) => $"{ByName}{grain.Prefix}{name}";

    private static string IdOf(ScheduledWork work) => FairQueue.IdOf(work.Due, work.SortKey);

    private static string AgeKeyOf(ScheduledWork work) =>
        ByAge + FairQueue.IdOf(work.WaitingSince ?? work.Due, IdOf(work));

    /// <summary>The prefix of the work's channel, or <see cref="ByTime"/> if the work has no channel.</summary>
    private static string PrefixOf(ScheduledWork work) =>
        work switch
        {
            { Channel: null } or { State: WorkState.Postponed } => ByTime,
            { State: WorkState.Queued } => ChannelOf(work.Channel),
            _ => HeldChannelOf(work),
        };

    /// <summary>What follows the prefix in the key of the work. Held work keeps its place, although it is due later.</summary>
    private static string RowIdOf(ScheduledWork work) =>
        work is { Channel: not null, Hold.Place: var place }
            ? place.ToString("D20", CultureInfo.InvariantCulture)
            : IdOf(work);

    private static string HeadKeyOf(ScheduledWork held) => HeldWork.Heads + held.Path.Prefix + held.SortKey;

    private static string HeldChannelOf(ScheduledWork work) =>
        ChannelOf(
            work.Hold is GrainHold hold ? $"{hold.Grain.Length} {hold.Grain} {work.Channel}" : work.Channel!,
            HeldChannels + work.Path.Prefix
        );

    /// <remarks>The name is hashed, because it can be long and is repeated in several rows.</remarks>
    private static string ChannelOf(string name, string channels = Channels) =>
        $"{channels}{Digest.Of(Encoding.UTF8.GetBytes(name)).ToHex().AsSpan(0, 32)}/";

    private ScheduledWork? FindFirst(string prefix) =>
        prefix == ByTime ? null : state.Range(ScheduledWork.Format, prefix).FirstOrDefault().Value;

    private ScheduledWork? LoadIfDue(LaneHead? head, Instant now) =>
        head?.Due <= now.Microseconds
            ? state.GetExisting(ScheduledWork.Format, head.Key, "the work in a lane is stored")
            : null;

    private ScheduledWork LoadReminder(string key) =>
        state.GetExisting(ScheduledWork.Format, key, "a reminder is stored under its due time");

    private void Delete(string prefix, ScheduledWork work)
    {
        state.DeleteExisting(prefix + RowIdOf(work), "work leaves its queue once");
        if (work is Reminder)
            state.DeleteExisting(IdOf(work.Path, work.Name), "a reminder is indexed by its name");
    }

    private void List(ScheduledWork work, string prefix, Instant now)
    {
        CallBudget.Current?.Charge(GrainPrices.StepsPerListing);
        var row = prefix + RowIdOf(work);
        Lanes.Add(Lane.Of(work), row, IdOf(work), now);
        state.Put(AgeKeyOf(work), $"{work.Grain}.{work.Method}");
        if (work.Hold is { } hold)
            state.Put(HeadKeyOf(work), new HeldHead(row, work.Method, hold.Cause, work.WaitingSince ?? work.Due));
        new RetriedWork(state).OnListed(work, row);
    }

    private void Unlist(ScheduledWork work)
    {
        CallBudget.Current?.Charge(GrainPrices.StepsPerListing);
        Lanes.Remove(Lane.Of(work), IdOf(work));
        state.DeleteExisting(AgeKeyOf(work), "the work in a lane is indexed by its age");
        if (work.Hold is not null)
            state.DeleteExisting(HeadKeyOf(work), "held work in a lane is indexed by its grain");
        new RetriedWork(state).OnUnlisted(work);
    }
}

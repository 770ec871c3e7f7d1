namespace OrleansPbft.GrainStore;

/// <summary>
/// <em>Failed work</em> is a one-way call or a stream item that has failed, and that no error handler has taken. It stays
/// stored until members retry or discard it. A <em>gap</em> stands for the items of one subscription that found no room.
/// </summary>
/// <param name="Work">A <see cref="QueuedWork"/>. For a gap, its first item without the data.</param>
/// <param name="Missed">The number of items in a gap; 0 for other failed work.</param>
/// <param name="Discards">The members that have voted to discard the work.</param>
internal sealed record FailedWork(ScheduledWork Work, string Error, long Missed, string[] Discards)
    : IStoredRecord<FailedWork>
{
    public static FailedWork Map(ref RecordCodec c, FailedWork? r) =>
        new(
            c.Of("work"u8, r?.Work),
            c.Of("error"u8, r?.Error),
            c.Of("missed"u8, r?.Missed),
            c.Of("discards"u8, r?.Discards)
        )
        {
            IsOfSubscriber = c.Of("isOfSubscriber"u8, r?.IsOfSubscriber, Presence.Optional),
        };

    /// <summary>True if the work is charged to the maker of its subscription, who may therefore discard it alone.</summary>
    public bool IsOfSubscriber { get; init; }

    public EventPosition Id => ((QueuedWork)Work).Position;

    /// <summary>The member that is charged for the work; null for none.</summary>
    public string? Member => WorkOrigin.Parse(Work.Origin)?.Member;

    public string Method => $"{Work.Grain}.{Work.Method}";

    public DateTimeOffset Since => new Instant(Work.WaitingSince ?? Work.Due).ToDateTimeOffset();
}

/// <summary>Failed work, as the readers of its receiver's state see it, and those of the sender of a one-way call.</summary>
internal sealed record FailedCall(EventPosition Id, string Method, DateTimeOffset Since) : IStoredRecord<FailedCall>
{
    public static FailedCall Map(ref RecordCodec c, FailedCall? r) =>
        new(
            c.Of("id"u8, r?.Id, Formats.PositionText),
            c.Of("method"u8, r?.Method),
            c.Of("since"u8, r?.Since, Formats.Time)
        );
}

/// <summary>A gap, as the readers of its subscriber's state see it.</summary>
internal sealed record StreamGap(EventPosition Id, long Missed, DateTimeOffset Since) : IStoredRecord<StreamGap>
{
    public static StreamGap Map(ref RecordCodec c, StreamGap? r) =>
        new(
            c.Of("id"u8, r?.Id, Formats.PositionText),
            c.Of("missed"u8, r?.Missed),
            c.Of("since"u8, r?.Since, Formats.Time)
        );
}

/// <summary>Stores all <see cref="FailedWork"/>, in the order in which it was sent.</summary>
internal sealed class FailedWorkStore(ServiceState state)
{
    public const string ById = ExportedEntry.FailedWorkPrefix;

    private const string ByGrain = "~failed-of/";
    private const string CountKey = "~failed-count";

    public static RowKind[] Rows =>
        [
            new(ById, OnImport.Convert) { FormatVersion = 2 },
            new(ByGrain, OnImport.Rebuild) { FormatVersion = 2 },
            new(CountKey, OnImport.Rebuild) { FormatVersion = 2 },
        ];

    public FailedWorkCount Count => state.Get(ApiFormats.FailedWorkCount, CountKey) ?? new(0, 0);

    public IEnumerable<FailedWork> All => After(default);

    public static string CallsOf(GrainPath grain) => $"{ByGrain}{grain.Prefix}call/";

    /// <summary>The key of the position at which a grain with failed work has last ended.</summary>
    public static string EndOf(GrainPath grain) => $"{ByGrain}{grain.Prefix}end";

    public static string GapsOf(GrainPath grain) => $"{ByGrain}{grain.Prefix}gap/";

    public IEnumerable<FailedWork> After(EventPosition id) =>
        state
            .Keys(ById, id.ToSortable() + '\0')
            .Select(key => state.GetExisting(FailedWork.Format, ById + key, "listed work is stored"));

    public FailedWork? Find(EventPosition id) => state.Get(FailedWork.Format, ById + id.ToSortable());

    /// <summary>Records that a grain has ended, so that a later grain of its key gets none of its failed work.</summary>
    public void OnEnded(GrainPath grain, Func<EventPosition> nextPosition)
    {
        if (state.Keys(CallsOf(grain)).Any())
            state.Put(Formats.PositionText, EndOf(grain), nextPosition());
    }

    public bool HasLostReceiver(FailedWork failed) =>
        failed.Id < state.Get(Formats.PositionText, EndOf(failed.Work.Path));

    /// <summary>Stores the gap for items that could not be held. It has counted them already, unless FormatVersion 1 has.</summary>
    public void KeepGap(FailedWork gap) =>
        SetGap(gap, known => known with { Missed = Math.Max(known.Missed, gap.Missed) });

    /// <summary>Counts an item in the gap of its subscription.</summary>
    public void AddToGap(FailedWork missed) =>
        SetGap(missed, known => known with { Missed = known.Missed + 1, Error = missed.Error });

    public void Add(FailedWork failed)
    {
        Replace(failed with { IsOfSubscriber = failed.Work.FindSubscriber(state) is not null });
        foreach (var key in failed.Missed > 0 ? [] : CallKeysOf(failed))
            state.Put(key, new FailedCall(failed.Id, failed.Method, failed.Since));
        AddToCount(failed, 1);
    }

    /// <summary>Stores failed work of another cluster.</summary>
    /// <exception cref="InvalidDataException">Its subscription has a gap already.</exception>
    public void Import(FailedWork failed)
    {
        if (failed.Missed > 0 && state.Contains(GapKeyOf(failed.Work)))
            throw new InvalidDataException("An earlier line has a gap of the same subscription.");
        Add(failed);
        Replace(failed); // the subscription may have ended or begun since the failure
    }

    public void Replace(FailedWork failed)
    {
        state.Put(KeyOf(failed), failed);
        if (failed.Missed > 0)
            state.Put(GapKeyOf(failed.Work), new StreamGap(failed.Id, failed.Missed, failed.Since));
    }

    public void Remove(FailedWork failed)
    {
        state.DeleteExisting(KeyOf(failed), "failed work ends once");
        foreach (var key in failed.Missed > 0 ? [GapKeyOf(failed.Work)] : CallKeysOf(failed))
            state.DeleteExisting(key, "failed work is indexed by its grains");
        foreach (var grain in GrainsOf(failed).Where(grain => !state.Keys(CallsOf(grain)).Any()))
            state.Delete(EndOf(grain));
        AddToCount(failed, -1);
    }

    private static string KeyOf(FailedWork failed) => ById + failed.Id.ToSortable();

    private static string GapKeyOf(ScheduledWork work) => GapsOf(work.Path) + StoredRecords.DigestOf(work.Channel!);

    private static GrainPath[] GrainsOf(FailedWork failed) =>
        failed.Work is OneWayCall call && GrainPath.Parse(call.Sender!) is { } sender && sender != call.Path
            ? [call.Path, sender]
            : [failed.Work.Path];

    private static IEnumerable<string> CallKeysOf(FailedWork failed) =>
        GrainsOf(failed).Select(grain => CallsOf(grain) + failed.Id.ToSortable());

    private void SetGap(FailedWork first, Func<FailedWork, FailedWork> extend)
    {
        if (state.Get(StreamGap.Format, GapKeyOf(first.Work)) is { } gap)
            Replace(extend(Find(gap.Id)!));
        else
            Add(first);
    }

    private void AddToCount(FailedWork failed, int change)
    {
        var (kept, gaps) = Count;
        var count = failed.Missed > 0 ? new FailedWorkCount(kept, gaps + change) : new(kept + change, gaps);
        if (count is (0, 0))
            state.Delete(CountKey);
        else
            state.Put(ApiFormats.FailedWorkCount, CountKey, count);
    }
}

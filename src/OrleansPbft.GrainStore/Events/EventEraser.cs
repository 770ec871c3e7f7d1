namespace OrleansPbft.GrainStore;

/// <summary>The events of a grain that readers already see as erased, but whose rows still have their data.</summary>
/// <param name="After">The position up to which the rows have been overwritten.</param>
/// <param name="Through">The position of the last erased event.</param>
internal sealed record EventErasure(EventPosition After, EventPosition Through) : IStoredRecord<EventErasure>
{
    public static EventErasure Map(ref RecordCodec c, EventErasure? r) =>
        new(c.Of("after"u8, r?.After, Formats.PositionText), c.Of("through"u8, r?.Through, Formats.PositionText));
}

/// <summary>Overwrites erased events, which is too much for one call. Runs only after a scheduler poll.</summary>
internal sealed class EventEraser(ServiceState state) : BatchFeature
{
    public const string Prefix = "~erasure/";

    public EventErasure? Find(GrainPath grain) => state.Get(EventErasure.Format, Prefix + grain);

    public void Add(GrainPath grain, EventPosition through) =>
        state.Put(Prefix + grain, new EventErasure(Find(grain)?.After ?? default, through));

    public override long? NextDue(MemberKeys members) => FindFirst() is null ? null : 0;

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        var budget = SweepBytes;
        while (effects.HasFlag(OperationEffects.Polled) && budget > 0 && FindFirst() is { } grain)
            budget = Overwrite(grain, budget) - Work.SeekBytes;
        return budget < SweepBytes ? OperationEffects.RanScheduled : OperationEffects.None;
    }

    private GrainPath? FindFirst() => state.Keys(Prefix).FirstOrDefault() is { } path ? GrainPath.Parse(path) : null;

    private int Overwrite(GrainPath grain, int budget)
    {
        var log = new EventLog(state, grain.Name);
        var erasure = Find(grain)!;
        while (budget > 0)
        {
            var events = log.FindNext(grain.Key, erasure.After);
            var erased = events.Select(static next => next.Position).Where(next => next <= erasure.Through).ToList();
            budget -= (Work.SeekBytes * events.Count) + erased.Sum(log.Overwrite);
            if (erased is [])
            {
                state.Delete(Prefix + grain);
                return budget;
            }

            erasure = erasure with { After = erased[^1] };
        }

        state.Put(Prefix + grain, erasure);
        return budget;
    }
}

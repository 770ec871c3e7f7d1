using System.Globalization;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The events of a grain that readers already see as erased, but whose rows still have their data.</summary>
/// <param name="After">The position up to which the rows have been overwritten.</param>
/// <param name="Through">The position of the last erased event.</param>
internal sealed record EventErasure(EventPosition After, EventPosition Through);

/// <summary>Overwrites erased events and deletes expired entries, which is more work than one call can do.</summary>
/// <remarks>
/// The work waits in rows that are sorted by their due time, which is 0 for an <see cref="EventErasure"/>. Like
/// <see cref="OrderedStore.Purge"/>, a sweep runs only after a batch with a poll.
/// </remarks>
internal sealed class HistorySweeper(ServiceState state) : BatchFeature
{
    public const string Prefix = "~history-due/";
    public const string Erasures = Prefix + "0000000000000000000/";

    /// <summary>Enough for about 400 small rows. It decides what a batch does, so it is frozen like <see cref="Work"/>.</summary>
    private const int SweepBytes = 512 << 10;

    public override long? NextDue(MemberKeys members) => FindFirst()?.Due;

    public EventErasure? FindErasure(GrainPath grain) => state.Get<EventErasure>(Erasures + grain);

    public void EraseEvents(GrainPath grain, EventPosition through) =>
        state.Put(Erasures + grain, new EventErasure(FindErasure(grain)?.After ?? default, through));

    /// <summary>Follows a change of <see cref="HistoryHeader.Due"/>.</summary>
    public void MoveExpiry(GrainPath subject, long from, long to)
    {
        if (from != 0)
            state.DeleteExisting(KeyOf(from, subject), "the expiry of a history is scheduled");
        if (to != 0)
            state.PutBytes(KeyOf(to, subject), [0]);
    }

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        if (!effects.HasFlag(OperationEffects.Polled))
            return OperationEffects.None;
        var revision = state.Revision;
        for (var budget = SweepBytes; budget > 0 && FindFirst() is var (due, grain) && due <= now.Microseconds; )
            budget =
                (due == 0 ? Overwrite(grain, budget) : new HistoryStore(state, grain).Expire(now, budget))
                - Work.SeekBytes;
        return state.Revision == revision ? OperationEffects.None : OperationEffects.RanScheduled;
    }

    private static string KeyOf(long due, GrainPath grain) =>
        string.Create(CultureInfo.InvariantCulture, $"{Prefix}{due:D19}/{grain}");

    private (long Due, GrainPath Grain)? FindFirst() =>
        state.Keys(Prefix).FirstOrDefault()?.Split('/', 3) is [var due, var name, var key]
            ? (long.Parse(due, CultureInfo.InvariantCulture), new(name, key))
            : null;

    private int Overwrite(GrainPath grain, int budget)
    {
        var log = new EventLog(state, grain.Name);
        var erasure = FindErasure(grain)!;
        while (budget > 0)
        {
            var events = log.FindNext(grain.Key, erasure.After);
            var erased = events.Select(static next => next.Position).Where(next => next <= erasure.Through).ToList();
            budget -= (Work.SeekBytes * events.Count) + erased.Sum(log.Overwrite);
            if (erased is [])
            {
                state.Delete(Erasures + grain);
                return budget;
            }

            erasure = erasure with { After = erased[^1] };
        }

        state.Put(Erasures + grain, erasure);
        return budget;
    }
}

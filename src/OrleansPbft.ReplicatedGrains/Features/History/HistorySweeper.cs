using System.Globalization;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Deletes expired entries of histories, after a batch with a poll. Its rows are sorted by their due time.</summary>
internal sealed class HistorySweeper(ServiceState state) : BatchFeature
{
    public const string Prefix = "~history-due/";

    public override long? NextDue(MemberKeys members) => FindFirst()?.Due;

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
        var budget = SweepBytes;
        while (
            effects.HasFlag(OperationEffects.Polled)
            && budget > 0
            && FindFirst() is var (due, grain)
            && due <= now.Microseconds
        )
            budget = new HistoryStore(state, grain).Expire(now, budget, Growth) - Work.SeekBytes;
        return budget < SweepBytes ? OperationEffects.RanScheduled : OperationEffects.None;
    }

    private static string KeyOf(long due, GrainPath grain) =>
        string.Create(CultureInfo.InvariantCulture, $"{Prefix}{due:D19}/{grain}");

    private (long Due, GrainPath Grain)? FindFirst() =>
        state.Keys(Prefix).FirstOrDefault()?.Split('/', 3) is [var due, var name, var key]
            ? (long.Parse(due, CultureInfo.InvariantCulture), new(name, key))
            : null;
}

namespace OrleansPbft.Circles;

/// <summary>What the cluster's record shows of a party. The numbers are those of entries, and 0 for none.</summary>
/// <param name="LastDiffered">The last entry on which its vote did not win. If no outcome won, that is true of all voters.</param>
/// <param name="Build">The version of its library.</param>
/// <param name="IsSilent">True if it has not voted on the oldest waiting entry. For a moment, that is normal.</param>
/// <param name="HasApproved">True if it wants a renewal.</param>
internal sealed record PartyStatus(
    string Name,
    long LastVoted,
    long LastDiffered,
    string Build,
    bool IsSilent,
    bool HasApproved
);

/// <summary>What anybody can read of a circle. It counts entries, each of which may have many calls.</summary>
/// <param name="Fingerprint">That of the charter in force.</param>
internal sealed record QueueStatus(
    string Fingerprint,
    long Settled,
    long Waiting,
    DateTimeOffset? OldestWaiting,
    long NotAgreed,
    PartyStatus[] Parties
)
{
    /// <returns>Null if the cluster has no such circle.</returns>
    public static async Task<QueueStatus?> ReadAsync(
        IPbftClient cluster,
        string circle,
        CancellationToken cancellationToken
    ) => Of(await new CircleChannel(cluster, circle).ReadViewAsync(cancellationToken));

    public static QueueStatus? Of(QueueView? view)
    {
        if (view is not { State: var state, Head: var head })
            return null;
        var oldest = view.Find(head.Number + 1);
        var parties =
            from party in state.Voters.Parties
            let conduct = state.ConductOf(party.Name)
            select new PartyStatus(
                party.Name,
                conduct.LastVoted,
                conduct.LastDiffered,
                conduct.Build,
                IsSilent: oldest?.Ballots.Any(one => one.Party == party.Name && one.Basis == head.BasisOf(oldest))
                    == false,
                HasApproved: state.ApprovalOf(party.Key) is not null
            );
        var since = oldest is null ? (DateTimeOffset?)null : new Instant(oldest.Entry.Time).ToDateTimeOffset();
        return new(
            state.Charter.Digest.ToHex(),
            head.Number,
            state.Last - head.Number,
            since,
            head.Failures,
            [.. parties]
        );
    }

    /// <summary>Says who has computed what for an entry that was not agreed, and who must update.</summary>
    public static string DescribeDisagreement(Slot slot, QueueState state)
    {
        var sides = slot.Ballots.GroupBy(static one => one.Outcome, static one => one.Party);
        var builds = slot
            .Ballots.Select(one => state.ConductOf(one.Party))
            .OrderBy(static one => Version.TryParse(one.Build.Split('-')[0], out var release) ? release : null)
            .ToArray();
        return $"The circle's parties did not agree on the outcome, so nothing changed. These computed different ones: {string.Join("; ", sides.Select(static side => string.Join(" and ", side)))}. "
            + (
                builds is [var oldest, .., var newest] && oldest.Build != newest.Build
                    ? $"{oldest.Name} runs OrleansPbft {oldest.Build}, and must update to the {newest.Build} of {newest.Name}."
                    : "The code is not deterministic, or a party does not follow it."
            );
    }
}

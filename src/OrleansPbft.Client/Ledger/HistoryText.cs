using static System.FormattableString;

namespace OrleansPbft;

/// <summary>Formats a grain's history as text. Client-chosen text is quoted, so it cannot forge a line.</summary>
internal static class HistoryText
{
    /// <summary>Takes the place of a grain type in the history of names. The key is a domain, or <see cref="NoDomain"/>.</summary>
    public const string Names = "~names";

    public const string NoDomain = "*";

    private static readonly (HistoryNotes Note, string Text)[] Notes =
    [
        (HistoryNotes.FollowsGap, "The history was off for some time before this entry."),
        (HistoryNotes.CallerRevoked, "The caller had lost its access when this ran."),
        (HistoryNotes.Deleted, "It deleted the grain."),
        (HistoryNotes.ErasedHistory, "It erased the earlier history. Its own changes are not kept."),
        (
            HistoryNotes.Abridged,
            "Some of its changes or events were too large to keep, or an upgrade has removed them."
        ),
        (HistoryNotes.Continued, "The next entry has more of this call."),
    ];

    public static IEnumerable<string> Describe(GrainHistoryPage page, ClusterId cluster)
    {
        var authority = page is { Grain: Names, Key: not NoDomain } ? $", the authority of {Show(page.Key)}" : "";
        foreach (var entry in page.Entries)
        {
            yield return Invariant(
                $"{entry.Number}  {entry.Time:u}  {string.Join(", ", DescribeCall(entry))}{authority}"
            );
            foreach (var detail in DescribeDetails(entry, cluster))
                yield return $"     {detail}";
        }

        if (page.ErasedThrough > 0)
            yield return Invariant($"The grain has erased its entries up to {page.ErasedThrough}.");
        if (page.ExpiredThrough > page.ErasedThrough)
            yield return Invariant($"The entries up to {page.ExpiredThrough} have expired.");
        if (page.EndsWithGap)
            yield return "The history has been off, so the grain's latest changes may be missing.";
    }

    /// <summary>Describes a page for somebody who did not choose its query, and so must learn what it leaves out.</summary>
    /// <inheritdoc cref="Describe(GrainHistoryPage, ClusterId)" path="/param"/>
    public static IEnumerable<string> DescribeProof(GrainHistoryPage page, ClusterId cluster)
    {
        foreach (var line in Describe(page, cluster))
            yield return line;
        if (page.Query is { } query)
            yield return $"The query was {Encoding.UTF8.GetString(HistoryJson.Encode(query))}.";
        long[] numbers = [.. page.Entries.Select(static entry => entry.Number).Order()];
        var shown = numbers is [] ? "no entries" : Invariant($"entries {numbers[0]} to {numbers[^1]}");
        yield return page.Last is { } last
            ? Invariant($"This proves {shown} of {last}, which is {(page.IsComplete ? "" : "not ")}all entries.")
            : $"This proves {shown}. The proof does not say how many there were, so it may not show all entries.";
    }

    /// <summary>Quotes a name, unless it has only harmless characters.</summary>
    public static string Show(string name) =>
        name.Length > 0
        && name.All(static character => char.IsAsciiLetterOrDigit(character) || "_-.@/$~".Contains(character))
            ? name
            : LedgerCall.ToReadableJson(name);

    private static IEnumerable<string> DescribeCall(HistoryEntry entry)
    {
        yield return string.Join(" and ", (entry.ReentrantMethods ?? []).Prepend(entry.Method).Select(Show));
        if (entry.CallingGrain is { } grain)
            yield return $"from {Show(grain)}";
        if (entry.Cause != HistoryCause.Call)
            yield return entry.Cause switch
            {
                HistoryCause.OneWayCall => "in a one-way call",
                HistoryCause.Reminder => $"at the reminder {Show(entry.Source ?? "")}",
                HistoryCause.StreamItem => $"for an item of the stream {Show(entry.Source ?? "")}",
                HistoryCause.Upgrade => "because of an upgrade",
                _ => $"at the end of the outbox request {Show(entry.Source ?? "")}",
            };
        if (entry.Caller is not { } caller)
            yield break;
        var signer = caller.ClientName is { } name ? $"{Show(name)} ({caller.Client})" : $"{caller.Client}";
        yield return caller.User is { } user ? $"for {Show(user)}, as claimed by {signer}" : $"signed by {signer}";
        if (caller.Relay is { } relay)
            yield return $"relayed by {Show(caller.RelayName ?? $"{relay}")}";
        if (entry.CallId is { } id)
            yield return $"with the id {Show(id)}";
    }

    private static IEnumerable<string> DescribeDetails(HistoryEntry entry, ClusterId cluster) =>
        [
            .. entry.Changes?.Select(Describe) ?? ["(values withheld)"],
            .. entry.Events?.Select(static published =>
                $"event {Show(published.Name)} {LedgerCall.ToReadableJson(published.Data)}"
            )
                ?? ["(events withheld)"],
            .. Notes.Where(known => entry.Notes.HasFlag(known.Note)).Select(static known => known.Text),
            entry.Cluster == cluster
                ? Invariant($"transaction {entry.Sequence.Value}.{entry.Operation}")
                : $"This entry is from the earlier cluster {entry.Cluster}. Only the founders of this cluster vouch for it.",
        ];

    private static string Describe(HistoryChange change)
    {
        var place = Show(change.Name) + (change.Key is { } key ? $"[{LedgerCall.ToReadableJson(key)}]" : "");
        return change switch
        {
            { Kind: HistoryChangeKind.Removed } => $"{place} removed",
            { Kind: HistoryChangeKind.Cleared } => $"{place} cleared",
            { Digest: { } digest } => $"{place} = (a large value with the SHA-256 {Show(digest)})",
            { Key: not null, Value: null } => $"{place} set",
            _ => $"{place} = {LedgerCall.ToReadableJson(change.Value)}",
        };
    }
}

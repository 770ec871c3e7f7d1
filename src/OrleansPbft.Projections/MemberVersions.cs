using System.Text.Json;

namespace OrleansPbft.Projections;

/// <summary>Works out what one entry of a history says about a member, without looking at any other entry.</summary>
internal static class MemberVersions
{
    private static readonly (string, string?) Unknown = (VersionRow.Unknown, null);
    private static readonly (string, string?) Deleted = (VersionRow.Deleted, null);

    /// <summary>Lists the versions that begin in the gap before an entry, and with the entry. Each lasts for ever so far.</summary>
    public static IEnumerable<TRow> Of<TRow>(FedEntry fed, string member)
        where TRow : VersionRow, new()
    {
        // Nothing tells when the history was turned off, so the gap begins with the entry before.
        if (fed.FollowsGap)
            yield return Create<TRow>(member, fed.Number, isGap: true, fed.Previous?.UtcDateTime, Unknown);
        if (
            fed.Entry is { } entry
            && Find(entry, member, fed is { BeginsGrain: true, FollowsGap: false }) is { } version
        )
            yield return Create<TRow>(
                member,
                fed.Number,
                isGap: false,
                entry.Time.UtcDateTime,
                fed.FormerNames?.Intersect(member.Split('.')).Any() == true ? Unknown : version
            );
    }

    /// <summary>Creates the version that marks all time before the oldest kept entry as unknown.</summary>
    public static TRow Before<TRow>(string member)
        where TRow : VersionRow, new() => Create<TRow>(member, number: 0, isGap: false, from: null, Unknown);

    private static TRow Create<TRow>(
        string member,
        long number,
        bool isGap,
        DateTime? from,
        (string Status, string? Value) version
    )
        where TRow : VersionRow, new() =>
        new()
        {
            Member = member,
            Number = number,
            Ordinal = (2 * number) - (isGap ? 1 : 0),
            Status = version.Status,
            Value = version.Value,
            NumericValue = ComparableValues.NumberOf(version.Value),
            TimeValue = ComparableValues.TimeOf(version.Value),
            ValidFrom = from ?? DateTime.SpecifyKind(DateTime.MinValue, DateTimeKind.Utc),
            ValidUntil = DateTime.SpecifyKind(DateTime.MaxValue, DateTimeKind.Utc),
        };

    /// <returns>Null if the member keeps its version.</returns>
    private static (string Status, string? Value)? Find(HistoryEntry entry, string member, bool beginsGrain)
    {
        if (entry.Notes.HasFlag(HistoryNotes.Deleted))
            return Deleted;
        var mayLackIt = beginsGrain || (entry.Notes & (HistoryNotes.Abridged | HistoryNotes.ErasedHistory)) != 0;
        return entry.Changes!.Select(change => Find(change, member)).LastOrDefault(static found => found is not null)
            ?? (mayLackIt ? Unknown : null);
    }

    private static (string Status, string? Value)? Find(HistoryChange change, string member)
    {
        // A durable collection may have the name of a field.
        if (change.Key is not null || change.Kind == HistoryChangeKind.Cleared)
            return null;

        // Another derived class need not have the member. If it has, a later change sets it.
        if (
            change.Name.EndsWith($".{MemberSet.Discriminator}", StringComparison.Ordinal)
            && IsWithin(member, change.Name[..change.Name.LastIndexOf('.')])
        )
            return Unknown;
        if (!IsWithin(member, change.Name))
            return IsWithin(change.Name, member) ? Unknown : null; // the history has only a part of a large value
        if (change.Kind != HistoryChangeKind.Set)
            return Deleted;
        if (change.Digest is not null)
            return Unknown;
        var value = change.Value;
        foreach (var name in member[change.Name.Length..].Split('.', StringSplitOptions.RemoveEmptyEntries))
        {
            if (value is not { ValueKind: not JsonValueKind.Null } parent)
                break;
            if (parent.ValueKind != JsonValueKind.Object || !parent.TryGetProperty(name, out var child))
                return Unknown;
            value = child;
        }

        return (
            VersionRow.Known,
            value?.ValueKind switch
            {
                null or JsonValueKind.Null => null,
                JsonValueKind.String => value.Value.GetString(),
                _ => value.Value.GetRawText(),
            }
        );
    }

    private static bool IsWithin(string path, string parent) =>
        path.StartsWith(parent, StringComparison.Ordinal)
        && (path.Length == parent.Length || path[parent.Length] == '.');
}

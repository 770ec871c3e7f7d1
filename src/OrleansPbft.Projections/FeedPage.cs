namespace OrleansPbft.Projections;

/// <summary>How far a projection has read. <see cref="ProjectionPosition"/> explains and stores the parts.</summary>
internal sealed record FeedCursor(EventPosition Position, EventPosition Seen, string? Scanned)
{
    public bool IsAtEnd => Scanned is null && Position == Seen;

    public static FeedCursor Of(ProjectionPosition stored) =>
        new(
            EventPosition.Parse(stored.Position),
            EventPosition.Parse(stored.Seen),
            stored.Scanned is null ? null : DecodeKey(stored.Scanned)
        );

    /// <summary>Encodes a storage key for a text column. A key can have characters that databases refuse.</summary>
    public static string EncodeKey(string key) => Convert.ToBase64String(Encoding.UTF8.GetBytes(key));

    public static string DecodeKey(string text) => Encoding.UTF8.GetString(Convert.FromBase64String(text));

    public void CopyTo(ProjectionPosition stored)
    {
        stored.Position = $"{Position}";
        stored.Seen = $"{Seen}";
        stored.Scanned = Scanned is null ? null : EncodeKey(Scanned);
        if (Scanned is null)
            stored.Complete = stored.Position;
    }
}

/// <summary>Changes in the order in which they were read, and the cursor after them.</summary>
internal sealed record FeedPage(List<GrainChange> Changes, FeedCursor Cursor)
{
    /// <summary>
    /// Reads one page of the change feed. During a fill, also reads one page of the scan of all stored data, so that
    /// neither can starve the other.
    /// </summary>
    /// <remarks>
    /// A fill continues if the feed has expired, because a fill that started again might never end. The scanned values
    /// are newer than the last position in the feed, so the tables still become complete up to that position.
    /// </remarks>
    /// <returns>Null if a new fill must begin, because the next changes are no longer kept.</returns>
    public static async Task<FeedPage?> ReadAsync(ChangeReader reader, FeedCursor after, CancellationToken stop)
    {
        var page = await reader.ReadAsync(after.Position, stop);
        if (page is null && after.Scanned is null)
            return null;
        var changes = page?.Changes ?? [];
        string? scanned = null;
        if (after.Scanned is not null)
        {
            (var values, scanned) = await reader.ScanAsync(after.Scanned, stop);
            changes.AddRange(values);
        }

        return new(changes, new(page?.Position ?? after.Position, reader.Seen!.Value, scanned));
    }
}

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The current value of a grain's fields, of a state or of a collection entry.</summary>
/// <param name="Source">One of the sources of the <see cref="ChangeReader"/>.</param>
internal sealed record GrainChange(string Source, ValueLocation Location, FeedValue Value)
{
    /// <summary>True if all earlier values of the grain are void. Those that the reader may still see follow.</summary>
    public bool IsHandover { get; init; }
}

/// <summary>The rights or the name of a <see cref="ChangeReader"/>'s client differ from its <see cref="ChangeReader.Owners"/>.</summary>
internal sealed class OtherOwnersException() : Exception("The reader gets the changes of other grains than before.");

/// <summary>The cluster has lost changes that a <see cref="ChangeReader"/> has seen.</summary>
internal sealed class LostHistoryException() : Exception("The cluster was restored to an earlier state.");

/// <summary>Reads the <see cref="ChangeFeed"/> from a client. Not thread-safe.</summary>
/// <param name="sources">
/// The data to read, without duplicates. Each source is a grain type, a slash, and the stored name of the fields, a
/// state or a collection.
/// </param>
internal sealed class ChangeReader(IPbftClient client, string[] sources)
{
    /// <summary>If the grains that one page hands over are larger, a fill copies them, which needs no more memory.</summary>
    private const int MaxHandoverBytes = 16 << 20;

    private readonly GrainClient _grains = new(client);
    private EventPosition? _tooLargeAfter;

    // Where the feed ended when each value that did not fit into its page was fetched.
    private readonly Dictionary<(string Source, string Key), EventPosition> _fetchedAt = [];

    /// <summary>Reads the values, which are encoded for <see cref="ValueUse.Feed"/>.</summary>
    /// <remarks>The reader's types may be older and narrower than the grain's, and must not round a number.</remarks>
    public ValueReader Values { get; } = new(new ClientGrainFactory(client), IsExact: true);

    /// <summary>
    /// The end of the feed at the last answer; null before the first answer. A page has the values of that moment, and
    /// not those at the page's position. So every read throws a <see cref="LostHistoryException"/> if the cluster has
    /// lost this position in a restore.
    /// </summary>
    public EventPosition? Seen { get; set; }

    /// <summary>The <see cref="FeedAnswer{T}.Owners"/> of all sources. An answer with others throws an <see cref="OtherOwnersException"/>.</summary>
    public string?[]? Owners { get; init; }

    /// <summary>True if the client will never get an answer again.</summary>
    public bool IsClosed => client.Signer is PbftClient { IsClosed: true };

    /// <summary>Returns the end of the feed. Throws unless the sources exist, and the client may read them.</summary>
    public async Task<EventPosition> GetLatestAsync(CancellationToken cancellationToken) =>
        (
            await AskAsync<ChangePage>(GrainCall.ReadChanges(sources, Seen, after: null).AsOwner(), cancellationToken)
        ).Position;

    /// <summary>Asks which <see cref="Owners"/> the client has now.</summary>
    public async Task<string?[]?> GetOwnersAsync(CancellationToken cancellationToken) =>
        (
            await SendAsync<FeedAnswer<ChangePage>>(
                GrainCall.ReadChanges(sources, seen: null, after: null).AsOwner(),
                cancellationToken
            )
        ).Owners;

    /// <summary>Reads the next changes. Returns null if they are no longer kept, or only a fill can bring them.</summary>
    public async Task<(List<GrainChange> Changes, EventPosition Position)?> ReadAsync(
        EventPosition after,
        CancellationToken cancellationToken
    )
    {
        var page = await AskAsync<ChangePage>(GrainCall.ReadChanges(sources, Seen, after).AsOwner(), cancellationToken);
        if (page.IsExpired || after == _tooLargeAfter)
            return null;
        List<GrainPath> handedOver = [];
        var changes = await CompleteAsync(page.Values, page.Position, handedOver, cancellationToken);
        var bytes = 0L;
        foreach (var grain in handedOver)
        {
            changes.AddRange(
                from source in sources
                where GrainPath.Parse(source)!.Value.Name == grain.Name
                select new GrainChange(source, ValueLocation.Parse($"{grain}"), default) { IsHandover = true }
            );
            for (var next = ""; next is not null; )
            {
                if (bytes > MaxHandoverBytes)
                {
                    _tooLargeAfter = after;
                    return null;
                }

                (var values, next) = await ScanAsync(next, cancellationToken, grain);
                bytes += values.Sum(static change =>
                    (long)change.Location.Text.Length + (change.Value.Bytes?.Length ?? 0)
                );
                changes.AddRange(values);
            }
        }

        return (changes, page.Position);
    }

    /// <summary>Reads the next page of existing values, with its <see cref="ScanPage.Next"/>.</summary>
    public async Task<(List<GrainChange> Changes, string? Next)> ScanAsync(
        string after,
        CancellationToken cancellationToken,
        GrainPath? only = null
    )
    {
        var page = await AskAsync<ScanPage>(
            GrainCall.ScanValues(sources, Seen, after).AsOwner(only?.ToString()),
            cancellationToken
        );
        return (await CompleteAsync(page.Values, end: null, handedOver: [], cancellationToken), page.Next);
    }

    /// <summary>Reads the time before which the entries of a history have expired; null if they never expire.</summary>
    public async Task<DateTimeOffset?> ReadHorizonAsync(string source, CancellationToken cancellationToken)
    {
        var call = GrainCall.ReadValue(source, Seen, HistoryFeed.HorizonKey, offset: 0, digest: null).AsOwner();
        return (await AskAsync<ValuePart>(call, cancellationToken, source)).Bytes is { } json
            ? HistoryJson.Decode<DateTimeOffset>(json)
            : null;
    }

    /// <summary>Reads one value of any size, and starts again if the replicas no longer have that value.</summary>
    public async Task<GrainChange> ReadValueAsync(
        string source,
        ValueLocation location,
        CancellationToken cancellationToken
    )
    {
        // The answers of further parts need not advance Seen. The feed lists the changes that interfere with them, so
        // such a value will be read again.
        var whole = await ValueParts.ReadAsync(
            (offset, digest, stop) =>
                GrainCall.ReadValue(source, Seen, location.Text, offset, digest).AsOwner() is var call && digest is null
                    ? AskAsync<ValuePart>(call, stop, source)
                    : SendAsync<ValuePart>(call, stop),
            cancellationToken
        );
        return new(source, location, new(whole.Bytes, whole.Problem));
    }

    /// <inheritdoc cref="GrainClient.WaitAsync"/>
    public Task WaitAsync(EventPosition after, bool wasInVain, CancellationToken cancellationToken) =>
        _grains.WaitAsync(ChangeFeed.Log, key: null, after, wasInVain, cancellationToken);

    private Task<T> SendAsync<T>(GrainCall call, CancellationToken cancellationToken) =>
        GrainFailure.RethrowAsync(_grains.ReadAsync<T>(call, cancellationToken), Values);

    /// <param name="source">The only source that the call names; null if it names all.</param>
    private async Task<T> AskAsync<T>(GrainCall call, CancellationToken cancellationToken, string? source = null)
        where T : class
    {
        var answer = await SendAsync<FeedAnswer<T>>(call, cancellationToken);
        if (
            source is null
                ? !(answer.Owners ?? []).SequenceEqual(Owners ?? [])
                : answer.Owners?[0] != Owners?[Array.IndexOf(sources, source)]
        )
            throw new OtherOwnersException();
        var content = answer.Content ?? throw new LostHistoryException();
        Seen = answer.Latest;
        return content;
    }

    /// <summary>Decodes a page, and fetches the values that did not fit into the page.</summary>
    /// <param name="end">
    /// The position of a page of changes. A large value that often changes is in every page of a backlog, so it is left
    /// out if this reader has already returned the value as of that position or later.
    /// </param>
    private async Task<List<GrainChange>> CompleteAsync(
        byte[] values,
        EventPosition? end,
        List<GrainPath> handedOver,
        CancellationToken cancellationToken
    )
    {
        var changes = Decode(values, handedOver, out var missing);
        foreach (var (source, location) in missing)
        {
            if (_fetchedAt.TryGetValue((source, location.Text), out var fetchedAt) && fetchedAt >= end)
                continue;
            changes.Add(await ReadValueAsync(source, location, cancellationToken));
            _fetchedAt[(source, location.Text)] = Seen!.Value;
        }

        return changes;
    }

    /// <summary>Decodes the format of <see cref="ChangePage.Values"/>.</summary>
    private List<GrainChange> Decode(
        byte[] values,
        List<GrainPath> handedOver,
        out List<(string Source, ValueLocation Location)> missing
    )
    {
        List<GrainChange> changes = [];
        missing = [];
        var reader = new ReadOnlySpanReadBuffer(values);
        while (!reader.End)
        {
            var location = ValueLocation.Parse(reader.ReadString()!);
            if (location.Text.StartsWith(ChangeFeed.Handover, StringComparison.Ordinal))
                handedOver.Add(GrainPath.Parse(location.Text[ChangeFeed.Handover.Length..])!.Value);
            while (!reader.End && reader.NextMessagePackType == MessagePackType.Integer)
            {
                var source = sources[reader.ReadInt32()];
                if (reader.NextMessagePackType == MessagePackType.String)
                    changes.Add(new(source, location, new(Bytes: null, reader.ReadString())));
                else if (reader.NextMessagePackType != MessagePackType.Boolean)
                    changes.Add(new(source, location, new(reader.TryReadNil() ? null : reader.ReadBinary())));
                else if (reader.ReadBoolean())
                    missing.Add((source, location));
            }
        }

        return changes;
    }
}

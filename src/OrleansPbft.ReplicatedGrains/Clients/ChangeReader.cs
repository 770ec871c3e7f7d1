using MessagePack;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The current value of a grain's fields, of a state or of a collection entry.</summary>
/// <param name="Source">One of the sources of the <see cref="ChangeReader"/>.</param>
internal sealed record GrainChange(string Source, ValueLocation Location, FeedValue Value);

/// <summary>The cluster has lost changes that a <see cref="ChangeReader"/> has seen.</summary>
internal sealed class LostHistoryException() : Exception("The cluster was restored to an earlier state.");

/// <summary>Reads the <see cref="ChangeFeed"/> from a client. Not thread-safe.</summary>
/// <param name="sources">
/// The data to read, without duplicates. Each source is a grain type, a slash, and the stored name of the fields, a
/// state or a collection.
/// </param>
internal sealed class ChangeReader(IPbftClient client, string[] sources)
{
    private readonly GrainClient _grains = new(client);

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

    /// <summary>True if the client will never get an answer again.</summary>
    public bool IsClosed => client.Signer is PbftClient { IsClosed: true };

    /// <summary>Returns the end of the feed. Throws unless the sources exist, and the client may read them.</summary>
    public async Task<EventPosition> GetLatestAsync(CancellationToken cancellationToken) =>
        (await AskAsync<ChangePage>(GrainCall.ReadChanges(sources, Seen, after: null), cancellationToken)).Position;

    /// <summary>Reads the next changes. Returns null if they are no longer kept.</summary>
    public async Task<(List<GrainChange> Changes, EventPosition Position)?> ReadAsync(
        EventPosition after,
        CancellationToken cancellationToken
    )
    {
        var page = await AskAsync<ChangePage>(GrainCall.ReadChanges(sources, Seen, after), cancellationToken);
        return page.IsExpired
            ? null
            : (await CompleteAsync(page.Values, page.Position, cancellationToken), page.Position);
    }

    /// <summary>Reads the next page of existing values, with its <see cref="ScanPage.Next"/>.</summary>
    public async Task<(List<GrainChange> Changes, string? Next)> ScanAsync(
        string after,
        CancellationToken cancellationToken
    )
    {
        var page = await AskAsync<ScanPage>(GrainCall.ScanValues(sources, Seen, after), cancellationToken);
        return (await CompleteAsync(page.Values, end: null, cancellationToken), page.Next);
    }

    /// <summary>Reads the time before which the entries of a history have expired; null if they never expire.</summary>
    public async Task<DateTimeOffset?> ReadHorizonAsync(string source, CancellationToken cancellationToken)
    {
        var call = GrainCall.ReadValue(source, Seen, HistoryFeed.HorizonKey, offset: 0, digest: null);
        return (await AskAsync<ValuePart>(call, cancellationToken)).Bytes is { } json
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
                GrainCall.ReadValue(source, Seen, location.Text, offset, digest) is var call && digest is null
                    ? AskAsync<ValuePart>(call, stop)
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

    private async Task<T> AskAsync<T>(GrainCall call, CancellationToken cancellationToken)
        where T : class
    {
        var answer = await SendAsync<FeedAnswer<T>>(call, cancellationToken);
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
        CancellationToken cancellationToken
    )
    {
        var changes = Decode(values, out var missing);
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
    private List<GrainChange> Decode(byte[] values, out List<(string Source, ValueLocation Location)> missing)
    {
        List<GrainChange> changes = [];
        missing = [];
        var reader = new ReadOnlySpanReadBuffer(values);
        while (!reader.End)
        {
            var location = ValueLocation.Parse(reader.ReadString()!);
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

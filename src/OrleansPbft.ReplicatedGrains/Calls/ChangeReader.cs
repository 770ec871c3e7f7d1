using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A grain's record (the map with its fields and states), or one entry of a grain's collection, as read by a
/// client that copies grain data into a database.
/// </summary>
/// <param name="Location">The key of the record or entry in the replicated state.</param>
/// <param name="Bytes">The current value; null if the value does not exist.</param>
internal sealed record GrainChange(string Location, byte[]? Bytes)
{
    public GrainPath Grain { get; } = ChangeFeed.OwnerOf(Location)!.Value;

    /// <summary>For an entry, its collection; otherwise null.</summary>
    public (string Name, long Id)? Collection { get; } =
        CollectionHeader.Locate(Location) is var (_, name, id, _) ? (name, id) : null;

    /// <summary>Gets one member of the grain's record; null if the record has no such member.</summary>
    public ReadOnlyMemory<byte>? Find(string member) => Bytes is null ? null : new GrainRecord(Bytes).Find(member);
}

/// <summary>
/// Reads the <see cref="ChangeFeed"/>, the replicas' log of changed grain data, from a client. An answer is accepted
/// only if f + 1 replicas gave it.
/// </summary>
/// <param name="sources">
/// The data to read. Each source is a grain type, a slash, and the stored name of the fields, a state or a collection.
/// </param>
internal sealed class ChangeReader(IPbftClient client, string[] sources)
{
    private const int MaxAttempts = 10;

    private readonly GrainClient _grains = new(client);

    /// <summary>Reads the values, which are encoded for <see cref="ValueUse.Feed"/>.</summary>
    public ValueReader Values { get; } = new(new ClientGrainFactory(client));

    public Task<EventPosition> GetLatestAsync(CancellationToken cancellationToken) =>
        AskAsync<EventPosition>(GrainCall.LatestEvent(EventLog.Changes), cancellationToken);

    /// <summary>Reads the next changes. Returns null if they are no longer kept.</summary>
    public async Task<(GrainChange[] Changes, EventPosition Position, bool HasMore)?> ReadAsync(
        EventPosition after,
        CancellationToken cancellationToken
    )
    {
        var page = await AskAsync<ChangePage>(GrainCall.ReadChanges(sources, after), cancellationToken);
        return page.IsExpired
            ? null
            : (await CompleteAsync(page.Values, cancellationToken), page.Position, page.HasMore);
    }

    /// <summary>Reads the next page of existing values. The page is empty at the end of the scan.</summary>
    public async Task<GrainChange[]> ScanAsync(string after, CancellationToken cancellationToken) =>
        await CompleteAsync(
            await AskAsync<StoredValue[]>(GrainCall.ScanValues(sources, after), cancellationToken),
            cancellationToken
        );

    /// <inheritdoc cref="GrainClient.WaitAsync"/>
    public Task WaitAsync(EventPosition after, bool wasInVain, CancellationToken cancellationToken) =>
        _grains.WaitAsync(EventLog.Changes, key: null, after, wasInVain, cancellationToken);

    private Task<T> AskAsync<T>(GrainCall call, CancellationToken cancellationToken) =>
        GrainFailure.RethrowAsync(_grains.ReadAsync<T>(call, cancellationToken), Values);

    private async Task<GrainChange[]> CompleteAsync(
        IReadOnlyList<StoredValue> values,
        CancellationToken cancellationToken
    )
    {
        var changes = new GrainChange[values.Count];
        for (var i = 0; i < changes.Length; i++)
            changes[i] = new(values[i].Location, await CompleteAsync(values[i], cancellationToken));
        return changes;
    }

    /// <summary>
    /// Fetches the remaining parts of a large value in parallel, and starts again if the value changes meanwhile.
    /// </summary>
    /// <exception cref="InvalidOperationException">The value changed during every attempt.</exception>
    private async Task<byte[]?> CompleteAsync(StoredValue first, CancellationToken cancellationToken)
    {
        for (var attempt = 0; first.Digest is not null; attempt++)
        {
            if (attempt == MaxAttempts)
                throw new InvalidOperationException(
                    $"{first.Location} has {first.Length} bytes, and changes faster than it can be read. Keep what grows in a durable collection."
                );
            var step = first.Bytes!.Length;
            var rest = await Task.WhenAll(
                Enumerable.Range(1, (first.Length - 1) / step).Select(i => ReadAsync(i * step))
            );
            byte[] whole = [.. first.Bytes, .. rest.SelectMany(static part => part.Bytes ?? [])];
            if (Digest.Of(whole).ToHex() == first.Digest)
                return whole;
            first = await ReadAsync(0);
        }

        return first.Bytes;

        Task<StoredValue> ReadAsync(int offset) =>
            AskAsync<StoredValue>(GrainCall.ReadValue(first.Location, offset), cancellationToken);
    }
}

using static OrleansPbft.ReplicatedGrains.PrivateGrainGuard;

namespace OrleansPbft;

/// <summary>Reads the keys, states and events of replicated grains.</summary>
public static class GrainDataExtensions
{
    /// <summary>Lists the grains of a type that exist. Their class must allow <see cref="GrainData.Keys"/>.</summary>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="after"><see cref="KeyPage.Next"/> of the previous page; null for the first page.</param>
    /// <param name="limit">The maximum number of keys, from 1 to 1,000.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A page of keys, sorted by their UTF-8 bytes. A page of long keys may be shorter than the limit.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not read the keys.</exception>
    /// <exception cref="PbftOperationException">The limit is out of range, or the cluster has no such grain type.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static Task<KeyPage> ListKeysAsync<TGrain>(
        this IPbftClient client,
        string? after = null,
        int limit = 100,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<KeyPage>(client, GrainCall.ListKeys(NameOf<TGrain>(client), after, limit), cancellationToken);

    /// <summary>Finds grains by the value of a property with an <see cref="IndexedAttribute"/>.</summary>
    /// <remarks>
    /// Each page is linearizable, and confirmed by the replicas. A grain whose value changes between two pages may be on
    /// both, or on neither.
    /// </remarks>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="index">The index, as the grain's interface declares it.</param>
    /// <param name="range">The values to find. A string may be up to 256 characters long.</param>
    /// <param name="after"><see cref="IndexPage.Next"/> of the previous page; null for the first page.</param>
    /// <param name="limit">The maximum number of keys, from 1 to 1,000.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A page of keys.</returns>
    /// <exception cref="PbftIndexNotReadyException">
    /// The index is being filled. Or it lacks grains, and the range lacks <see cref="ValueRange.AllowIncomplete"/>.
    /// </exception>
    /// <exception cref="UnauthorizedAccessException">The client may not query this range.</exception>
    /// <exception cref="PbftOperationException">There is no such index, or an argument does not fit it.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    /// <exception cref="ArgumentNullException"><paramref name="index"/> or <paramref name="range"/> is null.</exception>
    public static Task<IndexPage> FindKeysAsync<TGrain>(
        this IPbftClient client,
        IndexName<TGrain> index,
        ValueRange range,
        string? after = null,
        int limit = 100,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain
    {
        ArgumentNullException.ThrowIfNull(index);
        ArgumentNullException.ThrowIfNull(range);
        return ReadAsync<IndexPage>(
            client,
            GrainCall.FindKeys(NameOf<TGrain>(client), $"{index}", range.Query, after, limit, range.AllowsIncomplete),
            cancellationToken
        );
    }

    /// <summary>Reports how far the indexes of a grain type are filled.</summary>
    /// <returns>The indexes that this client may query, sorted by name.</returns>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static Task<IReadOnlyList<IndexStatus>> ListIndexesAsync<TGrain>(
        this IPbftClient client,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<IReadOnlyList<IndexStatus>>(client, GrainCall.ListIndexes(NameOf<TGrain>(client)), cancellationToken);

    /// <summary>Lists the grains that <see cref="IndexStatus.Unindexed"/> counts, like <see cref="ListKeysAsync"/>.</summary>
    /// <returns>A page of keys, sorted by their UTF-8 bytes.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not query the whole index.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static Task<KeyPage> ListUnindexedKeysAsync<TGrain>(
        this IPbftClient client,
        IndexName<TGrain> index,
        string? after = null,
        int limit = 100,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain
    {
        ArgumentNullException.ThrowIfNull(index);
        var call = GrainCall.ListUnindexedKeys(NameOf<TGrain>(client), $"{index}", after, limit);
        return ReadAsync<KeyPage>(client, call, cancellationToken);
    }

    /// <summary>Reports a grain type's migration progress. Its class must allow <see cref="GrainData.Keys"/>.</summary>
    /// <param name="client">The client.</param>
    /// <param name="after">The <see cref="MigrationStatus.Next"/> of the previous answer; null for the first failed grains.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    /// <exception cref="UnauthorizedAccessException">The client may not list the keys.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static Task<MigrationStatus> GetMigrationStatusAsync<TGrain>(
        this IPbftClient client,
        string? after = null,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<MigrationStatus>(
            client,
            GrainCall.GetMigrationStatus(NameOf<TGrain>(client), after),
            cancellationToken
        );

    /// <summary>Checks whether a grain exists. The grain class must allow <see cref="GrainData.Keys"/>.</summary>
    /// <returns>True if fields, a state or a collection are stored for the grain.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not read this key.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static Task<bool> ExistsAsync<TGrain>(
        this IPbftClient client,
        GrainKey key,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<bool>(client, GrainCall.Exists(NameOf<TGrain>(client), key.Text), cancellationToken);

    /// <summary>Reads what is stored for a grain. Its class must allow <see cref="GrainData.State"/>.</summary>
    /// <returns>
    /// An object with each state under its name, the fields under <c>$fields</c> (<c>_city</c> as <c>city</c>), and
    /// <c>{"count":n}</c> for each collection. A state that was never written has its default. If the grain has reminders, or has sent one-way calls that have not run
    /// yet, <c>$waiting</c> lists the first 20 of each (see <c>pbft docs grain-calls waiting-work</c>). Null if the
    /// grain has none of these.
    /// </returns>
    /// <exception cref="UnauthorizedAccessException">The client may not read this grain's state.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static Task<JsonElement?> GetStateAsync<TGrain>(
        this IPbftClient client,
        GrainKey key,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        AskAsync(client, grains => grains.GetStateAsync(NameOf<TGrain>(client), key.Text, cancellationToken));

    /// <summary>Reads a page of a grain's durable collection. The class must allow <see cref="GrainData.State"/>.</summary>
    /// <typeparam name="TGrain">The grain's interface.</typeparam>
    /// <typeparam name="TEntry">The type of the elements; for a dictionary, a <see cref="KeyValuePair{TKey, TValue}"/>.</typeparam>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="key">The grain's key.</param>
    /// <param name="collection">The collection, as the grain's interface declares it.</param>
    /// <param name="range">The keys to read; null for all. For a list or a queue, it can only choose the direction.</param>
    /// <param name="after"><see cref="EntryPage{TEntry}.Next"/> of the previous page; null for the first page.</param>
    /// <param name="limit">The maximum number of entries, from 1 to 1,000.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The page, which is empty if the grain does not exist. Calls may change the collection between two pages.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not read this grain's state.</exception>
    /// <exception cref="PbftOperationException">There is no such collection, or the range, cursor or limit is invalid.</exception>
    /// <exception cref="PbftResultUnreadableException">The entries do not fit <typeparamref name="TEntry"/>.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static async Task<EntryPage<TEntry>> ReadEntriesAsync<TGrain, TEntry>(
        this IPbftClient client,
        GrainKey key,
        CollectionName<TGrain, TEntry> collection,
        ValueRange? range = null,
        string? after = null,
        int limit = 100,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain
    {
        ArgumentNullException.ThrowIfNull(collection);
        var call = GrainCall.ReadEntries(
            NameOf<TGrain>(client),
            key.Text,
            new($"{collection}", range?.Query ?? RangeQuery.All, after, limit)
        );
        return new(
            await ReadAsync<EntryPageDocument>(client, call, cancellationToken),
            Codecs.For(typeof(TGrain).Assembly).Of<TEntry>(),
            new ClientGrainFactory(client).Reader with
            {
                RequiresAllMembers = true,
            }
        );
    }

    /// <summary>
    /// Streams the events of a grain type in order, without duplicates. The grain class must allow
    /// <see cref="GrainData.Events"/>. The replicas notify the client of new events. If the cluster does not answer,
    /// the client retries for at least a minute.
    /// </summary>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="key">Only the events of the grain with this key; null for all.</param>
    /// <param name="after">The position of the last handled event; null to start with the oldest retained event.</param>
    /// <param name="cancellationToken">Ends the subscription.</param>
    /// <returns>An endless sequence of events. The exceptions are thrown during its enumeration.</returns>
    /// <exception cref="PbftEventsExpiredException">
    /// The next events were already deleted. Replicas retain the latest 16 MiB of events of each grain type. Or
    /// <paramref name="after"/> is not a position in this cluster's log, for example because a recovery lost its event.
    /// </exception>
    /// <exception cref="UnauthorizedAccessException">The client may not read these events.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    /// <example>
    /// <code>
    /// await foreach (var published in client.WatchAsync&lt;IAccount&gt;("alice"))
    /// {
    ///     if (published.TryGet&lt;Deposited&gt;(out var deposit))
    ///         Console.WriteLine($"{published.Time}: {deposit.Cents}");
    /// }
    /// </code>
    /// </example>
    public static async IAsyncEnumerable<GrainEvent> WatchAsync<TGrain>(
        this IPbftClient client,
        GrainKey? key = null,
        EventPosition? after = null,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain
    {
        var reader = new ClientGrainFactory(client).Reader;
        await using var pages = new GrainClient(client)
            .WatchAsync(NameOf<TGrain>(client), key?.Text, after, cancellationToken)
            .GetAsyncEnumerator(cancellationToken);
        while (await GrainFailure.RethrowAsync(pages.MoveNextAsync().AsTask(), reader))
        {
            foreach (var published in pages.Current.Events)
                yield return new(published, reader);
        }
    }

    /// <summary>
    /// Gets the position that precedes all future events of a grain or a grain type. To show a state with live updates,
    /// first get the position, then read the state, and then watch the events after the position.
    /// </summary>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="key">The key that you will pass to <see cref="WatchAsync"/>; null for all grains.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The position, which is usually that of the newest event.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not read these events.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static Task<EventPosition> GetLatestEventPositionAsync<TGrain>(
        this IPbftClient client,
        GrainKey? key = null,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<EventPosition>(client, GrainCall.LatestEvent(NameOf<TGrain>(client), key?.Text), cancellationToken);

    internal static Task<T> ReadAsync<T>(IPbftClient client, GrainCall call, CancellationToken cancellationToken) =>
        AskAsync(client, grains => grains.ReadAsync<T>(call, cancellationToken));

    internal static Task<T> AskAsync<T>(IPbftClient client, Func<GrainClient, Task<T>> ask) =>
        GrainFailure.RethrowAsync(ask(new(client)), new ClientGrainFactory(client).Reader);
}

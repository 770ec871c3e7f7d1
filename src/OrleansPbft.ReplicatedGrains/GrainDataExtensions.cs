using System.Runtime.CompilerServices;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft;

/// <summary>Reads the keys, states and events of replicated grains, and manages the roles of clients.</summary>
/// <remarks>
/// Grain keys are passed as text: a string, an integer in decimal notation, or a Guid. The extension of a compound key
/// follows a plus sign, as in <c>42+savings</c>.
/// </remarks>
public static class GrainDataExtensions
{
    /// <summary>Lists the grains of a type that exist. Their class must allow <see cref="GrainData.Keys"/>.</summary>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="after"><see cref="KeyPage.Next"/> of the previous page; null for the first page.</param>
    /// <param name="limit">The maximum number of keys, from 1 to 1,000.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>
    /// A page of keys, sorted by their UTF-8 bytes. A page of long keys may be shorter than the limit.
    /// </returns>
    /// <exception cref="UnauthorizedAccessException">The client may not read the keys.</exception>
    /// <exception cref="PbftOperationException">
    /// The limit is out of range, or the cluster has no such grain type.
    /// </exception>
    /// <exception cref="PbftException">
    /// The cluster did not answer, or refused the request for another reason.
    /// </exception>
    public static Task<KeyPage> ListKeysAsync<TGrain>(
        this IPbftClient client,
        string? after = null,
        int limit = 100,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<KeyPage>(client, GrainCall.ListKeys(NameOf<TGrain>(), after, limit), cancellationToken);

    /// <summary>Finds grains by the value of a property with an <see cref="IndexedAttribute"/>.</summary>
    /// <remarks>
    /// Each page is linearizable, and confirmed by the replicas. A grain whose value changes between two pages may be on
    /// both, or on neither.
    /// </remarks>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="index">The name of the property.</param>
    /// <param name="range">The wanted values. A string may have 256 characters.</param>
    /// <param name="after"><see cref="IndexPage.Next"/> of the previous page; null for the first page.</param>
    /// <param name="limit">The maximum number of keys, from 1 to 1,000.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A page of keys.</returns>
    /// <exception cref="PbftIndexNotReadyException">The index is being filled.</exception>
    /// <exception cref="UnauthorizedAccessException">The client may not query this range.</exception>
    /// <exception cref="PbftOperationException">There is no such index, or an argument does not fit it.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    /// <exception cref="ArgumentNullException"><paramref name="range"/> is null.</exception>
    public static Task<IndexPage> FindKeysAsync<TGrain>(
        this IPbftClient client,
        string index,
        ValueRange range,
        string? after = null,
        int limit = 100,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain
    {
        ArgumentNullException.ThrowIfNull(range);
        return ReadAsync<IndexPage>(
            client,
            GrainCall.FindKeys(NameOf<TGrain>(), index, range.Query, after, limit),
            cancellationToken
        );
    }

    /// <summary>Tells how far the indexes of a grain type are filled.</summary>
    /// <returns>The indexes that this client may query, sorted by name.</returns>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static Task<IReadOnlyList<IndexStatus>> ListIndexesAsync<TGrain>(
        this IPbftClient client,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<IReadOnlyList<IndexStatus>>(client, GrainCall.ListIndexes(NameOf<TGrain>()), cancellationToken);

    /// <summary>Lists the grains that <see cref="IndexStatus.Unindexed"/> counts, like <see cref="ListKeysAsync"/>.</summary>
    /// <returns>A page of keys, sorted by their UTF-8 bytes.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not query the whole index.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static Task<KeyPage> ListUnindexedKeysAsync<TGrain>(
        this IPbftClient client,
        string index,
        string? after = null,
        int limit = 100,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<KeyPage>(
            client,
            GrainCall.ListUnindexedKeys(NameOf<TGrain>(), index, after, limit),
            cancellationToken
        );

    /// <summary>Tells how far the grains of a type are migrated. The grain class must allow <see cref="GrainData.Keys"/>.</summary>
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
        ReadAsync<MigrationStatus>(client, GrainCall.GetMigrationStatus(NameOf<TGrain>(), after), cancellationToken);

    /// <summary>Checks whether a grain exists. The grain class must allow <see cref="GrainData.Keys"/>.</summary>
    /// <returns>True if fields, a state or a collection are stored for the grain.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not read this key.</exception>
    /// <exception cref="PbftException">
    /// The cluster did not answer, or refused the request for another reason.
    /// </exception>
    public static Task<bool> ExistsAsync<TGrain>(
        this IPbftClient client,
        string key,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<bool>(client, GrainCall.Exists(NameOf<TGrain>(), key), cancellationToken);

    /// <summary>Reads what is stored for a grain. Its class must allow <see cref="GrainData.State"/>.</summary>
    /// <returns>
    /// An object with each state under its name, the fields under <c>$fields</c>, and <c>{"count":n}</c> for each
    /// collection. If the grain has reminders, or has sent one-way calls that have not run yet, <c>$waiting</c> lists
    /// the first 20 of each (see <c>pbft docs grain-calls waiting-work</c>). Null if the grain has none of these.
    /// </returns>
    /// <exception cref="UnauthorizedAccessException">The client may not read this grain's state.</exception>
    /// <exception cref="PbftException">
    /// The cluster did not answer, or refused the request for another reason.
    /// </exception>
    public static Task<JsonElement?> GetStateAsync<TGrain>(
        this IPbftClient client,
        string key,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<JsonElement?>(client, GrainCall.GetState(NameOf<TGrain>(), key), cancellationToken);

    /// <summary>Reads a page of a grain's durable collection. The class must allow <see cref="GrainData.State"/>.</summary>
    /// <typeparam name="TGrain">The grain's interface.</typeparam>
    /// <typeparam name="TEntry">The type of the elements; for a dictionary, a <see cref="KeyValuePair{TKey, TValue}"/>.</typeparam>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="key">The grain's key.</param>
    /// <param name="collection">The name in the collection's <c>[FromKeyedServices]</c>.</param>
    /// <param name="range">The keys to read; null for all. For a list or a queue, it can only choose the direction.</param>
    /// <param name="after"><see cref="EntryPage{TEntry}.Next"/> of the previous page; null for the first page.</param>
    /// <param name="limit">The maximum number of entries, from 1 to 1,000.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The page, which is empty if the grain does not exist. Calls may change the collection between two pages.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not read this grain's state.</exception>
    /// <exception cref="PbftOperationException">There is no such collection, or the range, cursor or limit is invalid.</exception>
    /// <exception cref="PbftResultUnreadableException">The entries do not fit <typeparamref name="TEntry"/>.</exception>
    /// <exception cref="PbftException">
    /// The cluster did not answer, or refused the request for another reason.
    /// </exception>
    public static async Task<EntryPage<TEntry>> ReadEntriesAsync<TGrain, TEntry>(
        this IPbftClient client,
        string key,
        string collection,
        ValueRange? range = null,
        string? after = null,
        int limit = 100,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain
    {
        var call = GrainCall.ReadEntries(
            NameOf<TGrain>(),
            key,
            new(collection, range?.Query ?? RangeQuery.All, after, limit)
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
    /// <param name="after">
    /// The position of the last handled event; null to start with the oldest retained event.
    /// </param>
    /// <param name="cancellationToken">Ends the subscription.</param>
    /// <returns>An endless sequence of events. The exceptions are thrown during its enumeration.</returns>
    /// <exception cref="PbftEventsExpiredException">
    /// The next events were already deleted. Replicas retain the latest 16 MiB of events of each grain type. Or
    /// <paramref name="after"/> is of another history, such as from before a recovery that has lost its event.
    /// </exception>
    /// <exception cref="UnauthorizedAccessException">The client may not read these events.</exception>
    /// <exception cref="PbftException">
    /// The cluster did not answer, or refused the request for another reason.
    /// </exception>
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
        string? key = null,
        EventPosition? after = null,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain
    {
        var reader = new ClientGrainFactory(client).Reader;
        await using var pages = new GrainClient(client)
            .WatchAsync(NameOf<TGrain>(), key, after, cancellationToken)
            .GetAsyncEnumerator(cancellationToken);
        while (await GrainFailure.RethrowAsync(pages.MoveNextAsync().AsTask(), reader))
        {
            foreach (var published in pages.Current.Events)
                yield return new(published, reader);
        }
    }

    /// <summary>
    /// Gets the position after which the future events of a grain or a grain type come. To show a state with live
    /// updates, first get the position, then read the state, and then watch the events after the position.
    /// </summary>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="key">The key that you will pass to <see cref="WatchAsync"/>; null for all grains.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The position, which is usually that of the newest event.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not read these events.</exception>
    /// <exception cref="PbftException">
    /// The cluster did not answer, or refused the request for another reason.
    /// </exception>
    public static Task<EventPosition> GetLatestEventPositionAsync<TGrain>(
        this IPbftClient client,
        string? key = null,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<EventPosition>(client, GrainCall.LatestEvent(NameOf<TGrain>(), key), cancellationToken);

    /// <summary>Gives a client a name, or replaces its roles.</summary>
    /// <remarks>A domain gives a name only with <see cref="EnrollAsync"/>. To rename a client, remove its name first.</remarks>
    /// <param name="authority">A client that the cluster's configuration names as a role authority.</param>
    /// <param name="client">The client that receives the name and the roles.</param>
    /// <param name="name">
    /// A name that no other client has: 1 to 64 ASCII letters, digits and the signs <c>- _ . :</c>, including
    /// one <c>@</c> and the authority's domain at the end. An authority without a domain may leave those out.
    /// </param>
    /// <param name="roles">Up to 32 roles, each in the same format as a name.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A task that completes when the replicas have executed the change.</returns>
    /// <exception cref="UnauthorizedAccessException">
    /// <paramref name="authority"/> is not a role authority, or the change reaches beyond its domain and roles.
    /// </exception>
    /// <exception cref="PbftOperationException">
    /// The name is another key's or a server's user's, the key has another name or has not consented to this one, or the
    /// name or the roles are invalid.
    /// </exception>
    /// <exception cref="PbftException">
    /// The cluster did not answer, or refused the request for another reason.
    /// </exception>
    public static Task SetRolesAsync(
        this IPbftClient authority,
        ClientId client,
        string name,
        IEnumerable<string> roles,
        CancellationToken cancellationToken = default
    ) => ChangeAsync(authority, GrainCall.SetRoles($"{client}", name, [.. roles]), cancellationToken);

    /// <summary>
    /// Takes a key into the authority's domain for ever, and gives it a name and roles. If the cluster serves only
    /// listed clients, also lists the key. After a failure you can repeat the call.
    /// </summary>
    /// <param name="authority">A client with the key of a role authority.</param>
    /// <param name="consent">The key's consent to exactly this name.</param>
    /// <param name="name">
    /// The name of whoever has sent the consent, from your own records and never from <see cref="KeyConsent.Name"/>. See
    /// <see cref="SetRolesAsync"/>.
    /// </param>
    /// <param name="roles">Up to 32 of the domain's roles.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A task that completes when the key can call under its name.</returns>
    /// <inheritdoc cref="SetRolesAsync" path="/exception"/>
    public static async Task EnrollAsync(
        this PbftClient authority,
        KeyConsent consent,
        string name,
        IEnumerable<string> roles,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(authority);
        ArgumentNullException.ThrowIfNull(consent);
        ArgumentNullException.ThrowIfNull(name);
        await ChangeAsync(authority, GrainCall.SetRoles($"{consent}", name, [.. roles]), cancellationToken);
        await ClientListClient.AllowNamedAsync(authority, consent, name, cancellationToken);
    }

    /// <summary>
    /// Like <see cref="EnrollAsync"/>, for the key of a <see cref="SigningClient"/>. The key is not listed. Instead, any
    /// client with a name in its domain may relay its calls, until its name is removed.
    /// </summary>
    /// <inheritdoc cref="EnrollAsync"/>
    public static Task EnrollUserAsync(
        this IPbftClient authority,
        KeyConsent consent,
        string name,
        IEnumerable<string> roles,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(authority);
        ArgumentNullException.ThrowIfNull(consent);
        return ChangeAsync(
            authority,
            GrainCall.SetRoles($"{consent}", name, [.. roles], isRelayed: true),
            cancellationToken
        );
    }

    /// <summary>
    /// Like <see cref="EnrollUserAsync"/>, for a user for whom a server has acted so far. No server can act for that name
    /// again. The key inherits what the server has set up, and <see cref="ClientInfo.IsMovedFromServer"/> says so for ever.
    /// </summary>
    /// <inheritdoc cref="EnrollAsync"/>
    public static Task MoveUserAsync(
        this IPbftClient authority,
        KeyConsent consent,
        string name,
        IEnumerable<string> roles,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(authority);
        ArgumentNullException.ThrowIfNull(consent);
        return ChangeAsync(
            authority,
            GrainCall.SetRoles($"{consent}", name, [.. roles], isRelayed: true, movesUser: true),
            cancellationToken
        );
    }

    /// <summary>
    /// Lets a named client make calls on behalf of users, with <see cref="UserClientExtensions.ForUser"/>.
    /// </summary>
    /// <param name="authority">A client with the key of a role authority.</param>
    /// <param name="client">The client, such as a web server.</param>
    /// <param name="users">
    /// The users' domain and the roles that they may have. This replaces an earlier grant, and null revokes the grant.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>A task that completes when the replicas have executed the change.</returns>
    /// <exception cref="UnauthorizedAccessException">
    /// <paramref name="authority"/> is not a role authority, or the change reaches beyond its domain and roles.
    /// </exception>
    /// <exception cref="PbftOperationException">The client has no name, or the grant is malformed.</exception>
    /// <exception cref="PbftException">
    /// The cluster did not answer, or refused the request for another reason.
    /// </exception>
    public static Task AllowUsersAsync(
        this IPbftClient authority,
        ClientId client,
        UserGrant? users,
        CancellationToken cancellationToken = default
    ) => ChangeAsync(authority, GrainCall.AllowUsers($"{client}", users), cancellationToken);

    /// <summary>
    /// Removes a client's name, its roles, and its right to call on behalf of users. Does nothing if the client has no
    /// name.
    /// </summary>
    /// <returns>A task that completes when the replicas have executed the change.</returns>
    /// <exception cref="UnauthorizedAccessException">
    /// <paramref name="authority"/> is not a role authority, or the change reaches beyond its domain and roles.
    /// </exception>
    /// <exception cref="PbftException">
    /// The cluster did not answer, or refused the request for another reason.
    /// </exception>
    public static Task RemoveRolesAsync(
        this IPbftClient authority,
        ClientId client,
        CancellationToken cancellationToken = default
    ) => ChangeAsync(authority, GrainCall.RemoveRoles($"{client}"), cancellationToken);

    /// <summary>Lists all clients that have a name.</summary>
    /// <returns>The clients with their names and roles, sorted by id.</returns>
    /// <exception cref="UnauthorizedAccessException">
    /// <paramref name="authority"/> is neither a role authority nor a member.
    /// </exception>
    /// <exception cref="PbftException">
    /// The cluster did not answer, or refused the request for another reason.
    /// </exception>
    public static Task<IReadOnlyList<ClientInfo>> ListRolesAsync(
        this IPbftClient authority,
        CancellationToken cancellationToken = default
    ) => AskAsync(authority, grains => grains.ListClientsAsync(cancellationToken));

    /// <summary>Gets the name and the roles of this client, or of the user on whose behalf it calls.</summary>
    /// <remarks>A <see cref="SigningClient"/> verifies the answer's receipt. Its relay refuses a key that has no name.</remarks>
    /// <returns>The name and roles; null if the role authority has not named the client.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not call on behalf of its user.</exception>
    /// <exception cref="PbftException">
    /// The cluster did not answer, or refused the request for another reason.
    /// </exception>
    public static Task<ClientInfo?> GetOwnRolesAsync(
        this IPbftClient client,
        CancellationToken cancellationToken = default
    ) => ReadAsync<ClientInfo?>(client, GrainCall.WhoAmI, cancellationToken);

    private static string NameOf<TGrain>() => GrainInterface.Of(typeof(TGrain)).Name;

    private static Task<T> ReadAsync<T>(IPbftClient client, GrainCall call, CancellationToken cancellationToken) =>
        AskAsync(client, grains => grains.ReadAsync<T>(call, cancellationToken));

    private static Task<GrainAnswer> ChangeAsync(
        IPbftClient client,
        GrainCall call,
        CancellationToken cancellationToken
    ) => AskAsync(client, grains => grains.AskAsync(call, isReadOnly: false, cancellationToken));

    private static Task<T> AskAsync<T>(IPbftClient client, Func<GrainClient, Task<T>> ask) =>
        GrainFailure.RethrowAsync(ask(new(client)), new ClientGrainFactory(client).Reader);
}

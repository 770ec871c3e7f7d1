using System.Runtime.CompilerServices;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft;

/// <summary>Reads the keys, states and events of replicated grains, and manages the roles of clients.</summary>
/// <remarks>
/// Each method throws <see cref="UnauthorizedAccessException"/> if the replicas do not let this client do that, and a
/// <see cref="PbftException"/> for any other failure. A key is text: a string, a decimal number or a Guid, and after a
/// plus sign the extension of a compound key.
/// </remarks>
public static class GrainDataExtensions
{
    /// <summary>Lists the grains of a type that exist. Their class must allow <see cref="GrainData.Keys"/>.</summary>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="after"><see cref="KeyPage.Next"/> of the previous page; null for the first page.</param>
    /// <param name="limit">How many keys at most, from 1 to 1,000.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public static Task<KeyPage> ListKeysAsync<TGrain>(
        this IPbftClient client,
        string? after = null,
        int limit = 100,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<KeyPage>(client, GrainCall.ListKeys(NameOf<TGrain>(), after, limit), cancellationToken);

    /// <summary>True if anything is stored for a grain. Its class must allow <see cref="GrainData.Keys"/>.</summary>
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
    /// collection. Null if the grain does not exist.
    /// </returns>
    public static Task<JsonElement?> GetStateAsync<TGrain>(
        this IPbftClient client,
        string key,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<JsonElement?>(client, GrainCall.GetState(NameOf<TGrain>(), key), cancellationToken);

    /// <summary>
    /// Streams the events of a grain type in order, each once. Their class must allow <see cref="GrainData.Events"/>.
    /// The replicas tell it when there are new ones. It retries for at least a minute if the cluster does not answer.
    /// </summary>
    /// <param name="client">The client that signs the read.</param>
    /// <param name="key">Only the events of the grain with this key; null for all.</param>
    /// <param name="after">The position of the last handled event; null for the oldest that is kept.</param>
    /// <param name="cancellationToken">Ends the subscription.</param>
    /// <exception cref="PbftEventsExpiredException">
    /// The next events have left the last 16 MiB of their type.
    /// </exception>
    /// <exception cref="PbftOperationException"><paramref name="after"/> is beyond the newest event.</exception>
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
    /// Gets the position of the newest event of a grain type. To show a state with live updates, get this, then read
    /// the state, and then watch after this position.
    /// </summary>
    public static Task<EventPosition> GetLatestEventPositionAsync<TGrain>(
        this IPbftClient client,
        CancellationToken cancellationToken = default
    )
        where TGrain : IReplicatedGrain =>
        ReadAsync<EventPosition>(client, GrainCall.LatestEvent(NameOf<TGrain>()), cancellationToken);

    /// <summary>Replaces the name and the roles of a client.</summary>
    /// <param name="authority">A client with the key of the cluster's role authority.</param>
    /// <param name="client">The client that gets them.</param>
    /// <param name="name">Unique; 1 to 64 ASCII letters, digits and the signs <c>- _ . @ :</c>.</param>
    /// <param name="roles">Up to 32, with the same characters as a name.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public static Task SetRolesAsync(
        this IPbftClient authority,
        ClientId client,
        string name,
        IEnumerable<string> roles,
        CancellationToken cancellationToken = default
    ) => ChangeAsync(authority, GrainCall.SetRoles($"{client}", name, [.. roles]), cancellationToken);

    /// <summary>Lets a named client call for users, with <see cref="UserClientExtensions.ForUser"/>.</summary>
    /// <param name="authority">A client with the key of the cluster's role authority.</param>
    /// <param name="client">The client, such as a web server.</param>
    /// <param name="users">It replaces an earlier grant. Null takes that away.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public static Task AllowUsersAsync(
        this IPbftClient authority,
        ClientId client,
        UserGrant? users,
        CancellationToken cancellationToken = default
    ) => ChangeAsync(authority, GrainCall.AllowUsers($"{client}", users), cancellationToken);

    /// <summary>Removes the name, the roles and the users of a client. Only the role authority can.</summary>
    public static Task RemoveRolesAsync(
        this IPbftClient authority,
        ClientId client,
        CancellationToken cancellationToken = default
    ) => ChangeAsync(authority, GrainCall.RemoveRoles($"{client}"), cancellationToken);

    /// <summary>Lists all clients that have a name, in the order of their ids. Only the role authority can.</summary>
    public static Task<IReadOnlyList<ClientInfo>> ListRolesAsync(
        this IPbftClient authority,
        CancellationToken cancellationToken = default
    ) =>
        GrainFailure.RethrowAsync(
            new GrainClient(authority).ListClientsAsync(cancellationToken),
            new ClientGrainFactory(authority).Reader
        );

    /// <summary>Gets the name and the roles of this client; null if it has none.</summary>
    public static Task<ClientInfo?> GetOwnRolesAsync(
        this IPbftClient client,
        CancellationToken cancellationToken = default
    ) => ReadAsync<ClientInfo?>(client, GrainCall.WhoAmI, cancellationToken);

    private static string NameOf<TGrain>() => GrainInterface.Of(typeof(TGrain)).Name;

    private static Task<T> ReadAsync<T>(IPbftClient client, GrainCall call, CancellationToken cancellationToken) =>
        GrainFailure.RethrowAsync(
            new GrainClient(client).ReadAsync<T>(call, cancellationToken),
            new ClientGrainFactory(client).Reader
        );

    private static Task<GrainAnswer> ChangeAsync(
        IPbftClient client,
        GrainCall call,
        CancellationToken cancellationToken
    ) =>
        GrainFailure.RethrowAsync(
            new GrainClient(client).AskAsync(call, isReadOnly: false, cancellationToken),
            new ClientGrainFactory(client).Reader
        );
}

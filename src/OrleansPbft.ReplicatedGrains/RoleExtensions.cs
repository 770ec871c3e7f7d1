using static OrleansPbft.GrainDataExtensions;

namespace OrleansPbft;

/// <summary>Enrolls clients and users, and manages their names and roles (see <c>pbft docs clusters</c>).</summary>
public static class RoleExtensions
{
    /// <summary>Assigns a name to a client, or replaces its roles.</summary>
    /// <remarks>A domain assigns names by <see cref="EnrollClientAsync"/>. To rename, remove the name first.</remarks>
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
    /// The name belongs to another key or to a server's user, the key has another name or has not consented to this
    /// one, or the name or the roles are invalid.
    /// </exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static Task SetRolesAsync(
        this IPbftClient authority,
        ClientId client,
        string name,
        IEnumerable<string> roles,
        CancellationToken cancellationToken = default
    ) => ChangeAsync(authority, GrainCall.SetRoles($"{client}", name, [.. roles]), cancellationToken);

    /// <summary>
    /// Enrolls the key of a <see cref="PbftClient"/>, which connects to the replicas itself. The key permanently joins
    /// the authority's domain, and receives a name and roles. If the cluster serves only listed clients, the key is
    /// also added to the access list. After a failure you can repeat the call.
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
    public static async Task EnrollClientAsync(
        this IPbftClient authority,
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
    /// Enrolls the key of a <see cref="SigningClient"/>, which reaches the replicas only through a relay. The key is not
    /// added to the access list. Any client with a name in its domain may relay its calls, until its name is removed.
    /// </summary>
    /// <inheritdoc cref="EnrollClientAsync"/>
    public static Task EnrollSigningUserAsync(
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
    /// Like <see cref="EnrollSigningUserAsync"/>, for a user whom a server has represented. No server can use that name
    /// again. The key inherits the server's setup, and <see cref="ClientInfo.IsMovedFromServer"/> stays true.
    /// </summary>
    /// <inheritdoc cref="EnrollClientAsync"/>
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

    /// <summary>Lets a named client make calls on behalf of users, with <see cref="UserClientExtensions.ForUser"/>.</summary>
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
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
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
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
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
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static Task<IReadOnlyList<ClientInfo>> ListRolesAsync(
        this IPbftClient authority,
        CancellationToken cancellationToken = default
    ) => AskAsync(authority, grains => grains.ListClientsAsync(cancellationToken));

    /// <summary>Gets the name and the roles of this client, or of the user on whose behalf it calls.</summary>
    /// <remarks>A <see cref="SigningClient"/> verifies the answer's receipt. Its relay refuses a key that has no name.</remarks>
    /// <returns>The name and roles; null if the role authority has not named the client.</returns>
    /// <exception cref="UnauthorizedAccessException">The client may not call on behalf of its user.</exception>
    /// <exception cref="PbftException">The cluster did not answer, or refused the request for another reason.</exception>
    public static Task<ClientInfo?> GetOwnRolesAsync(
        this IPbftClient client,
        CancellationToken cancellationToken = default
    ) => ReadAsync<ClientInfo?>(client, GrainCall.WhoAmI, cancellationToken);

    private static Task<GrainAnswer> ChangeAsync(
        IPbftClient client,
        GrainCall call,
        CancellationToken cancellationToken
    ) => AskAsync(client, grains => grains.AskAsync(call, isReadOnly: false, cancellationToken));
}

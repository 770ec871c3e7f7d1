using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The caller that made a one-way call or a stream subscription, saved for the work that runs later. The caller's
/// rights may be revoked meanwhile, so <see cref="ClientDirectory.Readmit"/> must check them again before use.
/// </summary>
/// <param name="Client">The id of the key that signed.</param>
/// <param name="User">
/// The user on whose behalf the client called, with the user's effective roles at that time; null if there was no user.
/// </param>
internal sealed record StoredCaller(string Client, GrainUser? User);

/// <summary>
/// Stores the names and roles of clients. They are assigned by the role authority: the clients that the cluster's
/// configuration allows to do so.
/// </summary>
internal sealed class ClientDirectory(ServiceState state)
{
    public const string ById = "~client/";
    private const string ByName = "~client-name/";
    private const int MaxRoles = 32;
    private const int MaxChars = 64;
    private const int MaxUserChars = 320;
    private const int PageSize = 8; // so that a page stays within the size limit of a reply

    public ClientInfo? Find(ClientId client) => state.Get<ClientInfo>($"{ById}{client}");

    public bool Contains(ClientId client) => state.Contains($"{ById}{client}");

    /// <summary>Lists the next page of clients, by id. It is empty after the last client.</summary>
    public ClientInfo[] List(string after) =>
        [.. state.Keys(ById, after + '\0').Take(PageSize).Select(id => state.Get<ClientInfo>(ById + id)!)];

    /// <exception cref="OperationRejectedException">A name or role is malformed, or the name is in use.</exception>
    public void Set(ClientId client, string name, string[] roles)
    {
        if (roles.Length > MaxRoles || !roles.Append(name).All(IsName))
            throw new OperationRejectedException(
                $"A name or role has 1 to {MaxChars} ASCII letters, digits and the signs - _ . @ :, and a client has at most {MaxRoles} roles."
            );
        var users = Find(client)?.Users;
        Remove(client);
        if (state.Get<string>(ByName + name) is { } other)
            throw new OperationRejectedException(
                $"The client {other} has the name {name}. Remove that client first, or choose another name."
            );
        state.Put(ByName + name, $"{client}");
        state.Put($"{ById}{client}", new ClientInfo($"{client}", name, Sort(roles)) { Users = users });
    }

    /// <summary>
    /// Sets the grant that lets a client, such as a web server, call on behalf of the users of one domain. Null revokes
    /// the grant.
    /// </summary>
    /// <exception cref="OperationRejectedException">The client has no name, or the grant is malformed.</exception>
    public void AllowUsers(ClientId client, UserGrant? users)
    {
        var known = Find(client)
            ?? throw new OperationRejectedException($"The client {client} has no name. Give it one first.");
        if (
            users is not null
            && (
                users.Roles.Count > MaxRoles
                || !users.Roles.Append(users.Domain).All(IsName)
                || users.Domain.Contains('@')
            )
        )
            throw new OperationRejectedException(
                $"A domain or role has 1 to {MaxChars} ASCII letters, digits and the signs - _ . :, and a grant has at most {MaxRoles} roles."
            );
        state.Put(
            $"{ById}{client}",
            known with
            {
                Users = users is null ? null : users with { Roles = Sort(users.Roles) },
            }
        );
    }

    /// <summary>
    /// Checks that a client may call on behalf of a user. Returns the user with only the roles that the client may
    /// grant.
    /// </summary>
    /// <exception cref="UnauthorizedAccessException">The client may not call for this user.</exception>
    public ClientInfo Admit(ClientId client, GrainUser user) =>
        TryAdmit(client, user, out var problem)
        ?? throw new UnauthorizedAccessException($"The client {client} may not call for this user. {problem}");

    /// <summary>Checks a stored caller as if the caller called now, so that a revocation also reaches queued work.</summary>
    /// <param name="listed">The clients that may use the cluster; null if all may.</param>
    /// <returns>Null if the client is no longer listed, or may no longer call for the user.</returns>
    public (ClientId Client, ClientInfo? User)? Readmit(StoredCaller? caller, IClientList? listed)
    {
        if (caller is null || !ClientId.TryParse(caller.Client, out var client) || listed?.Allows(client) == false)
            return null;
        if (caller.User is null)
            return (client, null);
        return TryAdmit(client, caller.User, out _) is { } user ? (client, user) : null;
    }

    public void Remove(ClientId client)
    {
        if (Find(client) is not { } known)
            return;
        state.Delete(ByName + known.Name);
        state.Delete($"{ById}{client}");
    }

    private ClientInfo? TryAdmit(ClientId client, GrainUser user, out string? problem)
    {
        var at = user.Name.LastIndexOf('@');
        var grant = Find(client)?.Users;
        problem =
            grant is null
                ? "It may call for no user. The role authority can allow that, with AllowUsersAsync or 'pbft grains roles users'."
            : user.Name[(at + 1)..] != grant.Domain ? $"The names of its users end with @{grant.Domain}."
            : at < 1 || user.Name.Length > MaxUserChars || user.Name.Any(char.IsControl)
                ? $"A user's name has at most {MaxUserChars} characters, and no control characters."
            : state.Contains(ByName + user.Name) ? "A client has that name."
            : null;
        return problem is null ? new($"{client}", user.Name, [.. grant!.Roles.Intersect(user.Roles)]) : null;
    }

    private static string[] Sort(IEnumerable<string> roles) => [.. roles.Distinct().Order(StringComparer.Ordinal)];

    private static bool IsName(string? text) =>
        text?.Length is > 0 and <= MaxChars
        && text.All(static character =>
            char.IsAsciiLetterOrDigit(character) || character is '-' or '_' or '.' or '@' or ':'
        );
}

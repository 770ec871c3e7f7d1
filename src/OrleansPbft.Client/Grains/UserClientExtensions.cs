using System.Security.Claims;
using OrleansPbft.Client;

namespace OrleansPbft;

/// <summary>Lets a web server call grains for its users (docs/guides/users.md).</summary>
public static class UserClientExtensions
{
    /// <summary>
    /// Gets a client whose grain calls have the name and the roles of a user, in place of its own. The replicas refuse
    /// them unless the role authority has given this client a <see cref="UserGrant"/> for the domain.
    /// </summary>
    /// <param name="client">The client that signs the calls.</param>
    /// <param name="user">
    /// Who has logged in. Its name is its claim <see cref="ClaimTypes.NameIdentifier"/>, or else <c>sub</c>, or else its
    /// <see cref="ClaimsIdentity.Name"/>. Of its roles, only those count that the grant has.
    /// </param>
    /// <param name="domain">The domain of the grant. Grains see the name <c>NAME@domain</c>.</param>
    /// <returns>
    /// A client that never has the rights of <paramref name="client"/> itself. Calls of services other than the
    /// replicated grains throw <see cref="NotSupportedException"/>, and receipts show only the calls of this user.
    /// </returns>
    /// <exception cref="UnauthorizedAccessException">Nobody has logged in, or the user has no name.</exception>
    public static IPbftClient ForUser(this IPbftClient client, ClaimsPrincipal user, string domain)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(user);
        ArgumentException.ThrowIfNullOrEmpty(domain);
        var identities = user.Identities.Where(static one => one.IsAuthenticated).ToArray();
        var name = identities
            .Select(static one => (one.FindFirst(ClaimTypes.NameIdentifier) ?? one.FindFirst("sub"))?.Value ?? one.Name)
            .FirstOrDefault(static one => !string.IsNullOrEmpty(one))
            ?? throw new UnauthorizedAccessException("Nobody has logged in, or the user has no name.");
        var roles = identities.SelectMany(static one => one.FindAll(one.RoleClaimType)).Select(static one => one.Value);
        return new UserClient(client, new($"{name}@{domain}", [.. roles.Distinct().Order(StringComparer.Ordinal)]));
    }
}

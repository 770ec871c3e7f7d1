using System.Security.Claims;

namespace OrleansPbft;

/// <summary>Lets a web server call grains for its users (see <c>pbft docs domains</c>).</summary>
public static class UserClientExtensions
{
    /// <summary>
    /// Gets a client whose grain calls carry the name and the roles of a user instead of the client's own. The replicas
    /// refuse such calls unless a role authority has assigned this client a <see cref="UserGrant"/> for the domain.
    /// </summary>
    /// <param name="client">The client that signs the calls.</param>
    /// <param name="user">
    /// The authenticated user. The user's name is the claim <see cref="ClaimTypes.NameIdentifier"/>, or else the claim
    /// <c>sub</c>, or else <see cref="ClaimsIdentity.Name"/>. Roles that are not in the grant are ignored.
    /// </param>
    /// <param name="domain">
    /// The name of a group of users, such as <c>bank-a</c>, which must equal the grant's
    /// <see cref="UserGrant.Domain"/>. Grains see the user's name as <c>NAME@domain</c>. An <c>@</c> or a <c>%</c>
    /// in NAME is written as <c>%40</c> or <c>%25</c>, as in RFC 7565.
    /// </param>
    /// <returns>
    /// A client that never has the rights of <paramref name="client"/> itself. Calls of services other than the
    /// replicated grains throw <see cref="NotSupportedException"/>. A <see cref="Receipt"/> shows the call only if this
    /// user made it.
    /// </returns>
    /// <exception cref="UnauthorizedAccessException">The user is not authenticated, or has no name.</exception>
    /// <exception cref="ArgumentException">The domain is null or empty.</exception>
    /// <example>
    /// <code>
    /// var asUser = client.ForUser(httpContext.User, "bank-a");
    /// await asUser.GetGrain&lt;IAccount&gt;("alice").Deposit(100);
    /// </code>
    /// </example>
    public static IPbftClient ForUser(this IPbftClient client, ClaimsPrincipal user, string domain)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(user);
        ArgumentException.ThrowIfNullOrEmpty(domain);
        var identities = user.Identities.Where(static identity => identity.IsAuthenticated).ToArray();
        var name = identities
            .Select(static identity =>
                (identity.FindFirst(ClaimTypes.NameIdentifier) ?? identity.FindFirst("sub"))?.Value ?? identity.Name
            )
            .FirstOrDefault(static candidate => !string.IsNullOrEmpty(candidate))
            ?? throw new UnauthorizedAccessException("Nobody has logged in, or the user has no name.");
        var roles = identities
            .SelectMany(static identity => identity.FindAll(identity.RoleClaimType))
            .Select(static claim => claim.Value);
        return new UserClient(client, GrainUser.Of(name, domain, roles));
    }
}

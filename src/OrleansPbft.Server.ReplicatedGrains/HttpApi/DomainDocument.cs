namespace OrleansPbft.Server;

/// <summary>A domain with its role authority.</summary>
/// <param name="Name">What follows the @ in the domain's names; null for an authority that may assign any name.</param>
/// <param name="Member">The member to which the domain belongs; null if it has none.</param>
/// <param name="Keys">The client ids of the authority.</param>
/// <param name="Roles">The roles that the authority may assign; null for all.</param>
internal sealed record DomainDocument(string? Name, string? Member, string[] Keys, string[]? Roles)
{
    public static DomainDocument[] AllOf(RoleAuthorityList authority) =>
        authority.Unconfined.IsEmpty
            ?
            [
                .. authority.Domains.Select(static domain => new DomainDocument(
                    domain.Name,
                    domain.Member,
                    Format(domain.Keys),
                    [.. domain.Roles]
                )),
            ]
            : [new(Name: null, Member: null, Format(authority.Unconfined), Roles: null)];

    private static string[] Format(IEnumerable<ClientId> keys) => [.. keys.Select(static key => $"{key}")];
}

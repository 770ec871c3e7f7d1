namespace OrleansPbft;

/// <summary>The keys that may assign the names and roles of one domain (see <c>pbft docs domains</c>).</summary>
public sealed class RoleAuthorityOptions
{
    internal const string Malformed = "RoleAuthority must be client ids with commas, or domains with semicolons. ";

    /// <summary>A name's part after <c>@</c>: 1 to 64 lowercase letters, digits, dots, dashes or underscores.</summary>
    /// <value>
    /// Null by default, which lets the keys assign any name and role. Either all authorities have a domain, or none.
    /// </value>
    public string? Domain { get; set; }

    /// <summary>The ids of the keys, such as <see cref="KeyPair.ClientId"/>. Any one key is sufficient.</summary>
    public IReadOnlyList<ClientId> Keys { get; set; } = [];

    /// <summary>The roles that may be assigned in the domain. Must be empty without a <see cref="Domain"/>.</summary>
    public IReadOnlyList<string> Roles { get; set; } = [];

    /// <inheritdoc cref="Services.Domain.Member"/>
    private string? Member { get; init; }

    internal static RoleAuthorityOptions[] Of(RoleAuthorityList list) =>
        list.Unconfined.IsEmpty
            ?
            [
                .. list.Domains.Select(static domain => new RoleAuthorityOptions
                {
                    Domain = domain.Name,
                    Member = domain.Member,
                    Keys = domain.Keys,
                    Roles = domain.Roles,
                }),
            ]
            : [new() { Keys = list.Unconfined }];

    /// <summary>Lists what the text of a setting could not express, or would merge.</summary>
    internal static IEnumerable<string> FindProblems(IReadOnlyList<RoleAuthorityOptions> authorities)
    {
        foreach (var authority in authorities)
        {
            if (authority is { Domain: null } and ({ Keys: [] } or { Roles: [_, ..] }))
                yield return "A role authority without a Domain must have Keys, and no Roles.";
            if (authority.Domain is { } domain && !Services.Domain.IsName(domain))
                yield return $"The domain '{domain}' must consist of {Services.Domain.NameRule}.";
            foreach (var role in authority.Roles.Where(static role => !Services.Domain.IsRole(role)))
                yield return $"The role '{role}' must consist of {Services.Domain.RoleRule}.";
        }

        foreach (var same in authorities.GroupBy(static authority => authority.Domain))
        {
            if (same.Key is not null && same.Count() > 1)
                yield return $"RoleAuthorities lists the domain '{same.Key}' twice. Put its keys and roles into one entry.";
        }
    }

    /// <summary>Formats the authority for <see cref="RoleAuthorityList.Parse"/>, which also validates it.</summary>
    internal string ToSetting() =>
        Domain is null && Roles is []
            ? string.Join(',', Keys)
            : $"{new Domain(Domain ?? "") { Member = Member, Keys = [.. Keys], Roles = [.. Roles] }}";
}

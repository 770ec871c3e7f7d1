namespace OrleansPbft.Services;

/// <summary>
/// The names of one organisation, such as <c>ada@bank</c> in the domain <c>bank</c>, with the keys that may give them.
/// </summary>
internal sealed record Domain(string Name)
{
    public const string NameRule = "1 to 64 small letters, digits, dots, dashes and underscores";
    public const string RoleRule = "1 to 64 ASCII letters, digits and the signs - _ . @ :";

    /// <summary>The member to which the domain belongs for ever; null in a local cluster.</summary>
    public string? Member { get; init; }

    /// <summary>The domain's role authority, in ascending order. Each key acts alone.</summary>
    public ImmutableArray<ClientId> Keys { get; init; } = [];

    /// <summary>The only roles that the domain's names can have, in ordinal order.</summary>
    public ImmutableArray<string> Roles { get; init; } = [];

    /// <summary>The fields that are not empty, as <see cref="With"/> reads them.</summary>
    public IEnumerable<(string Field, string Value)> Fields =>
        new (string Field, string Value)[]
        {
            ("member", Member ?? ""),
            ("keys", string.Join(',', Keys)),
            ("roles", string.Join(',', Roles)),
        }.Where(static pair => pair.Value.Length > 0);

    public static bool IsName(string name) => IClientList.IsName(name) && !name.Any(char.IsAsciiLetterUpper);

    public static bool IsRole(string? role) =>
        role?.Length is > 0 and <= 64
        && role.All(static sign => char.IsAsciiLetterOrDigit(sign) || sign is '-' or '_' or '.' or '@' or ':');

    /// <summary>Gets what follows the first @ of a client's or user's name; null if it has none.</summary>
    public static string? In(string name) => name.Split('@', 2) is [_, var domain] ? domain : null;

    /// <exception cref="FormatException">The field is unknown, or its value is malformed.</exception>
    public Domain With(string field, string value) =>
        field switch
        {
            "member" => IClientList.IsName(value)
                ? this with
                {
                    Member = value,
                }
                : throw BuiltInError.Malformed("member-name-malformed"),
            "keys" => this with { Keys = RoleAuthorityList.ParseKeys(value) },
            "roles" => value.Split(',', StringSplitOptions.RemoveEmptyEntries) is var roles && roles.All(IsRole)
                ? this with
                {
                    Roles = [.. roles.Distinct().Order(StringComparer.Ordinal)],
                }
                : throw BuiltInError.Malformed("role-malformed"),
            _ => throw BuiltInError.Malformed("domain-field-unknown", field),
        };

    /// <summary>True if a member or a permanent client of this name is part of the domain's organisation.</summary>
    public bool IsOf(string? organisation) =>
        organisation is not null && (organisation == Name || organisation == Member);

    public override string ToString() =>
        $"domain={Name}{string.Concat(Fields.Select(static pair => $" {pair.Field}={pair.Value}"))}";
}

using System.Collections;
using System.Runtime.CompilerServices;

namespace OrleansPbft.Services;

/// <summary>
/// The keys that may give names and roles, and erase ledger entries. Either each is confined to a <see cref="Domain"/>,
/// or none is. A federation has only the first kind.
/// </summary>
/// <remarks>
/// As text, the list is <c>ID,ID</c>, or <c>domain=bank keys=ID,ID roles=teller,auditor; domain=shop keys=ID</c>. It is
/// hashed into a cluster's id, so <see cref="ToString"/> gives one spelling for equal lists.
/// </remarks>
[CollectionBuilder(typeof(RoleAuthorityList), nameof(Of))]
internal sealed class RoleAuthorityList : IEnumerable<ClientId>
{
    public const string Example = "\"domain=bank keys=ID roles=teller,auditor\"";

    public const string FederationRule =
        $"In a federation, each role authority needs a domain, or one key could act for every organisation. Create the federation with --role-authority {Example}.";

    private const StringSplitOptions Words = StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries;

    private readonly Dictionary<string, Domain> _byName;

    /// <exception cref="FormatException">A domain's name is malformed, or the keys contradict each other.</exception>
    private RoleAuthorityList(IEnumerable<ClientId> unconfined, IEnumerable<Domain> domains)
    {
        Unconfined = [.. unconfined.Distinct().Order()];
        Domains = [.. domains.OrderBy(static domain => domain.Name, StringComparer.Ordinal)];
        _byName = Domains.ToDictionary(static domain => domain.Name);
        if (Domains.FirstOrDefault(static domain => !Domain.IsName(domain.Name)) is { } malformed)
            throw BuiltInError.Malformed("domain-name-malformed", malformed.Name);
        if (HasDomains && !Unconfined.IsEmpty)
            throw BuiltInError.Malformed("domains-incomplete");
        if (this.GroupBy(static key => key).FirstOrDefault(static same => same.Count() > 1) is { } shared)
            throw BuiltInError.Malformed("domain-key-duplicate", shared.Key);
    }

    /// <summary>The keys that may give any name and any role, in ascending order.</summary>
    public ImmutableArray<ClientId> Unconfined { get; }

    public ImmutableArray<Domain> Domains { get; }

    public bool HasDomains => !Domains.IsEmpty;

    public bool IsEmpty => Unconfined.IsEmpty && !HasDomains;

    public IEnumerable<KeyValuePair<string, string>> Settings =>
        Unconfined.IsEmpty
            ? Domains.SelectMany(static domain =>
                domain.Fields.Select(pair =>
                    KeyValuePair.Create($"{Setting.Domain}{domain.Name}:{pair.Field}", pair.Value)
                )
            )
            : [new(Setting.RoleAuthority, ToString())];

    /// <summary>Makes a list of keys without domains.</summary>
    public static RoleAuthorityList Of(ReadOnlySpan<ClientId> keys) => new(keys.ToArray(), []);

    /// <inheritdoc cref="With"/>
    public static RoleAuthorityList Parse(string? text) => Of([]).With(text);

    public static bool TryParse(
        string? text,
        [NotNullWhen(true)] out RoleAuthorityList? list,
        [NotNullWhen(false)] out string? problem
    )
    {
        try
        {
            (list, problem) = (Parse(text), null);
            return true;
        }
        catch (FormatException wrong)
        {
            (list, problem) = (null, wrong.Message);
            return false;
        }
    }

    /// <summary>Reads the <see cref="Settings"/> among those of a configuration.</summary>
    /// <exception cref="FormatException">A setting is malformed.</exception>
    public static RoleAuthorityList Read(IReadOnlyDictionary<string, string> settings)
    {
        Dictionary<string, Domain> domains = [];
        foreach (var (setting, value) in settings)
        {
            if (
                setting.StartsWith(Setting.Domain, StringComparison.Ordinal)
                && setting.Split(':') is [_, var name, var field]
            )
                domains[name] = domains.GetValueOrDefault(name, new(name)).With(field, value);
        }

        return new(ParseKeys(settings.GetValueOrDefault(Setting.RoleAuthority, "")), domains.Values);
    }

    /// <summary>Reads client ids that are separated by commas, and sorts them. A key's proof stands for its id.</summary>
    /// <exception cref="FormatException">An id is malformed.</exception>
    public static ImmutableArray<ClientId> ParseKeys(string text) =>
        text.Length == 0
            ? []
            : [.. text.Split(',', StringSplitOptions.TrimEntries).Select(ParseKey).Distinct().Order()];

    /// <summary>Finds the proofs of <see cref="ClientClaim"/>s that texts for <see cref="With"/> have in place of ids.</summary>
    public static IEnumerable<SignedName> ProofsIn(string[]? texts) =>
        (texts ?? [])
            .SelectMany(static text => text.Split([';', ' ', '=', ','], Words))
            .Select(SignedName.TryParse)
            .OfType<SignedName>();

    /// <summary>Replaces what a text mentions. Other domains, and the other fields of a domain, stay.</summary>
    /// <exception cref="FormatException">The text is malformed. The message says why.</exception>
    public RoleAuthorityList With(string? text)
    {
        List<ClientId> unconfined = [];
        Dictionary<string, Domain> domains = new(_byName);
        foreach (var entry in (text ?? "").Split(';', Words))
        {
            var fields = Array.ConvertAll(entry.Split(' ', Words), static word => word.Split('='));
            if (fields.All(static field => field.Length == 1))
                unconfined.AddRange(ParseKeys(entry));
            else if (fields is [["domain", var name], .. var rest] && rest.All(static field => field.Length == 2))
                domains[name] = rest.Aggregate(domains.GetValueOrDefault(name, new(name)), static (domain, field) =>
                    domain.With(field[0], field[1])
                );
            else
                throw new FormatException($"'{entry}' is malformed. Write a domain as {Example}.");
        }

        return new(unconfined is [] ? Unconfined : unconfined, domains.Values);
    }

    /// <summary>Gives each domain that has no member the one that a function chooses, by domain and position.</summary>
    public RoleAuthorityList WithDefaultMembers(Func<Domain, int, string> choose) =>
        new(
            Unconfined,
            Domains.Select((domain, index) => domain with { Member = domain.Member ?? choose(domain, index) })
        );

    /// <summary>Takes all keys and roles from the domains whose member is not among these.</summary>
    public RoleAuthorityList RestrictTo(IReadOnlyCollection<string> members) =>
        new(
            Unconfined,
            Domains.Select(domain => members.Contains(domain.Member) ? domain : domain with { Keys = [], Roles = [] })
        );

    public Domain? Find(string? name) => name is null ? null : _byName.GetValueOrDefault(name);

    /// <summary>Finds the domain whose authority a key is; null if there is none.</summary>
    public Domain? DomainOf(ClientId key) => Domains.FirstOrDefault(domain => domain.Keys.Contains(key));

    /// <summary>True if a key is the authority of a domain, or of all domains.</summary>
    public bool MayActFor(string domain, ClientId key) => (Find(domain)?.Keys ?? Unconfined).Contains(key);

    /// <summary>True if the text describes exactly this list, in any spelling.</summary>
    public bool Matches(string? text) => TryParse(text, out var other, out _) && other.ToString() == ToString();

    public override string ToString() => HasDomains ? string.Join("; ", Domains) : string.Join(',', Unconfined);

    public IEnumerator<ClientId> GetEnumerator() =>
        Unconfined.Concat(Domains.SelectMany(static domain => domain.Keys)).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private static ClientId ParseKey(string text) =>
        ClientId.TryParse(text, out var id)
            ? id
            : SignedName.TryParse(text)?.Key.ClientId ?? throw BuiltInError.Malformed("authority-id-malformed", text);
}

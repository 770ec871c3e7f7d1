using System.Security.Cryptography;

namespace OrleansPbft.GrainStore;

/// <summary>
/// The caller that made a one-way call or a stream subscription, saved for the work that runs later. The caller's
/// rights may be revoked meanwhile, so <see cref="ClientDirectory.Readmit"/> must check them again before use.
/// </summary>
/// <param name="Client">The id of the key that signed.</param>
/// <param name="User">
/// The user on whose behalf the client called, with the user's effective roles at that time; null if there was no user.
/// </param>
/// <param name="Relay">For a <see cref="SignedCall"/>, the id of its relay; otherwise null.</param>
internal sealed record StoredCaller(ClientId Client, GrainUser? User, ClientId? Relay = null)
    : IStoredRecord<StoredCaller>
{
    public static StoredCaller Map(ref RecordCodec c, StoredCaller? r) =>
        new(
            c.Of("client"u8, r?.Client, Formats.Client),
            c.Of("user"u8, r?.User, ApiFormats.User),
            c.Of("relay"u8, r?.Relay, Formats.ClientOrNull, Presence.Optional)
        );
}

/// <summary>Stores the names and roles of clients. Its caller decides who may change them.</summary>
/// <remarks>
/// A quorum can reduce a domain's roles, and an import can contain any roles. So the stored roles are intersected with
/// the domain's whenever they are read.
/// </remarks>
internal sealed class ClientDirectory(ServiceState state, RoleAuthorityList authority)
{
    public const string ById = ReportedRows.Clients;

    /// <summary>The domains of removed keys and names. No other domain can take these, and no server can claim the names.</summary>
    public const string Former = "~former/";

    /// <summary>The users for whom a server has written. Only an explicit move assigns such a name to a key.</summary>
    public const string Users = "~user/";

    private const string FormerKey = Former + "key/";
    private const string FormerName = Former + "name/";
    private const string ByName = "~client-name/";
    private const int MaxRoles = 32;
    private const int PageBytes = 8 << 10; // of stored rows, so that a page stays within the size limit of a reply

    public static RowKind[] Rows =>
        [
            new(ById, OnImport.Convert, Recovery: OnRecovery.Report),
            new(Former, OnImport.Convert),
            new(ByName, OnImport.Rebuild),
            new(Users, OnImport.Merge),
        ];

    public static bool Contains(ServiceState state, ClientId client) => state.Contains($"{ById}{client}");

    /// <remarks>The row stays for ever, so it has only a digest of the name, which may be personal data.</remarks>
    public static string KeyOfUser(string name) =>
        Users + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)));

    public bool HasUser(string name) => state.Contains(KeyOfUser(name));

    public void AddUser(string name)
    {
        var key = KeyOfUser(name);
        if (!state.Contains(key))
            state.Put(Formats.Boolean, key, true);
    }

    /// <summary>Adds a user that an imported history shows. If a key has that name by now, it counts as moved.</summary>
    public void ImportUser(string name)
    {
        AddUser(name);
        if (FindHolder(name) is { } holder)
            state.Put(ApiFormats.ClientInfo, $"{ById}{holder}", FindStored(holder)! with { IsMovedFromServer = true });
    }

    /// <summary>True if a key has this name, or has had it in a domain.</summary>
    public bool IsOfKey(string name) => state.Contains(ByName + name) || state.Contains(FormerName + name);

    public ClientId? FindHolder(string name) =>
        ClientId.TryParse(state.Get(Formats.Text, ByName + name), out var holder) ? holder : null;

    /// <summary>True if a key has this name, or a server has written for it and no key has had it since.</summary>
    public bool HasName(string name) =>
        state.Contains(ByName + name) || (HasUser(name) && !state.Contains(FormerName + name));

    /// <remarks>A cluster with one authority for all names lists no domains, so there each name is looked at.</remarks>
    public bool HasDomain(string domain) =>
        authority.HasDomains
            ? authority.Find(domain) is not null
            : state
                .Range(ApiFormats.ClientInfo, ById)
                .Any(row =>
                {
                    CallBudget.Current?.Charge(GrainPrices.StepsPerLookup);
                    return row.Value!.Domain == domain || row.Value.Users?.Domain == domain;
                });

    /// <summary>Gets a client with the roles that count now; null if it has no name.</summary>
    public ClientInfo? Find(ClientId client) => FindStored(client) is { } stored ? Confine(stored) : null;

    /// <summary>Gets a client as its authority has set it. Never authorize by these roles.</summary>
    public ClientInfo? FindStored(ClientId client) => state.Get(ApiFormats.ClientInfo, $"{ById}{client}");

    /// <inheritdoc cref="IDomainSource.DomainOf"/>
    public string? DomainOf(ClientId client) =>
        FindStored(client)?.Domain ?? state.Get(Formats.Text, $"{FormerKey}{client}");

    /// <summary>Gets the domain that may assign a name. A name without an @ gets one only from an import.</summary>
    public string? DomainOf(string name) =>
        Domain.In(name)
        ?? (FindHolder(name) is { } holder ? DomainOf(holder) : state.Get(Formats.Text, FormerName + name));

    /// <summary>Lists the next page of clients, by id. It is empty after the last client.</summary>
    public List<ClientInfo> List(string after)
    {
        List<ClientInfo> page = [];
        var bytes = 0;
        foreach (var (_, stored) in state.RangeBytes(ById, after + '\0'))
        {
            page.Add(Confine(state.Decode(ApiFormats.ClientInfo, stored)));
            bytes += stored.Length;
            if (bytes >= PageBytes)
                break;
        }

        return page;
    }

    /// <param name="isMoved">True for a user who has moved from a server, whose name may be in any script.</param>
    /// <exception cref="OperationRejectedException">The name is malformed.</exception>
    public static void RequireName(string name, bool isMoved)
    {
        if (isMoved && UserName.IsValid(name) && Domain.IsName(Domain.In(name) ?? ""))
            return;
        if (!Domain.IsRole(name) || name[0] == '@' || (Domain.In(name) is { } domain && !Domain.IsName(domain)))
            throw new OperationRejectedException(
                $"A name must consist of {Domain.RoleRule}. It may end with one @ and a domain, which must consist of {Domain.NameRule}."
            );
    }

    /// <summary>Adds a client, or replaces its roles and grant.</summary>
    /// <exception cref="OperationRejectedException">The entry is malformed, its name is in use, or the client has another.</exception>
    public void Set(ClientId client, ClientInfo entry)
    {
        RequireName(entry.Name, entry.IsMovedFromServer);
        if (entry.Users is { } grant && !Domain.IsName(grant.Domain))
            throw new OperationRejectedException($"A domain has {Domain.NameRule}.");
        entry = MapRoles(entry with { Id = client }, Normalize);
        if (state.Get(Formats.Text, ByName + entry.Name) is { } other && other != $"{client}")
            throw new OperationRejectedException(
                $"The client {other} has the name {entry.Name}. Remove that client first, or choose another name."
            );
        if (FindStored(client) is { } earlier && earlier.Name != entry.Name)
            throw new OperationRejectedException(
                $"The key {client} has the name {earlier.Name}. To rename it, remove that name first."
            );
        state.Put(Formats.Client, ByName + entry.Name, entry.Id);
        state.Put(ApiFormats.ClientInfo, $"{ById}{client}", entry);
    }

    /// <summary>Adds a client of an export. Its name stays as it is, because grains have it in their keys and values.</summary>
    /// <param name="defaultDomain">For an entry that shows no domain; null for none.</param>
    /// <returns>The roles of the client and of its grant that its domain lacks, each with that domain.</returns>
    /// <exception cref="InvalidDataException">The entry does not fit the cluster's domains.</exception>
    /// <inheritdoc cref="Set" path="/exception"/>
    public IEnumerable<(string Domain, string Role)> Import(ClientInfo entry, string? defaultDomain)
    {
        var client = entry.Id;
        var domain = Domain.In(entry.Name) ?? entry.Domain;
        if (authority.HasDomains)
        {
            domain ??= entry.Users?.Domain
                ?? defaultDomain
                ?? throw new InvalidDataException(
                    $"The name {entry.Name} has no domain. Add a \"domain\" to its json, or give --default-domain."
                );
            if (authority.Find(domain) is null)
                throw new InvalidDataException(
                    $"{entry.Name} is in the domain {domain}. Add that with --role-authority."
                );
            if ((entry.Users?.Domain ?? domain) != domain || (entry.Domain ?? domain) != domain)
                throw new InvalidDataException(
                    $"{entry.Name} is in the domain {domain}, but its json also names another."
                );
        }

        Set(client, entry with { Domain = domain });
        return authority.Find(domain) is { } own
            ? entry.Roles.Concat(entry.Users?.Roles ?? []).Except(own.Roles).Select(role => (own.Name, role))
            : [];
    }

    /// <summary>
    /// Checks that a client may call on behalf of a user. Returns the user with only the roles that the client may
    /// grant.
    /// </summary>
    /// <exception cref="UnauthorizedAccessException">The client may not call for this user.</exception>
    public ClientInfo Admit(ClientId client, UserGrant? grant, GrainUser user) =>
        TryAdmit(client, grant, user, out var problem)
        ?? throw new UnauthorizedAccessException($"The client {client} may not call for this user. {problem}");

    /// <summary>Returns why a client may not relay the <see cref="SignedCall"/>s of a key; null if it may.</summary>
    public string? FindRelayRefusal(ClientId relay, ClientId signer)
    {
        if (FindStored(relay)?.Domain is not { } domain)
            return $"The client {relay} may not relay calls. It needs a name in its users' domain, from EnrollClientAsync or 'pbft grains roles set'.";
        return FindStored(signer) is { IsRelayed: true } user && user.Domain == domain
            ? null
            : $"The key {signer} is not enrolled as a user of {domain}. That domain's authority can enroll it, with EnrollSigningUserAsync or 'pbft grains roles set --relayed'.";
    }

    /// <summary>Checks a stored caller as if the caller called now, so that a revocation also reaches queued work.</summary>
    /// <param name="listed">The clients that may use the cluster; null if all may.</param>
    /// <returns>Null if the client is neither listed nor inherited, or may no longer call for the user.</returns>
    public (ClientId Client, ClientInfo? User)? Readmit(StoredCaller? caller, IClientList? listed)
    {
        if (caller is not { Client: var client })
            return null;
        if (caller.Relay is not null)
            return FindStored(client) is { IsRelayed: true } ? (client, null) : null;
        if (listed?.Allows(client) == false && !listed.IsInherited(client))
            return null;
        if (caller.User is null)
            return (client, null);
        return TryAdmit(client, Find(client)?.Users, caller.User, out _) is { } user ? (client, user) : null;
    }

    public void Remove(ClientId client)
    {
        if (FindStored(client) is not { } known)
            return;
        state.Delete(ByName + known.Name);
        if (known.Domain is not null)
            state.Put(FormerName + known.Name, known.Domain);
        state.Delete($"{ById}{client}");
        if (authority.HasDomains)
            state.Put($"{FormerKey}{client}", known.Domain);
    }

    private static ClientInfo MapRoles(ClientInfo entry, Func<IReadOnlyList<string>, string[]> map) =>
        entry with
        {
            Roles = map(entry.Roles),
            Users = entry.Users is { } grant ? new(grant.Domain, map(grant.Roles)) : null,
        };

    private static string[] Normalize(IReadOnlyList<string> roles) =>
        roles.Count <= MaxRoles && roles.All(Domain.IsRole)
            ? [.. roles.Distinct().Order(StringComparer.Ordinal)]
            : throw new OperationRejectedException(
                $"A role has {Domain.RoleRule}, and a client or a grant has at most {MaxRoles} roles."
            );

    private ClientInfo Confine(ClientInfo stored)
    {
        if (!authority.HasDomains)
            return stored;
        var approved = authority.Find(stored.Domain)?.Roles ?? [];
        // A cluster that has got its first domain after an import can have a grant for a foreign domain.
        var own = stored.Users is { } grant && grant.Domain != stored.Domain ? stored with { Users = null } : stored;
        return MapRoles(own, roles => [.. roles.Where(role => approved.Contains(role))]);
    }

    private ClientInfo? TryAdmit(ClientId client, UserGrant? grant, GrainUser user, out string? problem)
    {
        problem =
            grant is null
                ? "The client is not allowed to call on behalf of users. The role authority can allow that, with AllowUsersAsync or 'pbft grains roles users'."
            : Domain.In(user.Name) != grant.Domain
                ? $"The names of its users must end with @{grant.Domain}, and contain no other @. Write any other as %40."
            : !UserName.IsValid(user.Name) && !HasUser(user.Name) // an import can bring any name
                ? $"A user's name must be at most {UserName.MaxChars} characters long. It must contain no control or invisible characters, no padding, and nothing else that looks like an @."
            : state.Contains(ByName + user.Name) ? "A client has that name."
            : state.Contains(FormerName + user.Name) ? "A key has had that name, so only a key can have it again."
            : null;
        return problem is null
            ? new(client, user.Name, [.. grant!.Roles.Intersect(user.Roles)]) { Domain = grant.Domain }
            : null;
    }
}

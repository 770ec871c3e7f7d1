namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Executes the built-in calls for names and roles, and confines each authority to its <see cref="Domain"/>
/// (docs/internals/trust.md#domains).
/// </summary>
/// <remarks>
/// The methods throw an <see cref="UnauthorizedAccessException"/> if the caller lacks the right, and an
/// <see cref="OperationRejectedException"/> for other refusals. Those that change a client return its new entry.
/// </remarks>
internal sealed class RoleCalls(GrainTransaction transaction)
{
    /// <inheritdoc cref="HistoryText.Names"/>
    public const string HistorySubject = HistoryText.Names;

    private const string NoDomain = HistoryText.NoDomain;

    private const int MinChangesPerHour = 16;
    private const long QuotaBytesPerChange = 128 << 20;

    private readonly ClientDirectory _clients = transaction.Clients;
    private readonly RoleAuthorityList _authority = transaction.RoleAuthority;

    public List<ClientInfo> List(string after)
    {
        RequireReader();
        return _clients.List(after);
    }

    public GrainHistoryPage ReadHistory(string domain, HistoryQuery query)
    {
        RequireReader();
        if (domain != NoDomain && _authority.Find(domain) is null)
            throw new OperationRejectedException(
                $"The cluster has no such domain. The changes of an authority without a domain are under '{NoDomain}'."
            );
        return new HistoryStore(transaction.State, new(HistorySubject, domain)).Read(query);
    }

    /// <param name="idOrConsent">The client's id, or its <see cref="KeyConsent"/>.</param>
    public ClientInfo? SetRoles(string idOrConsent, string name, string[] roles, bool isRelayed, bool movesUser)
    {
        var domain = RequireAuthority();
        var client = KeyConsent.TryParse(idOrConsent, out var consent) ? consent.Client : ParseId(idOrConsent);
        var isMoved = movesUser || _clients.HasUser(name);
        ClientDirectory.RequireName(name, isMoved);
        var before = FindOwn(
            domain,
            client,
            "A key stays in its first domain, so its holder needs a new key to join another."
        );
        var entry = new ClientInfo(client, name, roles)
        {
            Users = before?.Users,
            Domain = _clients.DomainOf(name),
            IsRelayed = isRelayed || before is { IsRelayed: true },
            IsMovedFromServer = isMoved,
        };
        if (entry is { IsRelayed: true, Domain: null })
            throw new OperationRejectedException(
                "The name of a user whose calls are relayed must end with @ and the relay's domain."
            );
        RequireApproved(domain, entry.Domain, roles, "give only names that");
        if (consent is not null || (domain is not null && before is null))
        {
            GrainMeter.Charge(GrainPrices.StepsPerSignature);
            // With one @, a consent to the imported name ada would also be one to ada@bank, who may be somebody else.
            KeyConsent.Require(idOrConsent, client, Domain.In(name) == entry.Domain ? name : $"{name}@@{entry.Domain}");
        }

        if (movesUser)
            _clients.AddUser(name);
        else if (entry.IsMovedFromServer && !_clients.IsOfKey(name))
            throw new OperationRejectedException(
                $"A server has acted for {name}, and a key would inherit what it has set up. Choose another name, or move that user with MoveUserAsync or --move-user."
            );
        return Replace(nameof(GrainCall.SetRoles), domain, client, before, entry);
    }

    public string? CheckSigner(string id) => _clients.FindRelayRefusal(transaction.Caller ?? default, ParseId(id));

    public ClientInfo? AllowUsers(string id, UserGrant? users)
    {
        var domain = RequireAuthority();
        var client = ParseId(id);
        var before = FindOwn(domain, client)
            ?? throw new OperationRejectedException($"The client {client} has no name. Give it one first.");
        if (users is not null)
            RequireApproved(domain, users.Domain, users.Roles, "let a client call only for users whose names");
        return Replace(nameof(GrainCall.AllowUsers), domain, client, before, before with { Users = users });
    }

    public ClientInfo? RemoveRoles(string id)
    {
        var domain = RequireAuthority();
        var client = ParseId(id);
        return Replace(nameof(GrainCall.RemoveRoles), domain, client, FindOwn(domain, client), after: null);
    }

    /// <summary>Lets only authorities, members and this replica's operator read the names of all domains.</summary>
    private void RequireReader()
    {
        if (transaction.Caller is not { } caller)
            return;
        if (
            transaction.User is not null
            || !(_authority.Contains(caller) || transaction.Members.Clients.Contains(caller))
        )
            throw new UnauthorizedAccessException(
                $"Only role authorities and members may list names and their changes, and the client {caller} is neither. In a cluster without a list of clients, a member uses its administrator's key."
            );
    }

    private static ClientId ParseId(string text) =>
        ClientId.TryParse(text, out var client)
            ? client
            : throw new OperationRejectedException("A client's id has 32 hexadecimal digits.");

    private static void RequireApproved(Domain? own, string? domain, IEnumerable<string> roles, string right)
    {
        if (own is null)
            return;
        if (domain != own.Name)
            throw new UnauthorizedAccessException($"This authority may {right} end with @{own.Name}.");
        if (roles.Except(own.Roles).Any())
            throw new UnauthorizedAccessException(
                $"The domain {own.Name} has only these roles: {string.Join(", ", own.Roles.DefaultIfEmpty("none"))}. The members can add one with 'pbft members propose --role-authority'. A local cluster cannot change its roles."
            );
    }

    private static bool IsReduction(ClientInfo? before, ClientInfo? after) =>
        after is null
        || (
            after.Name == before?.Name
            && after.IsRelayed == before.IsRelayed
            && after.IsMovedFromServer == before.IsMovedFromServer
            && !after.Roles.Except(before.Roles).Any()
            && (
                after.Users is not { } grant
                || (grant.Domain == before.Users?.Domain && !grant.Roles.Except(before.Users.Roles).Any())
            )
        );

    /// <summary>Describes a change so that each entry of the history can be read, and proven, alone.</summary>
    private static IEnumerable<StoredChange> Describe(ClientInfo? before, ClientInfo? after)
    {
        var client = after ?? before!;
        yield return StoredChange.Of("client", Formats.Client, client.Id);
        yield return StoredChange.Of("name", Formats.Text, client.Name);
        yield return after is null
            ? StoredChange.Removed("roles")
            : StoredChange.Of("roles", Formats.Texts, after.Roles.ToArray());
        if (after is { IsRelayed: true })
            yield return StoredChange.Of("isRelayed", Formats.Boolean, true);
        if (after is { IsMovedFromServer: true })
            yield return StoredChange.Of("isMovedFromServer", Formats.Boolean, true);
        if (after?.Users is { } grant)
            yield return StoredChange.Of("users", ApiFormats.Grant, grant);
        else if (before?.Users is not null)
            yield return StoredChange.Removed("users");
    }

    /// <returns>The caller's domain; null if the caller is not confined.</returns>
    private Domain? RequireAuthority() =>
        transaction is { Caller: { } caller, User: null } && _authority.Contains(caller)
            ? _authority.DomainOf(caller)
            : throw new UnauthorizedAccessException(
                _authority.IsEmpty
                    ? "This cluster was founded without a role authority, so nobody can have roles. Create a new cluster with Pbft:RoleAuthority, or with 'keys init --role-authority'."
                    : $"Only the role authority ({string.Join(", ", _authority)}) may change roles, and the client {transaction.Caller} is not that authority."
            );

    private string? OwnerOf(ClientId client) => _clients.DomainOf(client) ?? _authority.DomainOf(client)?.Name;

    /// <summary>Gets a client's stored entry, and throws unless the key is free or of this domain.</summary>
    private ClientInfo? FindOwn(
        Domain? domain,
        ClientId client,
        string advice = "Only the authority of its own domain can change its rights."
    )
    {
        var stored = _clients.FindStored(client);
        var owner = OwnerOf(client);
        return domain is null || owner == domain.Name || (owner is null && stored is null)
            ? stored
            : throw new UnauthorizedAccessException($"The key {client} does not belong to {domain.Name}. {advice}");
    }

    /// <summary>Limits how fast a domain replaces keys in a full state, because nobody can delete the history of that.</summary>
    /// <remarks>The limit follows from the domain's own history, so no domain can use up that of another.</remarks>
    private void RequireRate(GrainPath subject)
    {
        var context = transaction.Ordered.Context;
        var limit = Math.Max(MinChangesPerHour, transaction.Call!.Runner.Options.MaxStateBytes / QuotaBytesPerChange);
        if (
            context.IsStateFull
            && new HistoryStore(transaction.State, subject).FindTime(beforeLast: limit) is { } time
            && context.Timestamp < time.Plus(TimeSpan.FromHours(1))
        )
            throw new OperationRejectedException(
                StateQuota.Describe(
                    context,
                    $"so a domain can replace a key only while it makes at most {limit} changes in an hour. Try again later"
                )
            );
    }

    private ClientInfo? Replace(string method, Domain? domain, ClientId client, ClientInfo? before, ClientInfo? after)
    {
        var isReplacement = before is null && after is not null && _clients.IsOfKey(after.Name);
        GrainPath subject = new(HistorySubject, domain?.Name ?? NoDomain);
        var revision = transaction.State.Revision;
        if (after is null)
            _clients.Remove(client);
        else
            _clients.Set(client, after);
        if (transaction.State.Revision != revision)
            HistoryFeature.Append(transaction, subject, method, [.. Describe(before, _clients.FindStored(client))]);
        if (isReplacement)
            RequireRate(subject);

        // A thief could otherwise keep a stolen key's rights by filling the state. Each right can be taken only once.
        // A lost key must not stay lost either.
        transaction.Ordered.IsExemptFromQuota = IsReduction(before, after) || isReplacement;
        return _clients.Find(client);
    }
}

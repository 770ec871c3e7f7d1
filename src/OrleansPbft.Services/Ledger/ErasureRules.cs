namespace OrleansPbft.Services;

/// <summary>A service that knows to which organisation its clients and operations belong.</summary>
internal interface IDomainSource
{
    /// <summary>Gets the domain in which a key has or had a name; null if there is none.</summary>
    string? DomainOf(ClientId client);

    /// <summary>Gets the member whose signed statement a successful operation only relays; null for other operations.</summary>
    string? AuthorOf(ReadOnlySpan<byte> operation);

    /// <summary>True if nobody may erase this successful operation.</summary>
    bool IsPermanent(ReadOnlySpan<byte> operation);
}

/// <summary>Decides who may erase the body of a ledger entry.</summary>
/// <param name="directory">Null in a cluster without grains.</param>
/// <param name="clients">Null in a cluster that serves all clients.</param>
internal sealed class ErasureRules(RoleAuthorityList authority, IDomainSource? directory, ClientRegister? clients)
{
    /// <exception cref="OperationRejectedException">The client may erase nothing.</exception>
    public void RequireAuthority(ClientId eraser)
    {
        if (!authority.Contains(eraser))
            throw authority.IsEmpty
                ? BuiltInError.Reject("no-role-authority")
                : BuiltInError.Reject("not-role-authority", string.Join(", ", authority), eraser);
    }

    /// <param name="caller">The key that has made the entry's call.</param>
    /// <param name="source">The service of that call, if it is an <see cref="IDomainSource"/>.</param>
    /// <exception cref="OperationRejectedException">This authority may not erase this entry.</exception>
    public void RequireErasable(ClientId eraser, ClientId caller, LedgerBody call, IDomainSource? source)
    {
        var hasSucceeded = call is { Result.Status: ExecutionStatus.Done, IsAbridged: false };
        var isAdministrative = call.Service is IClientList.ServiceName or IConfigurationService.ServiceName;
        if (hasSucceeded && (isAdministrative || source?.IsPermanent(call.Operation.Span) == true))
            throw BuiltInError.Reject("entry-permanent");
        var author = hasSucceeded ? source?.AuthorOf(call.Operation.Span) : null;
        if (authority.DomainOf(eraser) is { } domain && !Owns(domain, caller, author))
            throw BuiltInError.Reject("entry-of-other-domain", domain.Name);
    }

    private bool Owns(Domain domain, ClientId caller, string? author)
    {
        if (author is not null)
            return domain.Member is null || domain.Member == author; // the members of a local cluster are one process
        return (directory?.DomainOf(caller) ?? authority.DomainOf(caller)?.Name) is { } named
            ? named == domain.Name
            : domain.IsOf(clients?.OrganisationOf(caller));
    }
}

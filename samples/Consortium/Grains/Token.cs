using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

namespace Consortium;

/// <summary>Money with allowances, as in ERC-20. No organisation can mint it alone.</summary>
public interface IToken : IReplicatedGrain, IGrainWithStringKey
{
    [Authorize(Roles = "minter")]
    Task Define(string name, int decimals);

    /// <summary>Asks for new money for the caller. It replaces the caller's earlier proposal.</summary>
    [Authorize(Roles = "minter")]
    Task ProposeMint(long amount);

    /// <summary>Mints what another organisation has proposed. Naming the amount keeps the proposer from raising it.</summary>
    [Authorize(Roles = "minter")]
    Task ApproveMint(string proposer, long amount);

    [Authorize(Roles = "minter")]
    Task Burn(long amount);

    [Authorize]
    Task Pay(string to, long amount);

    /// <summary>Lets a person, or an auction such as <c>Auction/7</c>, spend this much of the caller's money.</summary>
    [Authorize]
    Task Approve(string spender, long amount);

    [Authorize]
    Task PayFrom(string from, string to, long amount);

    /// <summary>Pays from the calling auction's allowance.</summary>
    [GrainsOnly(typeof(IAuction))]
    Task Settle(string from, string to, long amount);

    [ReadOnly]
    Task<TokenInfo> Info();

    /// <summary>Lists the first 50 proposals, by their proposers' names.</summary>
    [ReadOnly]
    Task<List<MintProposal>> Proposals();

    [ReadOnly]
    Task<long> BalanceOf(string owner);

    [ReadOnly]
    Task<long> Allowance(string owner, string spender);

    /// <summary>Returns the name of the caller's account.</summary>
    [ReadOnly]
    Task<string?> WhoAmI();
}

public sealed record TokenInfo(string Name, int Decimals, long Supply);

public sealed record MintProposal(string Proposer, string? Domain, long Amount);

/// <summary>An event. Minted money has no payer, and burnt money has no payee.</summary>
public sealed record Moved(string? From, string? To, long Amount);

/// <summary>An event: an owner has set an allowance.</summary>
public sealed record Approved(string Owner, string Spender, long Amount);

/// <summary>A balance or an allowance is too small.</summary>
public sealed class CannotPayException(string message) : Exception(message);

[KeepHistory]
[AllowRead(GrainData.State | GrainData.Events)]
[AllowRead(GrainData.History, Roles = "minter")]
public sealed class Token(
    [FromKeyedServices("balances")] IDurableDictionary<string, long> balances,
    [FromKeyedServices("allowances")] IDurableDictionary<(string Owner, string Spender), long> allowances,
    [FromKeyedServices("proposals")] IDurableDictionary<string, MintProposal> proposals
) : ReplicatedGrain, IToken
{
    private TokenInfo? _info;

    public Task Define(string name, int decimals)
    {
        if (_info is not null)
            throw new InvalidOperationException($"The token {Key} is defined already.");
        _info = new(name, decimals, Supply: 0);
        return Task.CompletedTask;
    }

    public Task ProposeMint(long amount)
    {
        RequireDefined();
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(amount);
        proposals[CallerName!] = new(CallerName!, CallerDomain, amount);
        return Task.CompletedTask;
    }

    public Task ApproveMint(string proposer, long amount)
    {
        if (!proposals.TryGetValue(proposer, out var proposal) || proposal.Amount != amount)
            throw new InvalidOperationException($"{proposer} has no proposal to mint {amount}.");
        // An organisation can name any number of minters, so a second name would prove nothing.
        if (proposal.Domain == CallerDomain)
            throw new UnauthorizedAccessException($"An organisation other than {CallerDomain} must approve this.");
        proposals.Remove(proposer);
        return Move(from: null, proposer, amount);
    }

    public Task Burn(long amount) => Move(CallerName, to: null, amount);

    public Task Pay(string to, long amount) => Move(CallerName, to, amount);

    public Task Approve(string spender, long amount)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(amount);
        allowances[(CallerName!, spender)] = amount;
        Publish(new Approved(CallerName!, spender, amount));
        return Task.CompletedTask;
    }

    public Task PayFrom(string from, string to, long amount) => Spend(CallerName!, from, to, amount);

    public Task Settle(string from, string to, long amount) =>
        Spend($"Auction/{CallingGrain!.GetPrimaryKeyString()}", from, to, amount);

    public Task<TokenInfo> Info() => Task.FromResult(RequireDefined());

    public Task<List<MintProposal>> Proposals() => Task.FromResult(proposals.Values.Take(50).ToList());

    public Task<long> BalanceOf(string owner) => Task.FromResult(balances.GetValueOrDefault(owner));

    public Task<long> Allowance(string owner, string spender) =>
        Task.FromResult(allowances.GetValueOrDefault((owner, spender)));

    public Task<string?> WhoAmI() => Task.FromResult(CallerName);

    private TokenInfo RequireDefined() =>
        _info ?? throw new InvalidOperationException($"The token {Key} is not defined.");

    private Task Spend(string spender, string from, string to, long amount)
    {
        var allowed = allowances.GetValueOrDefault((from, spender));
        if (amount > allowed)
            throw new CannotPayException($"{from} has not allowed {spender} to spend {amount}.");
        allowances[(from, spender)] = allowed - amount; // undone if the rest of the call throws
        return Move(from, to, amount);
    }

    private Task Move(string? from, string? to, long amount)
    {
        var info = RequireDefined();
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(amount);
        if (from == to)
            throw new ArgumentException("Payer and payee are the same.");

        if (from is null)
            _info = info with { Supply = checked(info.Supply + amount) }; // so no balance can overflow
        else if (balances.GetValueOrDefault(from) >= amount)
            balances[from] -= amount;
        else
            throw new CannotPayException($"{from} has less than the {amount} that are needed.");

        if (to is null)
            _info = info with { Supply = info.Supply - amount };
        else
            balances[to] = balances.GetValueOrDefault(to) + amount;

        Publish(new Moved(from, to, amount));
        return Task.CompletedTask;
    }
}

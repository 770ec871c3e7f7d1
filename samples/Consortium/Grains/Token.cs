using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

namespace Consortium;

/// <summary>The supply of coins, under the key <c>coin</c>. No organisation can mint alone.</summary>
public interface IToken : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Asks for new coins for the caller. It replaces the caller's earlier proposal, and gets a new number.</summary>
    [Authorize(Roles = "minter")]
    Task ProposeMint(long amount);

    /// <summary>Mints what another organisation has proposed. With the number, a late approval cannot meet a newer proposal.</summary>
    [Authorize(Roles = "minter")]
    Task ApproveMint(string proposer, long number);

    [Authorize(Roles = "minter")]
    Task Burn(long amount);

    [AllowAnonymous, ReadOnly]
    Task<long> Supply();

    /// <summary>Lists the first 50 proposals, by their proposers' names.</summary>
    [AllowAnonymous, ReadOnly]
    Task<List<MintProposal>> Proposals();
}

public sealed record MintProposal(string Proposer, long Number, long Amount);

[KeepHistory(Days = 365)]
[AllowRead(GrainData.State | GrainData.Events)]
[AllowRead(GrainData.History, Roles = "minter")]
public sealed class Token([FromKeyedServices("proposals")] IReplicatedDictionary<string, MintProposal> proposals)
    : ReplicatedGrain,
        IToken
{
    private long _supply;
    private long _lastProposal;

    public override Task OnActivateAsync(CancellationToken cancellationToken) =>
        Key == "coin" ? Task.CompletedTask : throw new KeyNotFoundException("The only token is coin.");

    public Task ProposeMint(long amount)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(amount);
        Names.RequireShort(CallerName!);
        proposals[CallerName!] = new(CallerName!, ++_lastProposal, amount);
        return Task.CompletedTask;
    }

    public Task ApproveMint(string proposer, long number)
    {
        if (!proposals.TryGetValue(proposer, out var proposal) || proposal.Number != number)
            throw new InvalidOperationException($"{proposer} has no proposal {number}.");
        // An organisation can name any number of minters, so a second name would prove nothing.
        if (Names.DomainOf(proposer) == CallerDomain)
            throw new UnauthorizedAccessException($"An organisation other than {CallerDomain} must approve this.");
        proposals.Remove(proposer);
        _supply = checked(_supply + proposal.Amount); // so no balance can overflow
        return GrainFactory.GetGrain<IAccount>(proposer).Book(new(From: null, proposer, proposal.Amount));
    }

    public async Task Burn(long amount)
    {
        await GrainFactory.GetGrain<IAccount>(CallerName!).Book(new(CallerName, To: null, amount));
        _supply -= amount;
    }

    public Task<long> Supply() => Task.FromResult(_supply);

    public Task<List<MintProposal>> Proposals() => Task.FromResult(proposals.Values.Take(50).ToList());
}

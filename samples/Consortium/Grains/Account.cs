using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using OrleansPbft;

namespace Consortium;

/// <summary>A person's coins, with allowances. The key is that person's name, such as <c>eve@bank</c>.</summary>
public interface IAccount : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Only a person with an account can receive, bid or sell. So a mistyped name loses nothing.</summary>
    [Authorize(Roles = "minter")]
    Task Open();

    [Authorize]
    Task Pay(string to, long amount);

    /// <summary>Lets a person, or an auction such as <c>Auction/7</c>, spend this much.</summary>
    /// <param name="current">
    /// The allowance that this one replaces. Without that check, a spender could quickly use the old allowance, and then
    /// get the new one too.
    /// </param>
    [Authorize]
    Task Approve(string spender, long current, long amount);

    /// <summary>Pays from the caller's allowance.</summary>
    [Authorize]
    Task Spend(string to, long amount);

    /// <summary>Frees space: removes the allowances and the history. The coins stay.</summary>
    [Authorize(Roles = "minter"), AllowWhenFull]
    Task Prune();

    /// <summary>Pays from the calling auction's allowance.</summary>
    [GrainsOnly(typeof(IAuction))]
    Task Settle(string to, long amount);

    [GrainsOnly(typeof(IAccount), typeof(IToken))]
    Task Book(Moved moved);

    [AllowAnonymous, ReadOnly]
    Task RequireOpen();

    [Authorize, ReadOnly]
    Task<long> Balance();

    [Authorize, ReadOnly]
    Task<long> Allowance(string spender);
}

/// <summary>An event in the histories of both parties. Minted coins have no payer, and burnt coins have no payee.</summary>
public sealed record Moved(string? From, string? To, long Amount);

/// <summary>A balance or an allowance is too small.</summary>
public sealed class CannotPayException(string message) : Exception(message);

[KeepHistory(Days = 365)]
[AllowRead(GrainData.State | GrainData.History | GrainData.Events, OwnerOnly = true)]
public sealed class Account([FromKeyedServices("allowances")] IReplicatedDictionary<string, long> allowances)
    : ReplicatedGrain,
        IAccount
{
    private long? _balance;

    /// <summary>The holder, and the auditor of the holder's organisation. The owner <c>@bank</c> would admit all its customers.</summary>
    protected override IEnumerable<string> Owners => [Key, $"auditor@{Names.DomainOf(Key)}"];

    private long Coins => _balance ?? throw new KeyNotFoundException($"There is no account {Key}.");

    public Task Open()
    {
        Names.RequireOrganisation(Key, CallerDomain);
        Names.RequireShort(Key);
        _balance ??= 0;
        return Task.CompletedTask;
    }

    public Task Pay(string to, long amount)
    {
        RequireHolder();
        return Move(to, amount);
    }

    public async Task Approve(string spender, long current, long amount)
    {
        RequireHolder();
        await RequireOpen();
        ArgumentOutOfRangeException.ThrowIfNegative(amount);
        if (allowances.GetValueOrDefault(spender) != current)
            throw new InvalidOperationException($"The allowance is not {current}. Read it, and decide again.");

        // Otherwise one holder could store any number of allowances, with names of any length.
        if (amount > 0)
            await RequireExisting(spender);
        SetAllowance(spender, amount);
    }

    public Task Spend(string to, long amount) => UseAllowance(CallerName!, to, amount);

    public Task Prune()
    {
        Names.RequireOrganisation(Key, CallerDomain);
        allowances.Clear();
        EraseHistory();
        return RequireOpen();
    }

    public Task Settle(string to, long amount) =>
        UseAllowance($"Auction/{CallingGrain!.GetPrimaryKeyString()}", to, amount);

    public Task Book(Moved moved)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(moved.Amount);
        if (moved.From == Key && Coins < moved.Amount)
            throw new CannotPayException($"{Key} has less than the {moved.Amount} that are needed.");
        _balance = Coins + (moved.From == Key ? -moved.Amount : moved.Amount); // at most the supply
        Publish(moved);
        return Task.CompletedTask;
    }

    public Task RequireOpen() => Task.FromResult(Coins);

    public Task<long> Balance()
    {
        RequireOwner();
        return Task.FromResult(Coins);
    }

    public Task<long> Allowance(string spender)
    {
        if (CallerName != spender)
            RequireOwner();
        return Task.FromResult(allowances.GetValueOrDefault(spender));
    }

    private async Task Move(string to, long amount)
    {
        if (to == Key)
            throw new ArgumentException("Payer and payee are the same.");
        Moved moved = new(Key, to, amount);
        await Book(moved); // undone if the rest of the call throws
        await GrainFactory.GetGrain<IAccount>(to).Book(moved);
    }

    private Task UseAllowance(string spender, string to, long amount)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(amount);
        var allowed = allowances.GetValueOrDefault(spender);
        if (amount > allowed)
            throw new CannotPayException($"{Key} has not allowed {spender} to spend {amount}.");
        SetAllowance(spender, allowed - amount);
        return Move(to, amount);
    }

    private void SetAllowance(string spender, long amount)
    {
        if (amount == 0)
            allowances.Remove(spender);
        else
            allowances[spender] = amount;
    }

    private async Task RequireExisting(string spender)
    {
        if (spender.Contains('@') || spender.Split('/', 2) is not ["Auction", var id])
            await GrainFactory.GetGrain<IAccount>(spender).RequireOpen();
        else if (await GrainFactory.GetGrain<IAuction>(id).Show() is null)
            throw new KeyNotFoundException($"There is no auction {id}.");
    }

    private void RequireHolder()
    {
        if (CallerName != Key)
            throw new UnauthorizedAccessException($"Only {Key} can use this account.");
    }

    /// <summary><c>[AllowRead]</c> does not cover methods.</summary>
    private void RequireOwner()
    {
        if (!Owners.Contains(CallerName))
            throw new UnauthorizedAccessException($"Only {string.Join(" and ", Owners)} can read this account.");
    }
}

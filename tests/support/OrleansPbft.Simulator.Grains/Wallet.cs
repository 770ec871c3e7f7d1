using Microsoft.AspNetCore.Authorization;
using Microsoft.Extensions.DependencyInjection;
using Orleans;

namespace OrleansPbft.Simulator.Grains;

/// <summary>Money that belongs to the name that is the grain's key. Each method relies on another kind of right.</summary>
public interface IWallet : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>The first deposit decides which domain's tellers serve the wallet.</summary>
    [Authorize(Roles = "teller")]
    Task Deposit();

    Task Withdraw();

    /// <summary>Erases the history, for the owner.</summary>
    Task Forget();

    [Authorize(Roles = "judge")]
    Task Seize();

    /// <summary>Asks a member for cents, and returns the request's id.</summary>
    Task<Guid> Collect(string member);
}

public sealed record WalletChanged(long Cents);

public sealed record CollectCents : IOutboxRequest<int>;

[KeepHistory]
[AllowRead(GrainData.Keys | GrainData.State | GrainData.Events | GrainData.History | GrainData.Changes)]
public sealed class Wallet([FromKeyedServices("balances")] IReplicatedQueue<long> balances) : ReplicatedGrain, IWallet
{
    private long _cents;
    private string? _domain;

    [Indexed]
    public long Cents => _cents;

    public Task Deposit()
    {
        _domain ??= CallerDomain;
        return CallerDomain == _domain ? Add(100) : throw new UnauthorizedAccessException();
    }

    public Task Withdraw() => CallerName == Key ? Add(-1) : throw new UnauthorizedAccessException();

    public Task Forget()
    {
        if (CallerName != Key)
            throw new UnauthorizedAccessException();
        EraseHistory();
        return Task.CompletedTask;
    }

    public Task Seize() => Add(-_cents);

    public Task<Guid> Collect(string member) =>
        CallerName == Key
            ? Task.FromResult(Outbox.Send(member, new CollectCents(), OnCollected))
            : throw new UnauthorizedAccessException();

    private Task OnCollected(OutboxResult<int> result) => Add(result.Answer);

    private Task Add(long cents)
    {
        _cents += cents;
        balances.Enqueue(_cents);
        Publish(new WalletChanged(_cents));
        return Task.CompletedTask;
    }
}

// The code of docs/guides/authorization.md.
using Microsoft.AspNetCore.Authorization;
using OrleansPbft;

namespace Snippets.Authorization;

public interface IDeed : IReplicatedGrain, IGrainWithStringKey
{
    [Authorize(Roles = "registrar")]
    Task Issue(string owner);

    [Authorize]
    Task Sell(string buyer);
}

public sealed class Deed : ReplicatedGrain, IDeed
{
    private string? _owner;

    public Task Issue(string owner)
    {
        if (_owner is not null)
            throw new InvalidOperationException($"{Key} has an owner.");
        _owner = owner;
        return Task.CompletedTask;
    }

    public Task Sell(string buyer)
    {
        if (CallerName != _owner)
            throw new UnauthorizedAccessException($"Only the owner can sell {Key}.");
        _owner = buyer;
        return Task.CompletedTask;
    }
}

public interface IAccount : IReplicatedGrain, IGrainWithStringKey;

[AllowRead(GrainData.Keys)] // every client
[AllowRead(GrainData.State | GrainData.Events | GrainData.History, Roles = "auditor")]
[AllowRead(GrainData.History, OwnerOnly = true)] // the grain's owners, by default its key
[KeepHistory]
public sealed class Account : ReplicatedGrain, IAccount { }

public interface IPayment : IReplicatedGrain, IGrainWithStringKey
{
    Task Open(string payeeBank);
}

[AllowRead(GrainData.State | GrainData.Events | GrainData.History, Roles = "staff", OwnerOnly = true)]
[KeepHistory]
public sealed class Payment : ReplicatedGrain, IPayment
{
    private string? _payerBank;
    private string? _payeeBank;

    protected override IEnumerable<string> Owners => [$"@{_payerBank}", $"@{_payeeBank}"];

    [Authorize(Roles = "staff")]
    public Task Open(string payeeBank)
    {
        if (Exists)
            throw new InvalidOperationException($"The payment {Key} exists.");
        (_payerBank, _payeeBank) = (CallerDomain, payeeBank);
        return Task.CompletedTask;
    }
}

// The code of docs/guides/domains.md.
using Microsoft.AspNetCore.Authorization;
using OrleansPbft;

namespace Snippets.Domains;

public interface IPayment : IReplicatedGrain, IGrainWithStringKey
{
    Task<bool> Approve();
}

public sealed class Payment : ReplicatedGrain, IPayment
{
    private readonly HashSet<string> _approvers = [];

    [Authorize(Roles = "treasurer")]
    public Task<bool> Approve()
    {
        _approvers.Add(CallerDomain!);
        return Task.FromResult(_approvers.Count >= 2);
    }
}

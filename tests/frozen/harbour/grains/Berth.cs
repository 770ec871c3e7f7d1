using Microsoft.AspNetCore.Authorization;
using OrleansPbft;

namespace Harbour;

public interface IBerth : IReplicatedGrain, IGrainWithStringKey
{
    static IndexName<IBerth> ByUse => new("Use");

    [Authorize(Roles = "clerk")]
    Task Let(string tenant, string broker, string? vessel);
}

/// <summary>
/// Has data that is derived from getters, and no migration that would rewrite it. Edition 2 names fewer owners, and replaces
/// one index by another. <see cref="Use"/> has a part that may be null.
/// </summary>
[AllowRead(GrainData.State, OwnerOnly = true)]
[AllowRead(GrainData.Keys | GrainData.State, Roles = "clerk")]
public sealed class Berth : ReplicatedGrain<Lease>, IBerth
{
    [Indexed]
    public (string Tenant, string? Vessel) Use => (State.Tenant, State.Vessel);

#if EDITION_1
    [Indexed]
    public string Tenant => State.Tenant;

    protected override IEnumerable<string> Owners => [State.Tenant, State.Broker];
#else
    [Indexed]
    public string Broker => State.Broker;

    protected override IEnumerable<string> Owners => [State.Tenant];
#endif

    public Task Let(string tenant, string broker, string? vessel)
    {
        (State.Tenant, State.Broker, State.Vessel) = (tenant, broker, vessel);
        return Task.CompletedTask;
    }
}

public sealed class Lease
{
    public string Tenant { get; set; } = "";

    public string Broker { get; set; } = "";

    public string? Vessel { get; set; }
}

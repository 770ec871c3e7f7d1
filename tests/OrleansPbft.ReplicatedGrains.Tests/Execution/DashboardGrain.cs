using OrleansPbft.ReplicatedGrains.Tests;

namespace Orleans.Dashboard.StandIn;

public interface IDashboardGrain : IGrainWithIntegerKey
{
    Task<int> GetGrainState(bool writes);
}

/// <summary>Has the names of the grain of Orleans' dashboard, whose package would slow down each silo of these tests.</summary>
public sealed class DashboardGrain : Grain, IDashboardGrain
{
    public Task<int> GetGrainState(bool writes)
    {
        var counter = GrainFactory.GetGrain<ICounterGrain>("shared");
        return writes ? counter.Add(2) : counter.Count();
    }
}

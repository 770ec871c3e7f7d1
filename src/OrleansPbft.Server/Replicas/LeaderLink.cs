using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>
/// Connects a replica with its own leader, which is always in the same process. It calls the leader directly, and the
/// leader's grain only if no activation drives the leader.
/// </summary>
internal sealed class LeaderLink(LeaderHost leader, IGrainFactory grains, long grainKey) : ILeaderLink
{
    public void Order(Request request, string? traceParent)
    {
        Wake();
        leader.Deliver(new(request.Envelope, leader.Id.Index, traceParent, request));
    }

    public void Inform(LeaderUpdate update)
    {
        Wake();
        leader.Update(update);
    }

    private void Wake()
    {
        if (!leader.IsDriven)
            grains.GetGrain<ILeaderGrain>(grainKey).Wake().Ignore();
    }
}

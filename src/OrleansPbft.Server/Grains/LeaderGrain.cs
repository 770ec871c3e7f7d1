using Orleans.GrainDirectory;
using Orleans.Placement;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Server;

/// <summary>Orders requests into batches and broadcasts them as PRE-PREPAREs, while its replica is the primary.</summary>
/// <remarks>
/// The work is done by <see cref="Core.Leader"/>, which runs while this grain is active. It shares the loop of its
/// replica, so requests reach it without a grain call.
/// </remarks>
[KeepAlive]
[Immovable]
[MemberSiloPlacement]
[GrainDirectory(ReplicaDirectory.Name)]
[RequiresReplica]
internal sealed class LeaderGrain(SiloNodes nodes) : Grain, ILeaderGrain, IDisposable
{
    private IDisposable? _attachment;

    private NodeThread? Thread => nodes.Find(this.GetPrimaryKeyLong());

    public override Task OnActivateAsync(CancellationToken cancellationToken) => Wake();

    public Task Wake()
    {
        _attachment ??= Thread?.Attach(NodeRole.Leader);
        return Task.CompletedTask;
    }

    // Not on this turn: see ReplicaGrain.
    public Task<LeaderStatus> GetStatus() =>
        Thread?.Node?.Replica is { } host
            ? Task.Run(() =>
                host.InspectLeader(leader => new LeaderStatus(host.Id.Index, leader.Queued, leader.Outstanding))
            )
            : throw new InvalidOperationException("This silo runs no such leader.");

    public void Dispose() => Interlocked.Exchange(ref _attachment, null)?.Dispose();
}

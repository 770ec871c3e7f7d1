namespace OrleansPbft.Server;

/// <summary>Keeps a <see cref="ReplicaRouter"/> for each epoch, until that epoch's object is garbage-collected. Thread-safe.</summary>
internal sealed class GrainRoutes(
    CurrentEpoch epochs,
    IGrainFactory grains,
    ReplyRouter replies,
    ReplicaSilos silos,
    TimeProvider time,
    ILogger<ReplicaRouter> log
)
{
    private readonly ConditionalWeakTable<SiloEpoch, ReplicaRouter> _routes = [];

    public ReplicaRouter Current => Of(epochs.Value);

    public ReplicaRouter Of(SiloEpoch epoch) =>
        _routes.TryGetValue(epoch, out var known)
            ? known
            : _routes.GetOrAdd(epoch, new ReplicaRouter(epoch, grains, replies, silos, time, log));
}

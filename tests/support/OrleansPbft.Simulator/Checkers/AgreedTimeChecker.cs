using OrleansPbft.Core;
using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator.Checkers;

/// <summary>The timestamp of an executed batch is near the time at which it was ordered, whatever Byzantine replicas
/// invent.</summary>
/// <remarks>A batch is executed only if f + 1 replicas accepted it. The honest ones among them compared its timestamp
/// with their clocks, at some moment between the submission of its requests and now.</remarks>
/// <param name="options">The size of the cluster, and how far a timestamp may be from a clock.</param>
/// <param name="honest">The clocks of all replicas that do not lie, including the wrong ones.</param>
internal sealed class AgreedTimeChecker(ProtocolOptions options, IReadOnlyList<LoopOptions> honest)
{
    private readonly Dictionary<RequestId, Instant> _submittedAt = [];

    /// <summary>How many honest replicas accepted each executed batch, at least.</summary>
    private readonly int _witnesses = options.Cluster.WeakQuorum - (options.Cluster.Replicas - honest.Count);

    public void Submitted(RequestId request, Instant now) => _submittedAt.TryAdd(request, now);

    public void Executed(SequenceNumber sequence, Batch batch, Instant now)
    {
        if (_witnesses < 1 || batch.Digest == BatchEncoding.Null.Digest)
            return;

        var submitted = batch.Requests.Select(request => _submittedAt[request.Id]).Append(VirtualTime.Start).Max();
        var earliest = honest.Select(clock => clock.Shown(submitted).Plus(Steps(clock).Min())).Order();
        var latest = honest.Select(clock => clock.Shown(now).Plus(Steps(clock).Max())).OrderDescending();
        if (
            batch.Timestamp < earliest.ElementAt(_witnesses - 1).Plus(-options.MaxTimestampSkew)
            || batch.Timestamp > latest.ElementAt(_witnesses - 1).Plus(options.MaxTimestampSkew)
        )
        {
            throw new SimulationFailedException(
                $"Agreed time: the batch at {sequence} is dated {batch.Timestamp.Since(now).TotalSeconds:+0.0;-0.0} s "
                    + "from now, which too few honest clocks allow."
            );
        }
    }

    /// <summary>The offsets of all planned changes of a wall clock, and zero for the unchanged clock.</summary>
    private static IEnumerable<TimeSpan> Steps(LoopOptions clock) =>
        clock.ClocksSet.Select(static set => set.By).Append(TimeSpan.Zero);
}

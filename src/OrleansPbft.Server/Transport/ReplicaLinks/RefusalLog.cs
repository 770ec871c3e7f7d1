namespace OrleansPbft.Server;

/// <summary>
/// Keeps refused peer connections from flooding the log: each reason is logged once a minute for each peer, with the
/// number of suppressed refusals. Thread-safe, and bounded.
/// </summary>
internal sealed class RefusalLog(TimeProvider time)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();

    // Guarded by _gate. The size is bounded by the number of peers and reasons.
    private readonly Dictionary<(int Peer, LinkRefusal Reason), (long At, long Unsaid)> _said = [];

    /// <summary>True if a refusal should be logged now.</summary>
    /// <param name="peer">The replica that the caller claims to be; null if the caller names no valid peer.</param>
    /// <param name="reason">Why the caller is refused.</param>
    /// <param name="unsaid">How many such refusals were suppressed since the last log message.</param>
    public bool MaySay(ReplicaId? peer, LinkRefusal reason, out long unsaid)
    {
        var key = (peer?.Index ?? -1, reason);
        lock (_gate)
        {
            unsaid = 0;
            if (_said.TryGetValue(key, out var last))
            {
                if (time.GetElapsedTime(last.At) < Interval)
                {
                    _said[key] = (last.At, last.Unsaid + 1);
                    return false;
                }

                unsaid = last.Unsaid;
            }

            _said[key] = (time.GetTimestamp(), 0);
            return true;
        }
    }

    /// <summary>Starts anew for a peer whose link was accepted: its next refusal is logged at once.</summary>
    public void Forget(ReplicaId peer)
    {
        lock (_gate)
        {
            foreach (var reason in Enum.GetValues<LinkRefusal>())
                _said.Remove((peer.Index, reason));
        }
    }
}

namespace OrleansPbft.Server;

/// <summary>Logs a warning when replicas stay unavailable or keep becoming unavailable, and logs again when they are back.</summary>
internal sealed class AvailabilityLogger(ILogger log)
{
    /// <summary>
    /// How many seconds of reduced availability cause a warning. A start, a peer's restart and a change of epoch take
    /// less time.
    /// </summary>
    private const int Grace = 20;

    /// <summary>
    /// How many healthy seconds cancel out one unhealthy second. So a peer that keeps crashing causes a warning, even
    /// if each outage is short.
    /// </summary>
    private const int Weight = 4;

    private const int Unready = int.MaxValue;

    private int _reported; // how many replicas are unavailable, or Unready
    private int _score;

    /// <summary>True if all replicas were available at the last observation, and no earlier outage still counts.</summary>
    public bool IsCalm => _reported == 0 && _score == 0;

    /// <summary>Records the current availability. Call it once a second, unless <see cref="IsCalm"/>.</summary>
    public void Observe(bool isReady, int unavailablePeers, string detail)
    {
        var now = isReady ? unavailablePeers : Unready;
        if (now < _reported)
        {
            log.Ready(detail);
            _reported = _reported == Unready ? 0 : now; // after Unready, still warn of unavailable peers
        }

        _score = now > _reported ? _score + Weight : Math.Max(0, _score - 1);
        if (_score < Grace * Weight)
            return;
        if (isReady)
            log.Degraded(detail);
        else
            log.Unready(detail);
        (_reported, _score) = (now, 0);
    }
}

namespace OrleansPbft.Server;

/// <summary>Warns when availability stays worse than it was, or often is, and says when it is better again.</summary>
internal sealed class AvailabilityLogger(ILogger log)
{
    /// <summary>A start, a peer's restart and a new epoch take fewer seconds, so they cause no warning.</summary>
    private const int Grace = 20;

    /// <summary>This many good seconds make up for a bad one. A peer that keeps crashing does not have them.</summary>
    private const int Weight = 4;

    private const int Unready = int.MaxValue;

    private int _reported; // how many replicas are unavailable, or Unready
    private int _score;

    /// <summary>Is called once a second.</summary>
    public void Observe(bool isReady, int unavailablePeers, string detail)
    {
        var now = isReady ? unavailablePeers : Unready;
        if (now < _reported)
        {
            log.Ready(detail);
            _reported = _reported == Unready ? 0 : now; // that a peer is still away has not been reported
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

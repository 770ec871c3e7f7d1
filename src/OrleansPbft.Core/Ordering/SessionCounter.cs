namespace OrleansPbft.Core;

/// <summary>
/// Counts the sessions that have recently sent a request. Most sessions send another request once they are answered, so
/// the primary can expect that many requests for its next batch.
/// </summary>
/// <param name="period">
/// How long a session is counted: at least this long after its last request, and less than twice as long.
/// </param>
internal sealed class SessionCounter(TimeSpan period, int maxSize)
{
    private readonly HashSet<SessionId> _asked = [];
    private int _askedBefore;
    private Instant _periodEnds;

    public int Size => Math.Max(_asked.Count, _askedBefore);

    public void Count(SessionId session, Instant now)
    {
        if (now >= _periodEnds)
        {
            _askedBefore = now < _periodEnds.Plus(period) ? _asked.Count : 0;
            _asked.Clear();
            _periodEnds = now.Plus(period);
        }

        if (_asked.Count < maxSize)
            _asked.Add(session);
    }
}

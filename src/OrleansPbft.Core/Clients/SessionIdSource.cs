namespace OrleansPbft.Core;

/// <summary>
/// Chooses the ids of a client's sessions. That needs the agreed time, roughly, so it learns from refusals.
/// </summary>
/// <param name="maxLifetime">The cluster's <see cref="ProtocolOptions.MaxSessionLifetime"/>.</param>
internal sealed class SessionIdSource(TimeSpan maxLifetime)
{
    private TimeSpan _correction; // how far the agreed time is ahead of the client's wall clock
    private TimeSpan _wallClockOffset; // how far the wall clock was last ahead of the steady one

    /// <summary>
    /// Two minutes in a real cluster. A short life frees a client's quota soon, and tolerates a clock that is ahead.
    /// </summary>
    private TimeSpan Lifetime => maxLifetime / 5;

    /// <summary>Forgets what it has learned if the wall clock was set since the last call.</summary>
    /// <param name="now">The time of a clock that nobody sets.</param>
    public void CheckClock(Instant now, Instant wallTime)
    {
        var offset = wallTime.Since(now);
        if ((offset - _wallClockOffset).Duration() > Lifetime / 2)
            _correction = TimeSpan.Zero;
        _wallClockOffset = offset;
    }

    public SessionId Next(Instant wallTime, int random) =>
        SessionId.Create(wallTime.Plus(_correction + Lifetime), random);

    /// <summary>
    /// Returns true when new requests should use a new session, so that they have time to be executed.
    /// </summary>
    public bool IsAboutToExpire(SessionId session, Instant wallTime) =>
        wallTime.Plus(_correction + (Lifetime / 4)) >= session.Expiry;

    /// <summary>Learns the agreed time from a reply on which f + 1 replicas agree, if it has one.</summary>
    public void Learn(Reply accepted, Instant wallTime)
    {
        if (AgreedTimeEncoding.Decode(accepted) is not { } agreed)
            return;

        // An expired session is refused without ordering, so its time may be as old as the cluster has been idle.
        var correction = agreed.Since(wallTime);
        if (correction > _correction || accepted.Status == ReplyStatus.ExpiryTooFar)
            _correction = correction;
    }
}

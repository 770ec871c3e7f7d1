namespace OrleansPbft.Core;

/// <summary>
/// Chooses the ids of a client's sessions. An id contains the session's expiry in agreed time. If the client's clock is
/// wrong, the replicas refuse the session and report the agreed time, and this class corrects later ids.
/// </summary>
/// <param name="maxLifetime">The cluster's <see cref="ProtocolOptions.MaxSessionLifetime"/>.</param>
internal sealed class SessionIdSource(TimeSpan maxLifetime)
{
    private TimeSpan _correction; // how far the agreed time is ahead of the client's wall clock
    private TimeSpan _wallClockOffset; // the wall clock minus the monotonic clock, at the last check

    /// <summary>
    /// The lifetime of a new session: two minutes, except in the simulator. A client may have only a limited number of
    /// sessions, and a short lifetime soon makes room for another. It also keeps the expiry within the cluster's
    /// maximum lifetime even if the client's clock is ahead.
    /// </summary>
    private TimeSpan Lifetime => maxLifetime / 5;

    /// <summary>Resets the correction if the wall clock has jumped since the last call.</summary>
    /// <param name="now">The time of a monotonic clock.</param>
    public void CheckClock(Instant now, Instant wallTime)
    {
        var offset = wallTime.Since(now);
        if ((offset - _wallClockOffset).Duration() > Lifetime / 2)
            _correction = TimeSpan.Zero;
        _wallClockOffset = offset;
    }

    public SessionId Next(Instant wallTime, int random) =>
        SessionId.Create(wallTime.Plus(_correction + Lifetime), random);

    /// <summary>Returns true when new requests should use a new session, so that they have time to be executed.</summary>
    public bool IsAboutToExpire(SessionId session, Instant wallTime) =>
        wallTime.Plus(_correction + (Lifetime / 4)) >= session.Expiry;

    /// <summary>Updates the correction from a reply on which f + 1 replicas agree, if the reply contains the agreed time.</summary>
    public void Learn(Reply accepted, Instant wallTime)
    {
        if (AgreedTimeEncoding.Decode(accepted) is not { } agreed)
            return;

        // A replica refuses an expired session without ordering a batch, so the reported time is that of the last
        // batch, which may be old. Such a reply may therefore only move the correction forward.
        var correction = agreed.Since(wallTime);
        if (correction > _correction || accepted.Status == ReplyStatus.ExpiryTooFar)
            _correction = correction;
    }
}

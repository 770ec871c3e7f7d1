using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>
/// Tells whether a client is <em>busy</em>: whether it asks again as soon as it is answered, so that each delay lowers its
/// rate. Not thread-safe.
/// </summary>
/// <remarks>
/// A busy client leaves a gap after each answer. If another client's long turn began in every gap, that client would set
/// the pace. So a client stays busy through its gaps, as in anticipatory disk scheduling (Iyer and Druschel, 2001). Each
/// prompt return earns it one <see cref="TimeLimits.ThinkTime"/> of that patience.
/// </remarks>
internal sealed class ClientDemand
{
    private const int LightScore = 5;
    private const int MaxScore = 30;
    private const int LatePenalty = 3;

    // Only the newest are kept. So a message that is never answered counts only until the client's next message.
    private RequestId? _request;
    private RequestId? _read;
    private int _score;
    private Instant _answeredAt;
    private Instant _waitsSince; // without an answer to any request

    /// <summary>When the client last asked, was answered, or was kept from asking.</summary>
    public Instant SeenAt { get; private set; }

    /// <summary>Until when the client is busy, if nothing else happens.</summary>
    public Instant BusyUntil =>
        _score <= LightScore
            ? new(long.MinValue)
            : SeenAt.Plus(IsWaiting ? TimeLimits.ClientActivity : (_score - LightScore) * TimeLimits.ThinkTime);

    private bool IsWaiting => _request is not null || _read is not null;

    public void OnAsked(RequestId id, bool isRead, bool isPrompt, Instant now)
    {
        var silence = now.Since(SeenAt);
        if (silence > (IsWaiting ? TimeLimits.LongestJob : TimeLimits.ClientActivity))
            (_score, _request, _read) = (0, null, null);
        else if (!isPrompt && !IsWaiting && silence > TimeLimits.ThinkTime)
            _score = Math.Max(0, _score - LatePenalty);
        See(now);
        if (_request is null)
            _waitsSince = now;
        if (isRead)
            _read = id;
        else if (_request is not { } newest || newest.Session != id.Session || newest.Number < id.Number)
            _request = id;
    }

    public void OnAnswered(RequestId id, Instant now)
    {
        if (!IsWaiting)
            return; // the answer to a background operation
        if (now > _answeredAt)
            _score = Math.Min(MaxScore, _score + 1);
        _answeredAt = now;
        if (_request?.Session == id.Session)
        {
            // A starved client gets too few answers to show that it is busy.
            if (now.Since(_waitsSince) >= TimeLimits.TrialSlice)
                _score = MaxScore;
            _waitsSince = now;
        }

        See(now);
        if (_request == id)
            _request = null;
        if (_read == id)
            _read = null;
    }

    public void See(Instant at) => SeenAt = Instant.Max(SeenAt, at);
}

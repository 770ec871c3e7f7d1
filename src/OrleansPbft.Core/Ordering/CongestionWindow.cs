namespace OrleansPbft.Core;

/// <summary>
/// Keeps a leader from proposing more bytes than its links carry in a short time (ADR 0038). Its votes and heartbeats
/// wait behind them.
/// </summary>
/// <remarks>
/// The limit begins low in each view, and follows how long batches take. Latency alone does not lower it.
/// </remarks>
internal sealed class CongestionWindow(ProtocolOptions options)
{
    /// <summary>
    /// How many bytes we count on a link to carry within half of <see cref="ProtocolOptions.RequestTimeout"/>.
    /// Operators are told to provide more.
    /// </summary>
    private const int MinBytesPerPeriod = 1 << 20;

    /// <summary>
    /// A batch gets a quarter of the limit, so that a slow link still shows progress several times within a time-out.
    /// </summary>
    private const int BatchesPerLimit = 4;

    /// <summary>
    /// The limit is at most so many times what was seen in flight. A link may let a short burst pass faster than a long
    /// one.
    /// </summary>
    private const int MaxGrowth = 2 * BatchesPerLimit;

    private readonly TimeSpan _period = options.RequestTimeout / 2;
    private long _limit = options.MaxRequestBytes;
    private long _bytesInFlight;

    // Of the batch before those in flight; after a pause, both are its end.
    private (Instant ProposedAt, Instant ExecutedAt) _last;
    private TimeSpan _baseLatency = TimeSpan.MaxValue; // what a batch would take if it had no bytes

    /// <summary>
    /// After how many bytes of envelopes the next batch is full. It is 0 while nothing more may be proposed.
    /// </summary>
    public int Room => _bytesInFlight < _limit ? (int)Math.Min(_limit / BatchesPerLimit, options.MaxBatchBytes) : 0;

    /// <summary>Notes that a batch was proposed. Hand the result to <see cref="Finish"/> when it is executed.</summary>
    public Mark Add(int bytes, Instant now)
    {
        if (_bytesInFlight == 0)
            _last = (now, now);
        _bytesInFlight += bytes;
        return new(bytes, now, _bytesInFlight, now.Since(_last.ProposedAt), _last.ExecutedAt);
    }

    /// <summary>Notes that a batch was executed, and adjusts the limit.</summary>
    public void Finish(Mark mark, Instant now)
    {
        Invariant.RequireAtMost(mark.Bytes, _bytesInFlight, "only a batch in flight is finished");
        (_bytesInFlight, _last) = (_bytesInFlight - mark.Bytes, (mark.ProposedAt, now));
        // Late votes can make either one short.
        var took = TimeSpans.Max(mark.ProposingTime, now.Since(mark.Since));
        var unexplained = took - (_period * ((double)mark.BytesInFlight / MinBytesPerPeriod));
        // At most three message delays, of a tenth of the period each.
        _baseLatency = TimeSpans.Min(TimeSpans.Min(took, _period * 0.3), TimeSpans.Max(unexplained, _baseLatency));

        var allowed = _baseLatency + (_period / 5);
        var fitting = (long)(mark.BytesInFlight * (MaxGrowth * took <= allowed ? MaxGrowth : allowed / took));
        _limit = took > allowed ? Math.Clamp(fitting, options.MaxRequestBytes, _limit) : Math.Max(_limit, fitting);
    }

    /// <summary>What is remembered of a batch in flight.</summary>
    /// <param name="BytesInFlight">Its bytes and those ahead of it.</param>
    /// <param name="ProposingTime">Within what time all of those were proposed.</param>
    /// <param name="Since">When the batch before them was executed.</param>
    public readonly record struct Mark(
        int Bytes,
        Instant ProposedAt,
        long BytesInFlight,
        TimeSpan ProposingTime,
        Instant Since
    );
}

namespace OrleansPbft.Core;

/// <summary>
/// Keeps the primary from proposing more bytes than its network links carry in a short time
/// (docs/internals/requests.md#the-congestion-window). The primary's votes and heartbeats queue behind its proposals,
/// so too many bytes in flight would make the backups suspect it.
/// </summary>
/// <remarks>
/// A batch is in flight from its proposal to its execution. The limit on the bytes in flight begins low.
/// It grows while batches are executed quickly, and shrinks when a batch is slow. The network's base latency alone does
/// not lower the limit.
/// </remarks>
internal sealed class CongestionWindow(ProtocolOptions options)
{
    /// <summary>
    /// The assumed minimum bandwidth: the bytes that a link carries in one period, which is half of
    /// <see cref="ProtocolOptions.RequestTimeout"/>. The documented requirement for operators is higher.
    /// </summary>
    private const int MinBytesPerPeriod = 1 << 20;

    /// <summary>
    /// A batch gets a quarter of the limit, so that a slow link still shows progress several times within a time-out.
    /// </summary>
    private const int BatchesPerLimit = 4;

    /// <summary>
    /// The limit grows to at most this multiple of the bytes that were really in flight. A link may carry a short burst
    /// faster than a long burst, so a small sample proves little.
    /// </summary>
    private const int MaxGrowth = 2 * BatchesPerLimit;

    private readonly TimeSpan _period = options.RequestTimeout / 2;
    private long _limit = options.MaxRequestBytes;
    private long _bytesInFlight;

    // The times of the last executed batch. After an idle period, both are the time of the first new proposal.
    private (Instant ProposedAt, Instant ExecutedAt) _last;
    private TimeSpan _baseLatency = TimeSpan.MaxValue; // what a batch would take if it had no bytes

    /// <summary>How many bytes of request envelopes fill the next batch. It is 0 while nothing more may be proposed.</summary>
    public int Room => _bytesInFlight < _limit ? (int)Math.Min(_limit / BatchesPerLimit, options.MaxBatchBytes) : 0;

    /// <summary>
    /// Returns the window for this replica's next term, after one that has ended as planned. It keeps a recent limit,
    /// because at a distance a term has too few batches to reach a high one.
    /// </summary>
    public CongestionWindow Resume(Instant now) =>
        now.Since(_last.ExecutedAt) < 2 * options.Rotation ? new(options) { _limit = _limit } : new(options);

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
        // Estimate how long the bytes in flight took, as TCP BBR does: the longer of the time to propose them and the
        // time to get them executed. Delayed votes can make either interval look too short.
        var took = TimeSpans.Max(mark.ProposingTime, now.Since(mark.Since));
        var unexplained = took - (_period * ((double)mark.BytesInFlight / MinBytesPerPeriod));
        // Cap the estimate of the base latency, so that a link with low bandwidth is not mistaken for a link with high
        // latency. The cap allows a tenth of the period for each of pre-prepare, prepare and commit.
        _baseLatency = TimeSpans.Min(TimeSpans.Min(took, _period * 0.3), TimeSpans.Max(unexplained, _baseLatency));

        var allowed = _baseLatency + (_period / 5);
        var fitting = (long)(mark.BytesInFlight * (MaxGrowth * took <= allowed ? MaxGrowth : allowed / took));
        _limit = took > allowed ? Math.Clamp(fitting, options.MaxRequestBytes, _limit) : Math.Max(_limit, fitting);
    }

    /// <summary>The measurements that are taken when a batch is proposed.</summary>
    /// <param name="BytesInFlight">The bytes of this batch and of the earlier batches that were still in flight.</param>
    /// <param name="ProposingTime">The interval in which all those batches were proposed.</param>
    /// <param name="Since">When the last batch before those batches was executed.</param>
    public readonly record struct Mark(
        int Bytes,
        Instant ProposedAt,
        long BytesInFlight,
        TimeSpan ProposingTime,
        Instant Since
    );
}

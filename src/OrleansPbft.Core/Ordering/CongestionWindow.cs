namespace OrleansPbft.Core;

/// <summary>
/// Keeps a leader from proposing more bytes than its links carry in a short time (ADR 0038). Its votes and heartbeats
/// wait behind them.
/// </summary>
/// <remarks>
/// The limit begins low in each view, and follows how long batches take. Distance alone does not lower it.
/// </remarks>
internal sealed class CongestionWindow(ProtocolOptions options)
{
    /// <summary>
    /// How many bytes we count on a link to carry within half of <see cref="ProtocolOptions.RequestTimeout"/>.
    /// Operators are told to provide more.
    /// </summary>
    private const int MinCarried = 1 << 20;

    /// <summary>
    /// A batch gets this part of the limit. Smaller batches execute more often, so the replicas see that there is
    /// progress.
    /// </summary>
    private const int Parts = 4;

    /// <summary>
    /// The limit is at most so many times what was seen in flight. A link may let a short burst pass faster than a long
    /// one.
    /// </summary>
    private const int MaxGrowth = 2 * Parts;

    private readonly TimeSpan _period = options.RequestTimeout / 2;
    private long _limit = options.MaxRequestBytes;
    private long _count;

    // Of the batch before those in flight; after a pause, both are its end.
    private (Instant ProposedAt, Instant ExecutedAt) _last;
    private TimeSpan _distance = TimeSpan.MaxValue; // what a batch would take if it had no bytes

    /// <summary>
    /// After how many bytes of envelopes the next batch is full. It is 0 while nothing more may be proposed.
    /// </summary>
    public int Room => _count < _limit ? (int)Math.Min(_limit / Parts, options.MaxBatchBytes) : 0;

    /// <summary>Notes that a batch was proposed. Hand the result to <see cref="Finish"/> when it is executed.</summary>
    public Mark Add(int bytes, Instant now)
    {
        if (_count == 0)
            _last = (now, now);
        _count += bytes;
        return new(bytes, now, _count, now.Since(_last.ProposedAt), _last.ExecutedAt);
    }

    /// <summary>Notes that a batch was executed, and adjusts the limit.</summary>
    public void Finish(Mark mark, Instant now)
    {
        (_count, _last) = (_count - mark.Bytes, (mark.ProposedAt, now));
        var took = Longer(mark.ProposingTook, now.Since(mark.Since)); // late votes can make either one short
        var unexplained = took - (_period * ((double)mark.Carried / MinCarried));
        // Three messages, of a tenth each.
        _distance = Shorter(Shorter(took, _period * 0.3), Longer(unexplained, _distance));

        var allowed = _distance + (_period / 5);
        var fitting = (long)(mark.Carried * (MaxGrowth * took <= allowed ? MaxGrowth : allowed / took));
        _limit = took > allowed ? Math.Clamp(fitting, options.MaxRequestBytes, _limit) : Math.Max(_limit, fitting);
    }

    private static TimeSpan Shorter(TimeSpan one, TimeSpan other) => one < other ? one : other;

    private static TimeSpan Longer(TimeSpan one, TimeSpan other) => one > other ? one : other;

    /// <summary>What is remembered of a batch in flight.</summary>
    /// <param name="Carried">Its bytes and those ahead of it.</param>
    /// <param name="ProposingTook">Within what time all of those were proposed.</param>
    /// <param name="Since">When the batch before them was executed.</param>
    public readonly record struct Mark(
        int Bytes,
        Instant ProposedAt,
        long Carried,
        TimeSpan ProposingTook,
        Instant Since
    );
}

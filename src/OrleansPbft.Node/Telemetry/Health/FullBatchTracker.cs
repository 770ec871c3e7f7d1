namespace OrleansPbft.Node;

/// <summary>
/// Watches the batches that a replica proposes, to tell whether larger ones would help. One thread reports, and any may
/// read.
/// </summary>
internal sealed class FullBatchTracker(ProtocolOptions options)
{
    /// <summary>How many batches make one sample.</summary>
    private const int Batches = 16;

    /// <summary>Each member is the primary for only a part of the time, so a sample outlasts several terms.</summary>
    private static readonly TimeSpan Retention = TimeSpan.FromMinutes(1);

    private readonly Queue<(SequenceNumber Sequence, Instant At)> _unprepared = [];
    private SequenceNumber _lastFull;
    private (int Proposed, int Full, TimeSpan? Fastest) _counted;
    private volatile Sample? _sample;

    /// <inheritdoc cref="Admin.ReplicaHealthDocument.FullBatchVoteSeconds"/>
    public double? FindVoteSeconds(Instant now) =>
        _sample is { } sample && now.Since(sample.At) < Retention ? sample.Fastest.TotalSeconds : null;

    public void OnReported(in ProtocolEvent what, Instant now)
    {
        switch (what.Kind)
        {
            case ProtocolEventKind.BatchFull when IsAdjustable(what.Limit):
                _lastFull = what.Sequence;
                break;
            case ProtocolEventKind.Proposed when what.Requests > 0:
                _unprepared.Enqueue((what.Sequence, now));
                _counted.Proposed++;
                _counted.Full += what.Sequence == _lastFull ? 1 : 0;
                break;
            case ProtocolEventKind.Prepared:
                OnPrepared(what.Sequence, now);
                break;
            case ProtocolEventKind.ViewEntered:
                _unprepared.Clear();
                break;
        }
    }

    /// <summary>True if the options for distant members would raise this limit.</summary>
    private bool IsAdjustable(BatchLimit limit) =>
        limit switch
        {
            BatchLimit.Count or BatchLimit.Steps => options.MaxBatchSize < ProtocolOptions.DistantBatchSize,
            BatchLimit.Bytes or BatchLimit.Outcomes => options.MaxBatchBytes < ProtocolOptions.DistantBatchBytes,
            _ => false,
        };

    /// <remarks>Load delays most votes, so only the fastest show the distance.</remarks>
    private void OnPrepared(SequenceNumber sequence, Instant now)
    {
        while (_unprepared.TryPeek(out var oldest) && oldest.Sequence <= sequence)
            _counted.Fastest = TimeSpans.Min(
                _counted.Fastest ?? TimeSpan.MaxValue,
                now.Since(_unprepared.Dequeue().At)
            );
        if (_counted is not { Proposed: >= Batches, Fastest: { } fastest })
            return;
        _sample = 2 * _counted.Full >= _counted.Proposed ? new(now, fastest) : null;
        _counted = default;
    }

    private sealed record Sample(Instant At, TimeSpan Fastest);
}

using OrleansPbft.Core;
using OrleansPbft.Core.Tests;

namespace OrleansPbft.Node.Tests;

/// <summary>A replica tells how long its votes take only if larger batches would help.</summary>
public sealed class FullBatchTrackerTests
{
    [Theory]
    [InlineData(nameof(BatchLimit.Count), 8, false, 0.04)]
    [InlineData(nameof(BatchLimit.Outcomes), 16, false, 0.04)]
    [InlineData(nameof(BatchLimit.Count), 7, false, null)]
    [InlineData(nameof(BatchLimit.Count), 16, true, null)]
    [InlineData(nameof(BatchLimit.Memory), 16, false, null)]
    public void The_fastest_votes_are_shown_for_a_minute_if_half_of_the_batches_were_full(
        string limit,
        int full,
        bool areLarge,
        double? seconds
    )
    {
        var options = new ProtocolOptions { Cluster = new(4) };
        var fill = new FullBatchTracker(
            areLarge ? options with { MaxBatchSize = ProtocolOptions.DistantBatchSize } : options
        );
        var now = Make.Noon;

        for (var sequence = 1; sequence <= 16; sequence++)
        {
            if (sequence <= full)
                Report(ProtocolEventKind.BatchFull, sequence, (long)Enum.Parse<BatchLimit>(limit));
            Report(ProtocolEventKind.Proposed, sequence, 1);
            now = now.Plus(TimeSpan.FromMilliseconds(sequence == 5 ? 40 : 90));
            Report(ProtocolEventKind.Prepared, sequence, 0);
        }

        Assert.Equal(seconds, fill.FindVoteSeconds(now));
        Assert.Null(fill.FindVoteSeconds(now.Plus(TimeSpan.FromMinutes(1))));

        void Report(ProtocolEventKind kind, int sequence, long value) =>
            fill.OnReported(new(kind, View.Initial, new(sequence), default, default, value, null), now);
    }
}

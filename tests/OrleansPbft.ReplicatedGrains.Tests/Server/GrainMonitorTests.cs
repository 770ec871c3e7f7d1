using OrleansPbft.Server;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class GrainMonitorTests
{
    [Fact]
    public void Reads_displace_no_write_from_the_recent_calls()
    {
        var monitor = new GrainMonitor(failures: null!);

        for (var sequence = 1; sequence <= 2 * GrainMonitor.Kept; sequence++)
        {
            GrainCallTrace call = new("Account", "ada", "Any", Depth: 0) { IsReadOnly = sequence > 1 };
            monitor.OnEnded(new(sequence, Position: 0, Time: default, "client", [call]));
        }

        var kept = monitor.Operations;
        Assert.Equal(
            (GrainMonitor.Kept + 1, 2L * GrainMonitor.Kept, 1L),
            (kept.Length, kept[0].Sequence, kept[^1].Sequence)
        );
    }
}

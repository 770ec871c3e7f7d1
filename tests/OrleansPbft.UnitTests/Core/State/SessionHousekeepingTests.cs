using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>However many sessions expire at once, each batch removes only a few, and the same at every replica.</summary>
public sealed class SessionHousekeepingTests
{
    [Fact]
    public void Sessions_that_expire_together_are_removed_in_pieces_also_across_a_restart()
    {
        var options = new ProtocolOptions { Cluster = new(4), MaxSessions = 3200 };
        var table = new SessionTable(options);
        for (var client = 1; client <= 2500; client++)
        {
            var session = table.TryOpen(Make.Id(1, client: client))!;
            for (var number = 1; number <= 2; number++)
                table.Record(session, new(number, new(1), default, new byte[] { 1 }));
        }

        var later = Make.Noon.Plus(TimeSpan.FromHours(1));
        while (table.Count > options.MaxSessions / 32)
        {
            var restarted = SessionTable.From(table.State.Copy(), options)!;
            var rows = table.State.Count;

            table.Expire(later);
            restarted.Expire(later);

            Assert.InRange(rows - table.State.Count, 1, 1024);
            Assert.Equal(table.State.Root, restarted.State.Root);
        }
    }
}

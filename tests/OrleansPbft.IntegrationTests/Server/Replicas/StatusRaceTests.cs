using OrleansPbft.Core;
using OrleansPbft.Server.Tests.Support;

namespace OrleansPbft.Server.Tests;

/// <summary>A replica must report its status even while a faulty replica is being accused.</summary>
[Trait("Category", "Long")]
public sealed class StatusRaceTests
{
    private const int Questions = 10_000; // a race here shows about once in a thousand status requests

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_replica_reports_its_status_while_it_accuses_a_Byzantine_replica()
    {
        await using var silo = await TestSilo.StartAsync();
        // The primary of view 0, which must not send a PREPARE in that view.
        var byzantine = silo.Cluster.SignerOf(new(0));
        var bytes = byzantine.Sign(new Vote(VotePhase.Prepare, new(0), new(1), default, new(0)));
        using var isOver = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        var lying = Task.Run(
            async () =>
            {
                while (!isOver.IsCancellationRequested)
                {
                    for (var i = 0; i < 200; i++)
                        silo.Nodes.Replica(1).Deliver(new(bytes, Origin: 0));
                    await Task.Delay(1);
                }
            },
            TestContext.Current.CancellationToken
        );

        for (var asked = 0; asked < Questions; asked++)
            await silo.StatusOf(1);
        await isOver.CancelAsync();
        await lying;
        var status = await silo.StatusOf(1);
        Assert.True(status.Accusations > 0);
    }
}

using OrleansPbft.Circles;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Whose long polls a write ends.</summary>
public sealed class CircleWakeUpTests
{
    private static readonly string[] Names = ["alpha", "beta", "newcomer"];

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_lone_call_wakes_each_party_once_if_its_submitter_votes_last()
    {
        using var circle = new TestCircle();
        await circle.SettleAsync();
        var (alpha, beta) = (circle.Alpha.Channel, circle.Beta);
        var submission = new Submission(Guid.NewGuid(), After: 0, Calls: default);

        Assert.Equal(
            ["beta", "newcomer"],
            await FindWokenAsync(circle, () =>
                alpha.SubmitAsync(alpha.Sign(circle.KeysOf("alpha"), circle.Charter.Header, submission), Cancelled)
            )
        );
        Assert.Equal(["alpha", "newcomer"], await FindWokenAsync(circle, () => beta.StepAsync(Cancelled)));
        Assert.Empty(await FindWokenAsync(circle, () => circle.Alpha.StepAsync(Cancelled)));
        Assert.Equal(1, alpha.View!.Head.Number);
    }

    [Fact]
    public async Task A_submitter_that_has_voted_first_is_woken_by_the_deciding_vote()
    {
        using var circle = new TestCircle();
        await circle.SettleAsync();
        var call = circle.Alpha.Client.GetGrain<IAgreement>("a").Charge(1);

        Assert.Equal(["beta", "newcomer"], await FindWokenAsync(circle, () => circle.Alpha.StepAsync(Cancelled)));
        Assert.Equal(["alpha", "newcomer"], await FindWokenAsync(circle, () => circle.Beta.StepAsync(Cancelled)));
        Assert.Equal(1, await circle.RunAsync(call));
    }

    private static async Task<string[]> FindWokenAsync(TestCircle circle, Func<Task> write)
    {
        var channel = new CircleChannel(circle.Cluster, circle.Charter.Circle);
        var before = (await channel.ReadViewAsync(Cancelled))!.State;
        await write();
        var after = (await channel.ReadViewAsync(Cancelled))!.State;
        return Array.FindAll(Names, name => after.SignalFor(name) != before.SignalFor(name));
    }
}

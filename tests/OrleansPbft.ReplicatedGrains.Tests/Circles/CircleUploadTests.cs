namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Who sends a large outcome to the cluster.</summary>
public sealed class CircleUploadTests
{
    private const int Bytes = 20_000;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_submitter_uploads_only_if_the_other_party_does_not(bool isBetaGone)
    {
        using var circle = new TestCircle();
        circle.Cluster.Time = circle.Time.GetUtcNow();
        var link = new ClusterLink(circle.Cluster, new(0));
        circle.Start("alpha", link: link);
        await circle.SettleAsync();
        var beta = circle.Beta;
        circle.Hosts.Remove("beta");
        var call = circle.Alpha.Client.GetGrain<IAgreement>("a").Store(first: 0, count: 1, Bytes);
        await circle.SettleAsync();

        var slot = circle.Alpha.Channel.View!.Slots[^1];
        var ballot = Assert.Single(slot.Ballots);
        Circles.Vote vote = new(slot.Number, ballot.Basis, ballot.Outcome, "1");
        var signed = beta.Channel.Sign(circle.KeysOf("beta"), circle.Charter.Header, vote);
        await beta.Channel.ConfirmAsync(signed, part: null, Cancelled);
        await circle.SettleAsync();
        Assert.NotNull(circle.Alpha.Channel.View!.State.Agreed);

        if (isBetaGone)
            circle.Wait(TimeSpan.FromSeconds(1));
        else
            circle.Hosts["beta"] = beta;
        await circle.RunAsync(call);
        Assert.Equal(isBetaGone ? 1 : 0, link.Sent.Count(static message => message.Length > Bytes));
    }
}

using OrleansPbft.Services;
using OrleansPbft.Services.Tests.Configuration;
using OrleansPbft.Tests;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Client.Tests;

/// <summary>The administrator of member b replaces b's voting key, while member d causes new epochs.</summary>
public sealed class VotingKeyRenewalTests : IFakeClient
{
    private readonly ConfigurationUnderTest _cluster = new(Found());
    private int _interruptions;
    private int _keys;

    [Fact]
    public async Task A_renewal_is_signed_again_after_each_intervening_epoch_change()
    {
        _interruptions = RenewVotingKey.MaxPerDay;

        await RenewAsync("b/2");

        Assert.Equal((4, 1), (_cluster.Current.Epoch, _keys));
        Assert.Equal(Key("b/2").PublicKey, _cluster.Current.Find("b")!.VotingKey);
    }

    [Fact]
    public async Task Any_other_refusal_ends_the_renewal() =>
        Assert.Contains(
            "is used twice",
            (await Assert.ThrowsAsync<PbftOperationException>(() => RenewAsync("a/voting"))).Message
        );

    /// <summary>A further key would overwrite the key that the cluster has installed last.</summary>
    [Fact]
    public async Task At_the_daily_limit_no_key_is_made()
    {
        for (var i = 0; i < RenewVotingKey.MaxPerDay; i++)
            await RenewAsync($"b/{i}");

        await Assert.ThrowsAsync<PbftOperationException>(() => RenewAsync("b/more"));

        Assert.Equal(RenewVotingKey.MaxPerDay, _keys);
    }

    IPbftClient IPbftClient.For(string service) => this;

    Task<BundleAnswer> IPbftClient.QueryAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    ) => throw new InvalidOperationException("Only an ordered command shows a quorum, and the agreed time.");

    Task<BundleAnswer> IPbftClient.SubmitAsync(
        IReadOnlyList<ReadOnlyMemory<byte>> operations,
        CancellationToken cancellationToken
    )
    {
        var command = System.Text.Json.JsonSerializer.Deserialize(
            operations[0].Span,
            EpochJson.Default.ConfigurationCommand
        )!;
        _cluster.Now = _cluster.Now.Plus(TimeSpan.FromMinutes(1));
        if (command is RenewVotingKey && _interruptions-- > 0)
            _cluster.Send(_cluster.Renewal("d", $"d/{_interruptions}"));
        OperationResult result;
        try
        {
            result = new(ExecutionStatus.Done, _cluster.Send(command).Encode());
        }
        catch (OperationRejectedException refusal)
        {
            result = new(ExecutionStatus.Rejected, System.Text.Encoding.UTF8.GetBytes(refusal.Message));
        }

        return Task.FromResult(new BundleAnswer([result], default, default, default));
    }

    private Task RenewAsync(string key) =>
        new ConfigurationClient(this, () => _cluster.Current).RenewVotingKeyAsync(
            "b",
            () =>
            {
                _keys++;
                return Task.FromResult(ProvenKey.Of("b", Key(key)));
            },
            static (epoch, next, now) => RenewVotingKey.Of(epoch, "b", next, now, Key("b/admin")),
            TestContext.Current.CancellationToken
        );
}

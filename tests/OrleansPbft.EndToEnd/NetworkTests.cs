using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Real partitions between real processes, and paused processes, under load. The others continue, and the affected
/// replicas come back.
/// </summary>
[Trait("Category", "Nightly")]
public sealed class NetworkTests(NetworkTests.ProxiedFederation fixture) : IClassFixture<NetworkTests.ProxiedFederation>
{
    private Federation Federation => fixture.Federation;

    private Network Network => Federation.Network!;

    /// <summary>
    /// Only one direction fails: the primary receives messages until its links time out, but its own messages are lost.
    /// </summary>
    [Fact]
    public async Task A_primary_that_cannot_send_is_replaced_and_catches_up_later()
    {
        await using var load = Federation.BeginLoad();
        await load.GoesOnAsync();
        var before = await Federation.StatusAsync();

        Network.CutFrom(before.Primary);
        await load.GoesOnAsync(60); // more than what was in flight
        var meanwhile = await Federation.StatusAsync();
        Network.Heal();

        await Federation.CaughtUpAsync(before.Primary);
        await load.GoesOnAsync();
        await Federation.EndAsync(load);
        Assert.True(meanwhile.View > before.View, $"The view was {before.View}, and is {meanwhile.View}.");
    }

    [Fact]
    public async Task No_acknowledged_operation_is_lost_while_the_primary_cannot_receive()
    {
        await using var load = Federation.BeginLoad();
        await load.GoesOnAsync();
        var deaf = (await Federation.StatusAsync()).Primary;

        Network.CutTo(deaf);
        await load.GoesOnAsync(200); // beyond the window of the deaf replica, so it can not continue as the primary
        Network.Heal();

        await Federation.CaughtUpAsync(deaf);
        await load.GoesOnAsync();
        await Federation.EndAsync(load);
    }

    /// <summary>
    /// Two replicas against two. Neither side has a quorum, so nothing is acknowledged, and nothing is decided twice.
    /// </summary>
    [Fact]
    public async Task Two_halves_of_a_partition_acknowledge_nothing_until_it_heals()
    {
        await using var load = Federation.BeginLoad();
        await load.GoesOnAsync();

        Network.Part([0, 1]);
        using var keys = KeyFile.Load(Federation.PathOf("client", ConfigFolder.ClientKey));
        await using var connection = FederationTransport.Connect(Federation.File, keys, new());
        await using var client = connection.CreateClient(keys, new() { RequestTimeout = TimeSpan.FromSeconds(3) });
        await Assert.ThrowsAsync<PbftTimeoutException>(() =>
            new KeyValueClient(client).PutAsync(
                "half",
                "way"u8.ToArray(),
                cancellationToken: TestContext.Current.CancellationToken
            )
        );
        Network.Heal();

        await load.GoesOnAsync();
        await Federation.EndAsync(load);
    }

    /// <summary>No connection breaks. Both ends must notice by themselves that nothing arrives.</summary>
    [Fact]
    public async Task The_cluster_works_without_an_unreachable_replica_and_accepts_it_again()
    {
        await using var load = Federation.BeginLoad();
        await load.GoesOnAsync();
        var lost = (await Federation.StatusAsync()).Primary;

        for (var other = 0; other < Federation.Replicas; other++)
        {
            if (other == lost)
                continue;
            Network[lost, other].Hold();
            Network[other, lost].Hold();
        }

        await load.GoesOnAsync(60);
        Network.Heal();

        await Federation.CaughtUpAsync(lost);
        await Federation.EndAsync(load);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_cluster_works_under_load_without_a_paused_silo_and_accepts_it_again(bool isPrimary)
    {
        Requires.Unix("signals");
        await using var load = Federation.BeginLoad();
        await load.GoesOnAsync();
        var still = ((await Federation.StatusAsync()).Primary + (isPrimary ? 0 : 1)) % Federation.Replicas;

        Federation[still].Signal(ProgramProcess.Stop);
        try
        {
            await load.GoesOnAsync(60);
            // CONTRIBUTING.md says how to make the pause longer.
            var seconds = int.Parse(Environment.GetEnvironmentVariable("PBFT_PAUSE_SECONDS") ?? "0");
            await Task.Delay(TimeSpan.FromSeconds(seconds), TestContext.Current.CancellationToken);
            await load.GoesOnAsync();
        }
        finally
        {
            Federation[still].Signal(ProgramProcess.Continue);
        }

        await Federation.CaughtUpAsync(still);
        await load.GoesOnAsync();
        await Federation.EndAsync(load);
    }

    /// <summary>One federation for all tests of the class. Each test leaves it healed.</summary>
    public sealed class ProxiedFederation : IAsyncLifetime
    {
        internal Federation Federation { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Federation = await Federation.CreateAsync(
                keys: Federation.SmallWindow,
                settings: [.. Federation.Quick, SiloProcess.NoRotation],
                isProxied: true
            );
            await Federation.StartAllAsync();
        }

        public ValueTask DisposeAsync() => Federation.DisposeAsync();
    }
}

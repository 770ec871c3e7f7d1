using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.TestingHost;
using OrleansPbft.Client;
using OrleansPbft.Cryptography;
using OrleansPbft.Links.Tests;
using OrleansPbft.Silo;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Replicated grains in an Orleans cluster of four silos, each with one replica.</summary>
public sealed class SilosTests : IDisposable
{
    private readonly KeyPair[] _keys = [.. Enumerable.Range(0, 4).Select(static _ => KeyPair.Create())];
    private readonly CapturedLog _log = new();

    [Fact]
    public async Task A_silo_with_other_grains_says_so_when_it_starts()
    {
        await using var cluster = await StartAsync(static replica =>
            replica == 3 ? typeof(DifferenceTests.Next.Lamp) : typeof(DifferenceTests.Old.Lamp)
        );

        Assert.Matches(
            "Only here: .*Lamp: Tone { Cold = 0, Warm = 1 }.* Only there: .*Lamp: Tone { Warm = 0, Cold = 1 }",
            await _log.LineAsync("Most replicas have other replicated grains than this silo.")
        );
    }

    [Fact]
    public async Task A_reminder_comes_although_the_silo_that_asks_first_is_gone()
    {
        await using var cluster = await StartAsync(static _ => typeof(Kettle));
        await cluster.StopSiloAsync(
            cluster.Silos.Single(static silo => Hosts(silo, 0)),
            TestContext.Current.CancellationToken
        );
        var kettle = cluster
            .Silos.Single(static silo => Hosts(silo, 1))
            .ServiceProvider.GetRequiredService<IGrainFactory>()
            .GetGrain<IKettle>("kitchen");

        await kettle.Boil();

        await HostTests.EventuallyAsync(kettle.HasBoiled);

        static bool Hosts(InProcessSiloHandle silo, int replica) =>
            silo.ServiceProvider.GetRequiredService<PbftCluster>().Hosts(new(replica));
    }

    [Fact]
    public async Task A_call_id_is_refused_where_a_repeated_call_may_reach_another_silo()
    {
        await using var cluster = await StartAsync(static _ => typeof(Kettle));
        var kettle = cluster.Client.GetGrain<IKettle>("kitchen");

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => kettle.WithCallId("a").Fill(1));

        Assert.Contains("Use a key of your own", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(1, await kettle.Fill(1));
    }

    public void Dispose()
    {
        foreach (var key in _keys)
            key.Dispose();
        _log.Dispose();
    }

    private async Task<InProcessTestCluster> StartAsync(Func<int, Type> grainOf)
    {
        var options = new PbftOptions { Service = "Grains" }.ToProtocolOptions();
        var membership = new Membership(
            [.. _keys.Select(static key => key.PublicKey)],
            ClusterParameters.DigestOf("Grains", options)
        );
        var builder = new InProcessTestClusterBuilder((short)_keys.Length);
        var started = 0;
        builder.ConfigureSiloHost((_, host) => host.Logging.ClearProviders().AddProvider(_log));
        builder.ConfigureSilo(
            (_, silo) =>
            {
                var replica = Interlocked.Increment(ref started) - 1;
                silo.Services.AddSingleton(_ =>
                    PbftCluster.CreateMember(
                        membership,
                        _keys[replica],
                        options,
                        "Grains",
                        [],
                        isOneOrleansCluster: true
                    )
                );
                HostTests.AddGrain(silo.AddPbft(), grainOf(replica));
            }
        );
        var cluster = builder.Build();
        await cluster.DeployAsync(TestContext.Current.CancellationToken);
        return cluster;
    }
}

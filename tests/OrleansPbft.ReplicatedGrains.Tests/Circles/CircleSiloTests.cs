using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Circles;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Hosts and a guest with their own loops, on real replicas.</summary>
public sealed class CircleSiloTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Concurrent_calls_settle_once_and_a_disclosure_has_a_receipt()
    {
        using var silo = await TestHost.StartSiloAsync(static builder =>
        {
            builder
                .UseSingleSiloClustering()
                .AddPbftLocalCluster(static options =>
                {
                    options.ClientTimeout = SafetyNet.Limit;
                    options.Protocol = options.Protocol with { LedgerMiB = 16 };
                });
            builder.Services.PostConfigure<Orleans.Serialization.Configuration.TypeManifestOptions>(static types =>
                types.InterfaceImplementations.RemoveWhere(static type =>
                    GrainClassCheck.IsGrain(type) && type != typeof(CircleGrain)
                )
            );
        });
        await using var cluster = await PbftClient.ConnectAsync(
            new PbftClientOptions { Key = TestMembers.Key("ann"), RequestTimeout = SafetyNet.Limit }.UseOrleans(
                silo.Services.GetRequiredService<IClusterClient>()
            ),
            Cancelled
        );
        using var circle = new TestCircle();
        using var stop = new CancellationTokenSource();
        CircleEngine[] hosts = [Start("alpha"), Start("beta")];
        var running = Task.WhenAll(hosts.Select(host => host.RunAsync(stop.Token)));
        await using var guest = CircleGuest.Connect(cluster, circle.Charter, circle.KeysOf("regulator"));
        var agreements = Array.ConvertAll(hosts, static host => host.Client.GetGrain<IAgreement>("a"));

        var totals = await Task.WhenAll(Enumerable.Range(0, 200).Select(i => agreements[i % 2].Charge(1))).InTime();
        await agreements[0].Store(0, 2, 120_000).InTime();
        await using var events = hosts[1]
            .Client.WatchAsync<IAgreement>(
                "b",
                await hosts[1].Client.GetLatestEventPositionAsync<IAgreement>("b", Cancelled),
                Cancelled
            )
            .GetAsyncEnumerator(Cancelled);
        var published = events.MoveNextAsync();
        await hosts[0].Client.GetGrain<IAgreement>("b").Charge(5).InTime();
        await agreements[1].Net().InTime();

        Assert.Equal(Enumerable.Range(1, 200).Select(static total => (long)total), totals.Order());
        Assert.True(await published.InTime());
        Assert.Equal(200, await guest.Client.GetGrain<IAgreement>("a").Total().InTime());
        var proven = cluster.WithReceipt();
        Assert.Equal(
            200,
            (await proven.GetGrain<ICircle>(circle.Charter.Circle).GetDisclosure(0))!.Read<NetAmount>().Cents
        );
        Assert.Contains(
            nameof(NetAmount),
            $"{(await proven.GetReceiptAsync(Cancelled)).Verify(cluster.Cluster).Entry.Call}"
        );

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
        var restored = circle.Start("beta", link: cluster);
        Assert.Equal(240_000, await ReadAsync(restored));
        await silo.StopAsync(Cancelled);

        CircleEngine Start(string party) =>
            new(
                cluster,
                circle.Charter,
                circle.KeysOf(party),
                TestCircle.ClassesOf([typeof(Agreement)], static () => ""),
                TestCircle.Program,
                CircleCopy.InMemory()
            )
            {
                Timeout = SafetyNet.Limit,
                CallLimit = SafetyNet.Limit,
            };

        static async Task<long> ReadAsync(CircleEngine host)
        {
            var read = host.Client.GetGrain<IAgreement>("a").CountBytes();
            while (await host.StepAsync(Cancelled)) { }
            return await read.InTime();
        }
    }
}

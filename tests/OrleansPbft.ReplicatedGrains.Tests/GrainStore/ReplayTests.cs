using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Server;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Executing a committed batch runs no grain, and depends on no grain class.</summary>
[Trait("Category", "Long")]
public sealed class ReplayTests : IDisposable
{
    private const int CheckpointInterval = 4;

    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("orleanspbft-replay-");

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose() => _data.Delete(recursive: true);

    /// <summary>The replica without a journal fetches the checkpoint at 4, and then the batches 5 and 6.</summary>
    [Fact]
    public async Task Replay_and_catching_up_run_no_grain()
    {
        using (var first = await StartAsync(typeof(BlockingGrain), hold: static _ => { }))
        {
            for (var i = 0; i < 6; i++)
                await GrainsOf(first).GetGrain<IBlockingGrain>("shared").Increment(Cancelled);
            await ConvergeAsync(first, 6);
            await first.StopAsync(Cancelled);
        }

        Directory.Delete(JournalOf(3), recursive: true);
        var runs = 0;
        using var second = await StartAsync(typeof(BlockingGrain), hold: _ => Interlocked.Increment(ref runs));
        await ConvergeAsync(second, 6);

        Assert.Equal(0, runs);
        Assert.Equal(7, await GrainsOf(second).GetGrain<IBlockingGrain>("shared").Increment(Cancelled));
        await second.StopAsync(Cancelled);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_replica_without_grain_classes_reaches_the_certified_states()
    {
        EpochContext cluster;
        long last;
        using (var silo = await StartAsync(typeof(CounterGrain)))
        {
            cluster = silo.Services.GetRequiredService<CurrentEpoch>().Cluster;
            var counter = GrainsOf(silo).GetGrain<ICounterGrain>("shared");
            await counter.Add(2);
            await Assert.ThrowsAsync<PbftOperationException>(() => counter.Add(9));
            await counter.ScheduleReminder(); // with a reminder
            await HostTests.EventuallyAsync(counter.WasReminded);

            // The grain's class decides who may read its entries.
            var ledger = silo.Services.GetRequiredService<IPbftClient>().For(ILedger.ServiceName);
            var entry = new ReadEntry(0, 0).Encode();
            var read = await ledger.SubmitAsync([entry], Cancelled);
            var mixed = await ledger.SubmitAsync([new ReadLedgerRange().Encode(), entry], Cancelled);
            Assert.Equal(ExecutionStatus.Done, read.Results[0].Status);
            Assert.Equal(ExecutionStatus.NotExecuted, mixed.Results[1].Status);

            last = mixed.Sequence.Value;
            for (var i = 0; i < CheckpointInterval; i++)
                await counter.Add(0);
            var replica = GrainsOf(silo).GetGrain<IReplicaGrain>(0);
            await HostTests.EventuallyAsync(async () => (await replica.GetStatus()).StableCheckpoint >= last);
            await silo.StopAsync(Cancelled);
        }

        using var provider = new ServiceCollection().BuildServiceProvider();
        var grains = new ReplicatedGrainService(new([], provider)) { Options = new() { Cluster = new(4) } };
        var state = new ReplicatedState(
            cluster.Options,
            cluster.Id,
            grains,
            new LedgerService(cluster.Options, cluster.Info.Services, [grains], [])
        );
        using (var journal = JournalDirectory.Acquire(new DirectoryStorage(JournalOf(0)), cluster.Id, new(0)))
            new Replica(new(0), cluster.Options, state).Recover(journal.ReadRecords()); // compares each digest
        Assert.InRange(state.LastExecuted.Value, last, long.MaxValue);

        // A silo without that class could replay too, but refuses to lose the grain.
        await File.WriteAllTextAsync(Path.Combine(JournalOf(0), FileNames.Program), "0 Previous\n", Cancelled);
        var refusal = await Assert.ThrowsAsync<JournalMismatchException>(() =>
            StartAsync(typeof(BlockingGrain), hold: static _ => { })
        );
        Assert.Contains("CounterGrain/shared", refusal.Message, StringComparison.Ordinal);
    }

    private static IGrainFactory GrainsOf(IHost silo) => silo.Services.GetRequiredService<IGrainFactory>();

    private static Task ConvergeAsync(IHost silo, long sequence) =>
        HostTests.EventuallyAsync(() =>
            Task.FromResult(
                silo.Services.GetRequiredService<SiloNodes>()
                    .All.All(replica => replica.Gauges.LastExecuted >= sequence)
            )
        );

    private string JournalOf(int replica) => ConfigFolder.JournalOf(_data.FullName, replica);

    private Task<IHost> StartAsync(Type grain, Action<CancellationToken>? hold = null) =>
        HostTests.StartAsync(
            grain,
            options =>
            {
                options.JournalDirectory = _data.FullName;
                options.Protocol = options.Protocol with
                {
                    CheckpointInterval = CheckpointInterval,
                    LogWindow = 32,
                    LedgerMiB = 16,
                };
            },
            hold
        );
}

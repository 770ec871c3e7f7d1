using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Server;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A cluster that comes from a backup repeats nothing that the old one may have done.</summary>
[Trait("Category", "Nightly")]
public sealed class RestoreTests : IDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleanspbft-restore-");
    private int _payouts;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose() => _root.Delete(recursive: true);

    [Fact]
    public async Task A_retry_through_a_restored_silo_pays_once_and_only_after_the_release()
    {
        var (request, first) = await PayAndRestoreAsync(isRehearsal: false);
        string second;
        using (var silo = await StartAsync(first))
        {
            Assert.Equal(request, await PayAsync(silo));
            second = await RestoreAsync(silo, Path.Combine(_root.FullName, "second"), isRehearsal: false);
            await silo.StopAsync(Cancelled);
        }

        using var again = await StartAsync(second);
        Assert.Equal(request, await PayAsync(again));
        var waiting = Assert.Single(again.Services.GetRequiredService<OutboxWorker>().List(default)!.Requests);
        Assert.Equal((request, 0, LocalOrigin.OutboxAdvice), (waiting.Id, waiting.Attempts, waiting.LastError));
        Assert.Equal(0, _payouts);

        Assert.True(again.Services.GetRequiredService<OutboxHold>().Release());

        await HostTests.EventuallyAsync(async () => await AdaOf(again).Results() is ["Answered 4 letters"]);
        Assert.Equal(1, _payouts);
        await again.StopAsync(Cancelled);
    }

    [Fact]
    public async Task A_rehearsal_has_the_grains_of_its_application_and_sends_nothing()
    {
        var (request, directory) = await PayAndRestoreAsync(isRehearsal: true);
        using var application = TestHost.BuildSilo(silo =>
        {
            HostTests.AddGrain(silo.UseSingleSiloClustering().AddPbftLocalCluster(), typeof(Buyer));
            AddHandler(silo);
        });

        using var copy = Rehearsal.BuildHost(application.Services, directory, "http://127.0.0.1:0");
        await copy.StartAsync(Cancelled);

        var waiting = Assert.Single(copy.Services.GetRequiredService<OutboxWorker>().List(default)!.Requests);
        Assert.Equal((request, 0), (waiting.Id, waiting.Attempts));
        Assert.Empty(copy.Services.GetServices<OutboxHandler>());
        Assert.Throws<BadHttpRequestException>(() => copy.Services.GetRequiredService<OutboxHold>().Release());
        await copy.StopAsync(Cancelled);
    }

    private static IBuyer AdaOf(IHost silo) =>
        silo.Services.GetRequiredService<IGrainFactory>().GetGrain<IBuyer>("ada");

    private static Task<Guid> PayAsync(IHost silo) => AdaOf(silo).WithCallId("invoice-1").Pay("replica-0", 5);

    private async Task<(Guid Request, string Directory)> PayAndRestoreAsync(bool isRehearsal)
    {
        using var silo = await HostTests.StartAsync(typeof(Buyer));
        var made = (await PayAsync(silo), await RestoreAsync(silo, Path.Combine(_root.FullName, "first"), isRehearsal));
        await silo.StopAsync(Cancelled);
        return made;
    }

    internal static async Task<string> RestoreAsync(IHost silo, string directory, bool isRehearsal)
    {
        var download = (await silo.Services.GetRequiredService<BackupSource>().TakeAsync(Cancelled))!;
        using var lease = download.Lease;
        using var backup = BackupFile.Open(
            new MemoryStream([.. download.Pieces.SelectMany(static piece => piece.ToArray())])
        );
        using var storage = new RecoveryStorage();
        using var progress = new OfflineProgress(static _ => { });
        using var key = KeyPair.Create();
        new LocalRestore(backup, storage, progress) { FormerKeys = backup.Local!.Silo!.SiloKeys }.Write(
            directory,
            key,
            isRehearsal
        );
        return directory;
    }

    private Task<IHost> StartAsync(string directory) =>
        HostTests.StartAsync(typeof(Buyer), options => options.JournalDirectory = directory, add: AddHandler);

    private void AddHandler(ISiloBuilder silo) =>
        silo.Services.AddOutboxHandler<Payout, string>(
            (_, _) =>
            {
                Interlocked.Increment(ref _payouts);
                return Task.FromResult("paid");
            }
        );
}

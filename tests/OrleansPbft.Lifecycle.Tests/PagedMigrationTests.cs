using System.Collections.Concurrent;
using OrleansPbft.Client;
using OrleansPbft.Tests;
using Shops;

namespace OrleansPbft.Lifecycle.Tests;

/// <summary>No silo polls here. The test does, so that each event meets the migration between two of its pages.</summary>
public sealed class PagedMigrationTests : IAsyncDisposable
{
    private const int Receipts = 1000;

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleanspbft-migration-");
    private readonly ConcurrentQueue<string> _log = [];
    private readonly ITestOutputHelper _output;
    private readonly Consortium _consortium;
    private ShopClient? _client;
    private int _moved;

    public PagedMigrationTests(ITestOutputHelper output)
    {
        _output = output;
        _consortium = new(_root.FullName, _log.Enqueue) { RunsScheduledWork = false };
    }

    private IReceiptRoll Roll => _client!.Session.GetGrain<IReceiptRoll>("only");

    private ITally Tally => _client!.Session.GetGrain<ITally>("only");

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Each_page_runs_once_through_a_kill_a_recovery_and_an_import()
    {
        await _consortium.FoundAsync();
        await ConnectAsync();
        await Roll.Print(Receipts);
        await _consortium.UpgradeAsync();

        await using (await _consortium.MoveToProcessAsync([.. _consortium.Members]))
            await RunSliceAsync();
        await _consortium.StartAsync();
        await AssertUnderWayAsync();

        var backup = await _consortium.BackUpAsync();
        await RunSliceAsync(); // only the journals have these pages
        await _consortium.RecoverAsync(backup, [.. _consortium.Members.Take(2)]);
        await ConnectAsync();
        await AssertUnderWayAsync();

        await RunSliceAsync();
        await _consortium.ImportAsync();
        await ConnectAsync();
        await AssertUnderWayAsync();

        while (_moved < Receipts)
            await RunSliceAsync();
        Assert.Equal(Enumerable.Range(0, Receipts), await Roll.Numbers());
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_quorum_makes_a_hidden_past_readable_and_an_import_carries_that()
    {
        const string Migrated = "state:ReceiptRoll.receipts";
        await _consortium.FoundAsync();
        await ConnectAsync();
        await Roll.Print(1);
        await _consortium.UpgradeAsync();
        await Roll.Print(1);
        Assert.False(await _consortium.IsPastReadableAsync(Migrated));

        await _consortium.KeepPastAsync(Migrated);
        await Roll.Print(1);

        Assert.True(await _consortium.IsPastReadableAsync(Migrated));
        await _consortium.ImportAsync();
        Assert.True(await _consortium.IsPastReadableAsync(Migrated));
    }

    public async ValueTask DisposeAsync()
    {
        if (_client is not null)
            await _client.DisposeAsync();
        await _consortium.DisposeAsync();
        _output.WriteLine(string.Join('\n', _log));
        _root.Delete(recursive: true);
    }

    private async Task ConnectAsync()
    {
        if (_client is not null)
            await _client.DisposeAsync();
        _client = new(_consortium.LoadCluster(), _consortium.LoadClientKey(), new(), new());
    }

    /// <summary>Polls until further pages have run. A poll may also only begin the scan, or delete hidden rows.</summary>
    private async Task RunSliceAsync()
    {
        int[] numbers = [];
        await Poll.UntilNoneAsync(async () =>
        {
            await new GrainClient(_client!.Session).PollAsync(1, TestContext.Current.CancellationToken);
            numbers = await Tally.Numbers();
            return numbers.Length > _moved ? null : $"The migration stands still after {_moved} receipts.";
        });
        _moved = numbers.Length;
        Assert.Equal(Enumerable.Range(0, _moved), numbers);
    }

    private async Task AssertUnderWayAsync()
    {
        Assert.InRange(_moved, 1, Receipts - 3); // a call would run a last page itself
        await Assert.ThrowsAsync<PbftMigrationPendingException>(Roll.Numbers);
        Assert.Equal(Enumerable.Range(0, _moved), await Tally.Numbers());
    }
}

using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.ClientConsole;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Core;
using OrleansPbft.Receipts.Tests;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Server.Tests.Transport;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>A backup succeeds only if it is whole, and as new as the cluster.</summary>
public sealed class BackupTests : IAsyncDisposable
{
    private readonly MemberFolders _folders = new(LinkedCluster.FreeAddresses(4));
    private readonly List<TestSilo> _silos = [];

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private string File => Path.Combine(_folders[0], "backup.pbft");

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_silo_that_does_not_reach_the_cluster_gives_its_state_only_if_that_is_allowed()
    {
        for (var member = 0; member < 3; member++)
            await StartAsync(member, $"--Pbft:ClientTimeout={SafetyNet.Limit}");
        await RunAsync("put", "deed", "alice").Says();
        var fresh = await RunAsync("backup", "--out", File, "--json").Json();
        Assert.Equal((0, 1), (fresh.GetProperty("missingBatches").GetInt32(), fresh.GetProperty("entries").GetInt32()));
        System.IO.File.Delete(File);
        await StopAllAsync();

        await StartAsync(0, "--Pbft:ClientTimeout=00:00:00.2");

        await RunAsync("backup", "--out", File).Fails("The cluster does not answer");
        Assert.False(Path.Exists(File));
        var stale = await RunAsync("backup", "--out", File, "--allow-stale", "--json").Json();
        Assert.Equal(JsonValueKind.Null, stale.GetProperty("missingBatches").ValueKind);
        Assert.Equal(fresh.GetProperty("digest").GetString(), stale.GetProperty("digest").GetString());
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_backup_is_aborted_at_damaged_rows_and_succeeds_after_the_repair()
    {
        for (var member = 0; member < 3; member++)
            await StartAsync(member, $"--Pbft:ClientTimeout={SafetyNet.Limit}");
        var source = _silos[0].Services.GetRequiredService<BackupSource>();
        await RunAsync("put", "deed", "alice").Says();
        var backup = (await source.TakeAsync(Cancelled))!;
        using var lease = backup.Lease;

        var isWhole = await source.TryWriteAsync(
            backup with
            {
                Pieces = backup.Pieces.Select<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>(static _ =>
                    throw new DamagedStateException()
                ),
            },
            Stream.Null,
            Cancelled
        );

        Assert.False(isWhole);
        await RunAsync("put", "deed", "bob").Says();
        await RunAsync("backup", "--out", File).Says();
        Assert.Equal(1, backup.Replica.Health.Storage!.Repairs);
    }

    [Fact]
    public async Task A_time_out_of_HTTP_is_not_reported_as_a_stop()
    {
        using var silent = new System.Net.Sockets.TcpListener(System.Net.IPAddress.Loopback, 0);
        silent.Start();
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false })
        {
            Timeout = TimeSpan.FromMilliseconds(1),
        };

        var late = await Assert.ThrowsAsync<TaskCanceledException>(() =>
            http.GetAsync(new Uri($"http://{silent.LocalEndpoint}"), Cancelled)
        );

        Assert.Contains("did not answer in time", Failures.Describe(late)!.Text, StringComparison.Ordinal);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAllAsync();
        _folders.Dispose();
    }

    private async Task StartAsync(int member, string setting) =>
        _silos.Add(await TestSilo.StartMemberAsync(_folders[member], args: setting));

    private async Task StopAllAsync()
    {
        await Task.WhenAll(_silos.Select(static silo => silo.DisposeAsync().AsTask()));
        _silos.Clear();
    }

    private Task<ConsoleRun> RunAsync(params string[] arguments)
    {
        var api = _silos[0].Address;
        return ConsoleRun.OfAsync([
            .. arguments,
            .. arguments[0] == "backup" ? ["--endpoint", api] : new[] { "--config", _folders[0] },
        ]);
    }
}

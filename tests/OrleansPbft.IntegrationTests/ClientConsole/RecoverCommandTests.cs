using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Core;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>Tests the recover command with the backup of a cluster whose agreed time is in the year 3000.</summary>
public sealed class RecoverCommandTests : IDisposable
{
    private static readonly string[] Founders = ["e", "f", "g", "h"];

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleanspbft-recover-");

    public RecoverCommandTests()
    {
        WriteBackup(ledgerMiB: 0);
        foreach (var name in Founders)
            File.WriteAllText(PathOf(name), TestMembers.FileOf(name).ToJson());
    }

    public void Dispose() => _root.Delete(recursive: true);

    [Fact]
    public async Task Founders_with_the_same_start_time_get_the_same_cluster()
    {
        var first = await RecoverAsync("first", "--reset-time", "2020-01-31T12:00Z");
        var second = await RecoverAsync("second", "--reset-time", "2020-01-31T14:00+02:00");

        Assert.Equal((ExitCode.Done, ExitCode.Done), (first.ExitCode, second.ExitCode));
        Assert.Contains(
            "changes from 3000-01-01 00:00:00Z to 2020-01-31 12:00:00Z",
            first.Output,
            StringComparison.Ordinal
        );
        using var start = BackupFile.Open(PathOf($"first/{ConfigFolder.RecoveredState}"), isCertified: false);
        Assert.Equal(new(2020, 1, 31, 12, 0, 0, TimeSpan.Zero), start.State.Header.Timestamp.ToDateTimeOffset());
        var other = ClusterFile.Load(PathOf($"second/{ConfigFolder.Cluster}"), allowsUnsigned: true);
        Assert.Equal((other.Id, other.Start), (start.Cluster.Id, start.Id));
    }

    [Theory]
    [InlineData("3000-01-01")]
    [InlineData("2999-01-01", "--reset-time", "2999-01-01T00:00Z")]
    [InlineData("1969-12-31", "--reset-time", "1969-12-31T00:00Z")]
    public async Task An_implausible_time_creates_no_cluster(string day, params string[] options)
    {
        var run = await RecoverAsync("new", options);

        Assert.NotEqual(ExitCode.Done, run.ExitCode);
        Assert.Matches($"The agreed time would be {day} .* use --reset-time ", run.Errors);
        Assert.False(Directory.Exists(PathOf("new")));
    }

    [Fact]
    public async Task A_recovered_cluster_still_has_a_ledger()
    {
        WriteBackup(ledgerMiB: 7);

        var run = await RecoverAsync("new", "--reset-time", "2020-01-31T12:00Z");

        Assert.Equal("", run.Errors);
        OtherAccounts.AssertCannotRead(PathOf($"new/{ConfigFolder.RecoveredState}"));
        using var start = BackupFile.Open(PathOf($"new/{ConfigFolder.RecoveredState}"), isCertified: false);
        Assert.Equal(7, start.Cluster.Current.Options.LedgerMiB);
        Assert.Contains(start.State.Header.Tables, static table => table.Name == ILedger.TableName);
    }

    [Fact]
    public async Task A_founder_signs_only_a_recovery_that_it_has_computed_itself()
    {
        await ConsoleRun.OfAsync("keys", "member", "--name", "i", "--address", "i:1", "--out", PathOf("i"));
        var (own, published) = (PathOf($"i/{ConfigFolder.Member}"), PathOf("i.json"));
        File.Copy(own, published);

        await RecoverAsync("offered", "--member", published, "--reset-time", "2020-01-31T12:00Z");
        Assert.Contains("you have not computed", await SignAsync(), StringComparison.Ordinal);
        await RecoverAsync("other", "--member", own, "--reset-time", "2020-01-31T13:00Z");
        Assert.Contains("Do not sign it", await SignAsync(), StringComparison.Ordinal);
        await RecoverAsync("same", "--member", own, "--reset-time", "2020-01-31T12:00Z");
        Assert.Equal("", await SignAsync());

        async Task<string> SignAsync() =>
            (
                await ConsoleRun.OfAsync(
                    "keys",
                    "sign",
                    PathOf($"offered/{ConfigFolder.Cluster}"),
                    "--folder",
                    PathOf("i")
                )
            ).Errors;
    }

    [Fact]
    public async Task Only_the_domains_of_founders_keep_their_keys_and_roles()
    {
        var (kept, closed) = (new ClientId(1), new ClientId(2));
        WriteBackup(
            ledgerMiB: 0,
            $"domain=bank member=a keys={kept} roles=teller; domain=shop member=b keys={closed} roles=clerk"
        );
        await ConsoleRun.OfAsync("keys", "member", "--name", "a", "--address", "a:1", "--out", PathOf("a"));

        var run = await RecoverAsync(
            "new",
            "--member",
            PathOf($"a/{ConfigFolder.Member}"),
            "--reset-time",
            "2020-01-31T12:00Z"
        );

        Assert.Equal("", run.Errors);
        var recovered = ClusterFile.Load(PathOf($"new/{ConfigFolder.Cluster}"), allowsUnsigned: true).Current;
        Assert.Equal(
            $"domain=bank member=a keys={kept} roles=teller; domain=shop member=b",
            $"{recovered.RoleAuthority}"
        );
    }

    [Fact]
    public async Task The_options_come_from_the_recovered_state_and_not_from_a_later_epoch()
    {
        var founded = TestMembers.Found();
        Directory.CreateDirectory(PathOf("journal/epoch-1"));
        founded
            .Then(TestMembers.Changes((Setting.Option + nameof(ProtocolOptions.MaxBatchSize), "7")))
            .Save(PathOf($"journal/{ConfigFolder.Cluster}"));

        var run = await RecoverAsync("new", "--journal", PathOf("journal"), "--reset-time", "2020-01-31T12:00Z");

        Assert.Equal("", run.Errors);
        var recovered = ClusterFile.Load(PathOf($"new/{ConfigFolder.Cluster}"), allowsUnsigned: true);
        Assert.Equal(founded.Current.Options.MaxBatchSize, recovered.Current.Options.MaxBatchSize);
    }

    [Fact]
    public async Task A_backup_alone_passes_on_only_the_keys_that_the_founders_name()
    {
        WriteBackup(ledgerMiB: 0, hasListAndGrains: true);
        var silos = Array.ConvertAll(TestMembers.Founders, static name => TestMembers.Key($"{name}/client").ClientId);
        string[] common = ["--reset-time", "2020-01-31T12:00Z", "--leave-out-key", $"{silos[2]}"];

        var run = await RecoverAsync("first", [.. common, "--inherit-key", $"{silos[0]},{silos[1]}"]);
        await RecoverAsync("same", [.. common, "--inherit-key", $"{silos[1]}", "--inherit-key", $"{silos[0]}"]);
        await RecoverAsync("other", [.. common, "--inherit-key", $"{silos[0]}"]);

        Assert.Equal("", run.Errors);
        Assert.Matches(
            $@"(?s)Inherited: .*\(2 in all.*{silos[0]}  a.*you have left out.*{silos[2]}  c.*may have been lost.*{silos[3]}  d",
            run.Output
        );
        Assert.Equal(4, File.ReadLines(PathOf("first/inherited.jsonl")).Count());
        Assert.DoesNotContain($"{silos[0]}", File.ReadAllText(PathOf("first/revived.jsonl")), StringComparison.Ordinal);
        using var start = BackupFile.Open(PathOf($"first/{ConfigFolder.RecoveredState}"), isCertified: false);
        var list = ClientRegister.Open(start.CopyTo(new MemoryStateStorage()).OpenTables()[^2]);
        Assert.Equal(silos[..2], silos.Where(list.IsInherited));
        Assert.DoesNotContain(silos, list.Allows);
        Assert.Equal(start.Cluster.Id, IdIn("same"));
        Assert.NotEqual(start.Cluster.Id, IdIn("other"));

        ClusterId IdIn(string folder) =>
            ClusterFile.Load(PathOf($"{folder}/{ConfigFolder.Cluster}"), allowsUnsigned: true).Id;
    }

    [Theory]
    [InlineData("alice", "--inherit-key takes ids")]
    [InlineData("00000000000000000000000000000007", "the earlier one did not")]
    public async Task A_wrong_key_creates_no_cluster(string key, string reason)
    {
        WriteBackup(ledgerMiB: 0, hasListAndGrains: true);

        var run = await RecoverAsync("new", "--reset-time", "2020-01-31T12:00Z", "--inherit-key", key);

        Assert.Contains(reason, run.Errors, StringComparison.Ordinal);
        Assert.False(Directory.Exists(PathOf("new")));
    }

    private void WriteBackup(int ledgerMiB, string authority = "", bool hasListAndGrains = false)
    {
        var file = TestMembers.Found(
            options: new() { Cluster = new(4), LedgerMiB = ledgerMiB },
            service: hasListAndGrains ? "Grains" : nameof(KeyValueStore),
            isListed: hasListAndGrains,
            authority: authority
        );
        var (current, time) = (file.Current, new DateTimeOffset(3000, 1, 1, 0, 0, 0, TimeSpan.Zero));
        IReplicatedService[] services = hasListAndGrains
            ?
            [
                new ReplicatedGrainService(new GrainClasses([], new ServiceCollection().BuildServiceProvider()))
                {
                    Options = new() { Cluster = new(4) },
                },
                new ClientRegister(current.PermanentClients),
            ]
            : [new KeyValueStore()];
        if (ledgerMiB > 0)
            services = [.. services, new LedgerService(current.Options, current.AllServices.Split(','), services, [])];
        var empty = new ReplicatedState(
            current.Options,
            file.Id,
            [.. services, new ConfigurationService(current, clients: null)]
        );
        var sequence = new SequenceNumber(current.Options.CheckpointInterval);
        var state = new StateBuffer(empty.Initial).TakeSnapshot(
            sequence,
            new(time.ToUnixTimeMilliseconds() * 1000),
            Digest.Zero,
            current.Options.RangeBytes
        );
        File.WriteAllBytes(
            PathOf("backup.pbft"),
            [
                .. BackupFile
                    .Encode(file, current.Certify(sequence, state.Header), state.ReadAll())
                    .SelectMany(static piece => piece.ToArray()),
            ]
        );
    }

    private Task<ConsoleRun> RecoverAsync(string folder, params string[] options) =>
        ConsoleRun.OfAsync([
            "cluster",
            "recover",
            "--backup",
            PathOf("backup.pbft"),
            "--out",
            PathOf(folder),
            .. Founders.SelectMany(name => new[] { "--member", PathOf(name) }),
            .. options,
        ]);

    private string PathOf(string name) => Path.Combine(_root.FullName, name);
}

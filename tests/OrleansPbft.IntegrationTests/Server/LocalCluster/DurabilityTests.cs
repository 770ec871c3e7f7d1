using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Admin;
using OrleansPbft.Core;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;

namespace OrleansPbft.Server.Tests;

/// <summary>
/// In a silo: everything acknowledged is there after a restart, and only one silo at a time can use a journal.
/// </summary>
public sealed class DurabilityTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("orleanspbft-durability-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    [Trait("Category", "Long")]
    public async Task All_replicas_start_again_with_what_they_had_acknowledged()
    {
        var executed = 0L;
        var digest = "";
        var cluster = default(ClusterId);
        for (var start = 0; start < 3; start++)
        {
            await using var silo = await StartAsync();
            var before = await silo.Converge(silo.Cluster.Options.Cluster.All);
            Assert.All(before, status =>
                Assert.Equal(
                    (executed, start == 0 ? status.StateDigest : digest),
                    (status.LastExecuted, status.StateDigest)
                )
            );
            Assert.True(start == 0 || cluster == silo.Cluster.Id);

            var client = silo.Connect();
            for (var i = 0; i < 24; i++)
                Assert.Equal(ReplyStatus.Executed, (await client.SubmitAsync([(byte)i])).Reply.Status);
            var after = await silo.Converge(silo.Cluster.Options.Cluster.All);

            (executed, digest, cluster) = (after[0].LastExecuted, after[0].StateDigest, silo.Cluster.Id);
            Assert.All(after, status => Assert.Equal(digest, status.StateDigest));
            Assert.True(executed >= 24 * (start + 1));
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_second_silo_on_the_same_directory_is_refused()
    {
        await using var silo = await StartAsync();

        var refusal = await Assert.ThrowsAsync<JournalInUseException>(StartAsync);

        Assert.Contains($"process {Environment.ProcessId}", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Journals_without_their_keys_are_refused_until_the_keys_are_back()
    {
        var (keys, away) = (Path.Combine(_directory.FullName, "keys"), Path.Combine(_directory.FullName, "away"));
        await (await StartAsync()).DisposeAsync();
        Directory.Move(keys, away);

        var refusal = await Assert.ThrowsAsync<JournalMismatchException>(StartAsync);

        Assert.Contains("Put that folder back", refusal.Message, StringComparison.Ordinal);
        Directory.Move(away, keys);
        await (await StartAsync()).DisposeAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Journals_of_a_newer_format_version_are_refused()
    {
        await (await StartAsync()).DisposeAsync();
        var limits = Path.Combine(_directory.FullName, LimitHistory.FileName);
        var newer = File.ReadAllText(limits) + "1 8192 0 99\n";
        File.WriteAllText(limits, newer);

        var refusal = await Assert.ThrowsAsync<JournalMismatchException>(StartAsync);

        Assert.Contains("FormatVersion 99 is newer than this build", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(newer, File.ReadAllText(limits));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_bootstrap_markers_are_gone_once_the_journals_exist()
    {
        await (await StartAsync()).DisposeAsync();

        Assert.Empty(_directory.GetFiles(BootstrapMarker.Name, SearchOption.AllDirectories));
        await (await StartAsync()).DisposeAsync(); // empty journals do not count as lost
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(0)]
    [InlineData(2, Traits = ["Category", "Nightly"])]
    public async Task A_replica_that_lost_its_journal_starts_with_an_empty_one_and_catches_up(int replica)
    {
        await using (var silo = await StartAsync())
        {
            await silo.Connect().SubmitAsync([0]);
            await silo.Converge(silo.Cluster.Options.Cluster.All);
        }

        Directory.Delete(Path.Combine(_directory.FullName, $"replica-{replica}"), recursive: true);

        await using var again = await StartAsync();
        Assert.Equal(ReplyStatus.Executed, (await again.Connect().SubmitAsync([1])).Reply.Status);
        var statuses = await again.Converge(again.Cluster.Options.Cluster.All);
        Assert.Single(statuses.Select(static status => status.StateDigest).Distinct());
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task One_older_copy_of_a_journal_heals_and_two_are_refused()
    {
        await RunAsync();
        foreach (var replica in (int[])[1, 2])
            Copy($"replica-{replica}", $"old-{replica}");
        await RunAsync();

        Swap(1);
        Swap(2);
        var refusal = await Assert.ThrowsAsync<JournalLostException>(StartAsync);
        Assert.Contains(
            "An older copy counts as lost, and stands in for r1, r2",
            refusal.Message,
            StringComparison.Ordinal
        );

        Swap(2);
        await RunAsync();

        // The first has healed, so the second may now fall back.
        Swap(2);
        await RunAsync();

        async Task RunAsync()
        {
            await using var silo = await StartAsync();
            Assert.Equal(ReplyStatus.Executed, (await silo.Connect().SubmitAsync([0])).Reply.Status);
            var statuses = await silo.Converge(silo.Cluster.Options.Cluster.All);
            Assert.Single(statuses.Select(static status => status.StateDigest).Distinct());
            Assert.All(statuses, static status => Assert.Null(status.HaltedBecause));
        }

        void Copy(string from, string to)
        {
            foreach (var file in Directory.GetFiles(PathOf(from), "*", SearchOption.AllDirectories))
            {
                var target = new FileInfo(Path.Combine(PathOf(to), Path.GetRelativePath(PathOf(from), file)));
                target.Directory!.Create();
                File.Copy(file, target.FullName);
            }
        }

        void Swap(int replica)
        {
            Directory.Move(PathOf($"replica-{replica}"), PathOf("away"));
            Directory.Move(PathOf($"old-{replica}"), PathOf($"replica-{replica}"));
            Directory.Move(PathOf("away"), PathOf($"old-{replica}"));
        }

        string PathOf(string name) => Path.Combine(_directory.FullName, name);
    }

    /// <summary>If more than f journals are lost, acknowledged operations may be lost with them.</summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_silo_refuses_to_start_after_more_than_f_journals_were_lost()
    {
        await using (var silo = await StartAsync())
        {
            var client = silo.Connect();
            await client.SubmitAsync([0]);
        }

        Directory.Delete(Path.Combine(_directory.FullName, "replica-2"), recursive: true);
        Directory.Delete(Path.Combine(_directory.FullName, "replica-3"), recursive: true);

        Assert.Contains(
            "The journals of r2, r3 are lost",
            (await Assert.ThrowsAsync<JournalLostException>(StartAsync)).Message,
            StringComparison.Ordinal
        );
        // A second start is refused too.
        Assert.Contains(
            "The journals of r2, r3 are lost",
            (await Assert.ThrowsAsync<JournalLostException>(StartAsync)).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_damaged_journal_stops_the_start_and_names_file_and_offset()
    {
        await using (var silo = await StartAsync())
        {
            var client = silo.Connect();
            await client.SubmitAsync([0]);
            await silo.Converge(silo.Cluster.Options.Cluster.All);
        }

        var file = Path.Combine(_directory.FullName, "replica-1", "0000000001.segment");
        await using (var segment = File.OpenWrite(file))
        {
            segment.Position = 4200;
            segment.WriteByte(0xFF);
            segment.WriteByte(0x00);
        }

        var damage = await Assert.ThrowsAsync<JournalDamagedException>(StartAsync);

        Assert.Equal((file, 4096L), (damage.File, damage.Offset));
    }

    /// <summary>
    /// A replica whose disk is full says so and is silent. The others continue. Once there is room, it continues too,
    /// and nothing is lost.
    /// </summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_replica_with_a_full_disk_is_silent_until_there_is_room()
    {
        var disks = Enumerable
            .Range(0, 4)
            .Select(i => new SimulatedStorage(Path.Combine(_directory.FullName, $"replica-{i}")))
            .ToArray();
        await using var silo = await StartAsync(path =>
            Array.Find<IJournalStorage>(disks, disk => disk.Name == path) ?? new DirectoryStorage(path)
        );
        var client = silo.Connect();
        await client.SubmitAsync([0]);
        disks[2].MaxBytes = 0;
        var large = new byte[200 << 10];

        await TestSilo.Eventually(async () =>
        {
            Assert.Equal(ReplyStatus.Executed, (await client.SubmitAsync(large)).Reply.Status);
            return (await silo.StatusOf(2)).State == ReplicaStatusDocument.OutOfSpace;
        });
        var silent = await silo.StatusOf(2);
        Assert.Contains("has no room", silent.HaltedBecause, StringComparison.Ordinal);
        for (var i = 0; i < 5; i++)
            Assert.Equal(ReplyStatus.Executed, (await client.SubmitAsync([(byte)i])).Reply.Status);

        disks[2].MaxBytes = long.MaxValue;
        var statuses = await silo.Converge(silo.Cluster.Options.Cluster.All);
        Assert.Single(statuses.Select(static status => status.StateDigest).Distinct());
        Assert.All(statuses, static status => Assert.Null(status.HaltedBecause));
    }

    private Task<TestSilo> StartAsync() => StartAsync(media: null);

    private Task<TestSilo> StartAsync(Func<string, IJournalStorage>? media) =>
        TestSilo.StartAsync(
            configure: options =>
            {
                options.JournalDirectory = _directory.FullName;
                options.Protocol = options.Protocol with { CheckpointInterval = 8, LogWindow = 16 };
            },
            services: services =>
            {
                if (media is not null)
                    services.AddSingleton(media);
            }
        );
}

using System.Runtime.Versioning;
using OrleansPbft.Tests;

namespace OrleansPbft.Storage.Tests;

/// <summary>Tests the journal's storage on a real file system.</summary>
public sealed class DirectoryStorageTests : IDisposable
{
    private readonly DirectoryInfo _temporary = Directory.CreateTempSubdirectory("pbft-journal-");

    private string Path => System.IO.Path.Combine(_temporary.FullName, "replica-0");

    public void Dispose() => _temporary.Delete(recursive: true);

    [Fact]
    public void A_lock_that_cannot_be_opened_is_an_error_and_not_taken_for_another_owner()
    {
        Requires.Unix("symbolic links");
        var storage = new DirectoryStorage(Path);
        using var held = storage.TryLock("held");
        File.CreateSymbolicLink(System.IO.Path.Combine(Path, "loop"), "loop"); // fails like EIO, with a plain IOException

        Assert.Null(storage.TryLock("held"));
        Assert.Throws<IOException>(() => storage.TryLock("loop"));
    }

    [Fact]
    public void Flushed_records_are_there_when_the_journal_is_opened_again()
    {
        var cluster = new JournalingCluster(replicas: 1).Start();
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= 100; i++)
            cluster.Submit(Make.Put(i, $"key {i % 20}", valueBytes: 300));
        var options = new JournalOptions { SegmentBytes = 32 << 10, MinSnapshotLogBytes = 64 << 10 };
        var from = 0;
        for (var start = 1; start <= 3; start++)
        {
            using var directory = JournalDirectory.Acquire(new DirectoryStorage(Path), Make.Cluster, new(0), options);
            var recovered = directory.Open();
            Assert.Equal((start == 1, start), (recovered.IsNew, recovered.Journal.FencingToken));
            var actual = TestMember.From(0, cluster.Options, recovered.Records);
            Assert.Equal(
                TestMember.From(0, cluster.Options, cluster.Records[0].Take(from)).Replica.Snapshot(),
                actual.Replica.Snapshot()
            );

            var to = cluster.Records[0].Count * start / 3;
            for (; from < to; from++)
            {
                recovered.Journal.AppendWithState(cluster.Records[0][from]);
                if (from % 5 == 0)
                    recovered.Journal.Flush();
            }

            recovered.Journal.Dispose();
        }

        var report = new JournalInspector(Path).Inspect();
        Assert.Equal((JournalHealth.Sound, (string?)null, 3L), (report.Health, report.Problem, report.FencingToken));
        Assert.NotNull(report.Snapshot);
        var others = Directory
            .EnumerateFiles(Path)
            .Select(System.IO.Path.GetFileName)
            .Where(static name => !name!.Contains('.', StringComparison.Ordinal));
        Assert.Equal(["lock", "owner"], others.Order());
        Assert.Empty(report.Leftovers);
    }

    /// <summary>
    /// Linux cannot flush the null device. The base library's own flush does not report that, nor any other failure.
    /// </summary>
    [Fact]
    public void A_flush_that_the_operating_system_fails_is_reported()
    {
        Requires.Linux("a file that cannot be flushed");
        using var file = new DirectoryStorage("/dev").Open("null"); // Create would make the device private

        Assert.StartsWith("Could not flush", Assert.Throws<IOException>(file.Flush).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_directory_in_use_cannot_be_acquired_again()
    {
        using var first = JournalDirectory.Acquire(new DirectoryStorage(Path), Make.Cluster, new(0));

        var refusal = Assert.Throws<JournalInUseException>(() =>
            JournalDirectory.Acquire(new DirectoryStorage(Path), Make.Cluster, new(0))
        );

        Assert.Contains(
            $"process {Environment.ProcessId} on {Environment.MachineName}",
            refusal.Message,
            StringComparison.Ordinal
        );
        Assert.Contains(Path, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    [UnsupportedOSPlatform("windows")]
    public void Other_users_cannot_read_the_journal_directory()
    {
        Requires.Unix("file modes");
        JournalDirectory.Acquire(new DirectoryStorage(Path), Make.Cluster, new(0)).Dispose();

        Assert.Equal(
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute,
            File.GetUnixFileMode(Path)
        );
    }

    [Fact]
    public void Directory_storage_meets_the_needs_of_a_journal()
    {
        var storage = new DirectoryStorage(Path);
        Assert.Empty(storage.List());
        using (var file = storage.Create("b"))
        {
            file.Write(0, [1, 2, 3]);
            file.Flush();
            file.Write(1, [7]); // within the file's length, so only the data is flushed
            file.Flush();
            Assert.Equal(3, file.Length);
            storage.Rename("b", "a");
            storage.FlushDirectory();
            file.Write(3, [9]); // the open handle still works
            file.Flush();
        }

        using (var file = storage.Open("a"))
        {
            var bytes = new byte[9];
            Assert.Equal(4, file.Read(0, bytes));
            Assert.Equal([1, 7, 3, 9], bytes[..4]);
        }

        storage.Create("c").Dispose();
        Assert.Equal(["a", "c"], storage.List());
        storage.Delete("a");
        storage.Delete("a");
        Assert.Equal(["c"], storage.List());
        Assert.ThrowsAny<IOException>(() => storage.Open("a"));
        Assert.ThrowsAny<IOException>(() =>
            new DirectoryStorage(System.IO.Path.Combine(Path, "none")).FlushDirectory()
        );
    }

    /// <summary>Uses a device that is always full, if the machine has one.</summary>
    [Fact]
    public void A_full_disk_is_recognized_as_full()
    {
        Requires.Linux("/dev/full");
        // Create would try to make the device private.
        var device = File.OpenHandle("/dev/full", FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        using var file = new DirectoryFile(device, "full");

        Assert.Throws<StorageFullException>(() => file.Write(0, [1]));
    }
}

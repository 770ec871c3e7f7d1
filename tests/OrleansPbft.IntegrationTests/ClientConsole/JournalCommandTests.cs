using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Core;
using OrleansPbft.Storage;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>A journal from the command line: its records, and whether it is intact.</summary>
public sealed class JournalCommandTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("orleanspbft-console-");

    private string Folder => Path.Combine(_directory.FullName, "replica-0");

    [Fact]
    public async Task Inspect_shows_records_and_health()
    {
        Write(records: 5);

        var run = await ConsoleRun.OfAsync("cluster", "journal", "inspect", Folder, "--limit", "2");

        Assert.Equal((ExitCode.Done, ""), (run.ExitCode, run.Errors));
        Assert.Contains("Prepared v0 n1", run.Output, StringComparison.Ordinal);
        Assert.Contains("... more with --from 2", run.Output, StringComparison.Ordinal);
        Assert.Contains(
            "r0 in the epoch with the id 0000000000000000000000000000002a, fencing token 1",
            run.Output,
            StringComparison.Ordinal
        );
        Assert.Contains($"process {Environment.ProcessId} on", run.Output, StringComparison.Ordinal);
        Assert.EndsWith("\nsound\n", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Inspect_can_answer_in_json()
    {
        Write(records: 5);

        var json = (
            await ConsoleRun.OfAsync(
                "cluster",
                "journal",
                "inspect",
                Folder,
                "--kind",
                "prepared",
                "--from",
                "2",
                "--json"
            )
        ).Json;

        Assert.Equal("Sound", json.GetProperty("health").GetString());
        Assert.Equal(
            [2, 3, 4],
            json.GetProperty("shown").EnumerateArray().Select(static record => record.GetProperty("number").GetInt64())
        );
        Assert.Equal("0000000001.segment", json.GetProperty("segments")[0].GetProperty("file").GetString());
        Assert.Equal(System.Text.Json.JsonValueKind.Null, json.GetProperty("next").ValueKind);
    }

    [Fact]
    public async Task Verify_fails_on_a_damaged_journal_and_says_where()
    {
        Write(records: 5);
        Assert.Equal(ExitCode.Done, (await ConsoleRun.OfAsync("cluster", "journal", "verify", Folder)).ExitCode);
        var file = Path.Combine(Folder, "0000000001.segment");
        await using (var segment = File.OpenWrite(file))
        {
            segment.Position = 4096 + 100;
            segment.WriteByte(0xFF);
        }

        var run = await ConsoleRun.OfAsync("cluster", "journal", "verify", Folder);
        var json = (await ConsoleRun.OfAsync("cluster", "journal", "verify", Folder, "--json")).Json;

        Assert.Equal(ExitCode.Failure, run.ExitCode);
        Assert.Contains(
            $"DAMAGED: The journal is damaged in {file} at byte {4096 + 88}",
            run.Errors,
            StringComparison.Ordinal
        );
        Assert.Equal("Damaged", json.GetProperty("health").GetString());
    }

    [Fact]
    public async Task A_folder_without_a_journal_is_reported()
    {
        Write(records: 1);

        var above = await ConsoleRun.OfAsync("cluster", "journal", "verify", _directory.FullName);
        var nowhere = await ConsoleRun.OfAsync(
            "cluster",
            "journal",
            "inspect",
            Path.Combine(_directory.FullName, "nowhere")
        );

        Assert.Equal((ExitCode.Failure, ExitCode.Failure), (above.ExitCode, nowhere.ExitCode));
        Assert.Contains("replica-0", above.Errors, StringComparison.Ordinal);
        Assert.Contains("There is no journal", nowhere.Errors, StringComparison.Ordinal);
    }

    public void Dispose() => _directory.Delete(recursive: true);

    private void Write(int records)
    {
        using var directory = JournalDirectory.Acquire(
            new DirectoryStorage(Folder),
            new ClusterId(42),
            new(0),
            new() { SegmentBytes = 8 << 10 }
        );
        using var journal = directory.Open().Journal;
        for (var n = 1; n <= records; n++)
            journal.Append(new(JournalRecordKind.Prepared, View.Initial, new(n), Digest.Of([(byte)n]), null));
        journal.Flush();
    }
}

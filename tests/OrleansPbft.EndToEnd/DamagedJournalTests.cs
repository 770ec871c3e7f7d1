using System.Text.Json;
using OrleansPbft.Core;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// Tests how a silo treats a damaged journal or another replica's journal, and that the console reports the same
/// problem.
/// </summary>
[Trait("Category", "Nightly")]
public sealed class DamagedJournalTests(DamagedJournalTests.Journals fixture)
    : IClassFixture<DamagedJournalTests.Journals>
{
    private const int Replica = 2;

    [Fact]
    public async Task A_silo_starts_with_an_intact_journal()
    {
        using var journal = fixture.Copy();

        await ExpectStartAsync(journal);
        await ExpectVerifiedAsync(journal, 0, "sound");
    }

    [Fact]
    public async Task A_flipped_bit_in_the_middle_is_refused_with_file_and_offset()
    {
        using var journal = fixture.Copy();
        var record = (await journal.RecordsAsync()).First(static record => record.Kind == "PrePrepared");
        journal.Change(record.File, record.Offset + (record.Bytes / 2), static value => (byte)(value ^ 0x10));

        await ExpectRefusalAsync(journal, $"{record.File} at byte {record.Offset}:");
        await ExpectVerifiedAsync(journal, 1, $"{record.File} at byte {record.Offset}:");
    }

    /// <summary>
    /// A crash leaves this: the last record is incomplete, and nothing says that it was ever durable.
    /// </summary>
    [Fact]
    public async Task An_unfinished_last_record_is_cut_off_and_reported()
    {
        using var journal = fixture.Copy();
        var records = await journal.RecordsAsync();
        var last = records.Last(static record => record.Kind != "Mark");
        Assert.Equal(last.File, records[^1].File);
        for (var at = last.Offset + (last.Bytes / 2); at < records[^1].Offset + records[^1].Bytes; at++)
            journal.Change(last.File, at, static _ => 0);

        await ExpectVerifiedAsync(journal, 0, "sound, except for an unfinished write");
        await ExpectStartAsync(journal, "cut off what a crash left unfinished", $"{last.File} at byte {last.Offset}");
    }

    [Fact]
    public async Task A_file_that_was_cut_short_is_refused()
    {
        using var journal = fixture.Copy();
        var record = (await journal.RecordsAsync()).Last(static record => record.Kind == "Committed");
        journal.Shorten(record.File, record.Offset);

        await ExpectRefusalAsync(journal, record.File);
        await ExpectVerifiedAsync(journal, 1, record.File);
    }

    [Fact]
    public async Task The_error_for_a_missing_segment_names_its_file()
    {
        using var journal = fixture.Copy();
        // The federation filled only one segment, so write a new journal with several small segments.
        Directory.Delete(journal.Path, recursive: true);
        using (
            var directory = JournalDirectory.Acquire(
                new DirectoryStorage(journal.Path),
                fixture.Federation.File.Id,
                new(Replica),
                new() { SegmentBytes = 8 << 10 }
            )
        )
        {
            using var small = directory.Open().Journal;
            for (var n = 1; n <= 500; n++)
                small.Append(new(JournalRecordKind.Prepared, View.Initial, new(n), Digest.Of([(byte)n]), null));
            small.Flush();
        }

        var segments = (await journal.RecordsAsync()).Select(static record => record.File).Distinct().ToArray();
        Assert.True(segments.Length >= 3, string.Join(' ', segments));
        File.Delete(Path.Combine(journal.Path, segments[1]));

        await ExpectRefusalAsync(journal, segments[1], "the file is missing");
        await ExpectVerifiedAsync(journal, 1, segments[1]);
    }

    /// <summary>
    /// The same silo is started twice. The second process names the one that has the journal, and the first is not
    /// affected.
    /// </summary>
    [Fact]
    public async Task A_second_process_on_one_journal_is_refused_with_the_holder_of_the_lock()
    {
        using var journal = fixture.Copy();
        await using var first = Begin(journal);
        await first.LineAsync("Serving.");

        await using var second = Begin(journal);

        Assert.Equal(1, await second.ExitAsync());
        var line = Assert.Single(second.Errors.Split('\n', StringSplitOptions.RemoveEmptyEntries));
        Assert.Contains(
            $"is in use by process {first.Id} on {Environment.MachineName}",
            line,
            StringComparison.Ordinal
        );
        Assert.DoesNotContain("Serving.", second.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_journal_of_another_replica_is_refused()
    {
        using var journal = fixture.Copy();
        await using var silo = fixture.Federation.BeginAnother(3, $"--Pbft:JournalDirectory={journal.Folder}");

        Assert.Equal(1, await silo.ExitAsync());
        Assert.Contains("belongs to replica-2, but this is replica-3", silo.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_path_that_is_no_directory_is_named_with_its_setting()
    {
        using var journal = fixture.Copy();
        var file = Path.Combine(journal.Folder, "file");
        await File.WriteAllTextAsync(file, "", TestContext.Current.CancellationToken);

        await using var silo = fixture.Federation.BeginAnother(Replica, $"--Pbft:JournalDirectory={file}");

        Assert.Equal(1, await silo.ExitAsync());
        Assert.Contains($"is not in {file}", silo.Errors, StringComparison.Ordinal);
        Assert.Contains("correct Pbft:JournalDirectory", silo.Errors, StringComparison.Ordinal);
    }

    private ProgramProcess Begin(JournalCopy journal) =>
        fixture.Federation.BeginAnother(Replica, $"--Pbft:JournalDirectory={journal.Folder}");

    private async Task ExpectStartAsync(JournalCopy journal, params string[] said)
    {
        await using var silo = Begin(journal);
        await silo.LineAsync("Serving.");
        if (said.Length > 0)
            await silo.SaidAsync(said);
    }

    private async Task ExpectRefusalAsync(JournalCopy journal, params string[] said)
    {
        await using var silo = Begin(journal);
        Assert.Equal(1, await silo.ExitAsync());
        var line = Assert.Single(silo.Errors.Split('\n', StringSplitOptions.RemoveEmptyEntries));
        Assert.All(said, part => Assert.Contains(part, line, StringComparison.Ordinal));
        Assert.DoesNotContain("Serving.", silo.Output, StringComparison.Ordinal);
    }

    private static async Task ExpectVerifiedAsync(JournalCopy journal, int exitCode, string said)
    {
        var verified = await Federation.RunAsync("cluster", "journal", "verify", journal.Path);
        Assert.Equal(exitCode, verified.ExitCode);
        Assert.Contains(said, verified.Output, StringComparison.Ordinal);
    }

    /// <summary>A federation that worked and was killed several times. None of its processes runs any more.</summary>
    public sealed class Journals : IAsyncLifetime
    {
        internal Federation Federation { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Federation = await Federation.CreateAsync(settings: Federation.Quick);
            for (var start = 0; start < 3; start++)
            {
                await Federation.StartAllAsync();
                await using (var load = Federation.BeginLoad(clients: 2))
                {
                    await load.GoesOnAsync();
                    await Federation.EndAsync(load);
                }

                await Federation.KillAllAsync();
            }
        }

        /// <summary>A copy of a replica's journal, for one test.</summary>
        internal JournalCopy Copy() => new(Federation.JournalOf(Replica));

        public ValueTask DisposeAsync() => Federation.DisposeAsync();
    }

    internal sealed class JournalCopy : IDisposable
    {
        public JournalCopy(string source)
        {
            Path = System.IO.Path.Combine(Folder, "epoch-0");
            foreach (var directory in Directory.GetDirectories(source))
                Directory.CreateDirectory(System.IO.Path.Combine(Folder, System.IO.Path.GetFileName(directory)));
            foreach (var file in Directory.GetFiles(source, "*", SearchOption.AllDirectories))
                File.Copy(file, System.IO.Path.Combine(Folder, System.IO.Path.GetRelativePath(source, file)));
        }

        /// <summary>The value for <c>JournalDirectory</c>.</summary>
        public string Folder { get; } = Directory.CreateTempSubdirectory("orleanspbft-journal-").FullName;

        /// <summary>The epoch's journal in <see cref="Folder"/>.</summary>
        public string Path { get; }

        /// <summary>All records, as the console prints them.</summary>
        public async Task<(string File, long Offset, long Bytes, string Kind)[]> RecordsAsync()
        {
            var (exitCode, output) = await Federation.RunAsync(
                "cluster",
                "journal",
                "inspect",
                Path,
                "--limit",
                "1000000",
                "--json"
            );
            Assert.True(exitCode == 0, output);
            return
            [
                .. JsonElement
                    .Parse(output)
                    .GetProperty("shown")
                    .EnumerateArray()
                    .Select(static record =>
                        (
                            record.GetProperty("file").GetString()!,
                            record.GetProperty("offset").GetInt64(),
                            record.GetProperty("bytes").GetInt64(),
                            record.GetProperty("kind").GetString()!
                        )
                    ),
            ];
        }

        public void Change(string file, long offset, Func<byte, byte> change)
        {
            using var stream = new FileStream(System.IO.Path.Combine(Path, file), FileMode.Open, FileAccess.ReadWrite);
            stream.Position = offset;
            var value = (byte)stream.ReadByte();
            stream.Position = offset;
            stream.WriteByte(change(value));
        }

        public void Shorten(string file, long bytes)
        {
            using var stream = new FileStream(System.IO.Path.Combine(Path, file), FileMode.Open, FileAccess.Write);
            stream.SetLength(bytes);
        }

        public void Dispose() => Directory.Delete(Folder, recursive: true);
    }
}

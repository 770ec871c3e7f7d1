using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Storage.Tests;

/// <summary>The real RocksDB on a real disk, also after its files were damaged.</summary>
public sealed class RocksEngineTests : IDisposable
{
    private const int RowsPerRange = 100;

    private static readonly Row[] Rows = [.. Enumerable.Range(0, 2500).Select(MakeRow)];

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("orleanspbft-engine-");

    private string State => Path.Combine(_directory.FullName, RocksEngine.DirectoryName);

    private string Original => State + ".salvage-original";

    public void Dispose() => _directory.Delete(recursive: true);

    /// <summary>With max_open_files=-1, RocksDB reads a single file in a way that ignores deleted ranges.</summary>
    [Fact]
    public void A_read_only_database_does_not_return_the_rows_of_a_deleted_range()
    {
        using (var engine = Open())
        {
            engine.Write([new(0, Rows[..3])]);
            using var earlier = engine.TakeSnapshot(); // keeps the deleted row in the file
            engine.Write([new(0, [], new KeyRange(KeyOf(1), KeyOf(2)))]);
            engine.Flush();
        }

        using var readOnly = Open(isReadOnly: true);
        using var rows = readOnly.TakeSnapshot();

        Assert.Single(Directory.GetFiles(State, "*.sst"));
        Assert.Equal([true, false, true], Enumerable.Range(0, 3).Select(i => rows.Get(0, KeyOf(i)) is not null));
    }

    /// <summary>Long runs of deletions become empty ranges, into which later writes put rows again.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public void Snapshots_match_the_model_across_writes_flushes_and_compactions()
    {
        var (random, model) = (new Random(1), MemoryRows.Empty);
        List<(IEngineSnapshot Engine, MemoryRows Model)> snapshots = [];
        using var engine = Open();
        for (var step = 0; step < 60; step++)
        {
            var (first, kind) = (random.Next(2000), random.Next(4));
            WriteBatch[] batches =
            [
                new(
                    (byte)random.Next(2),
                    [
                        .. Enumerable
                            .Range(first, random.Next(800))
                            .Select(i => kind == 0 ? Row.Removal(KeyOf(i)) : new(KeyOf(i), step, [1])),
                    ],
                    kind == 1 ? AnyKeys() : null
                )
                {
                    Compacts = step % 25 == 24,
                },
            ];
            engine.Write(batches);
            snapshots.Add((engine.TakeSnapshot(), model = model.With(batches)));
            if (step % 16 == 15)
                engine.Flush();
            foreach (
                var (real, expected) in (IEnumerable<(IRowReader, IRowReader)>)
                    [snapshots[^1], snapshots[random.Next(snapshots.Count)]]
            )
            {
                var (space, keys, isDescending) = ((byte)random.Next(2), AnyKeys(), random.Next(2) == 0);
                Assert.Equal(
                    Row.EncodeAll([.. expected.Scan(space, keys, isDescending)]),
                    Row.EncodeAll([.. real.Scan(space, keys, isDescending)])
                );
                Assert.Equal(expected.Get(space, keys.From)?.Version, real.Get(space, keys.From)?.Version);
                byte[][] several = [.. Enumerable.Range(0, 40).Select(_ => KeyOf(random.Next(3000)))];
                Assert.Equal(
                    several.Select(key => expected.Get(space, key)?.Version),
                    real.MultiGet(space, several).Select(static row => row?.Version)
                );
            }
        }

        KeyRange AnyKeys()
        {
            var first = random.Next(2500);
            return new(
                random.Next(4) == 0 ? [] : KeyOf(first),
                random.Next(4) == 0 ? null : KeyOf(first + 1 + random.Next(1500))
            );
        }
    }

    [Fact]
    public void Flushed_writes_survive_a_kill()
    {
        using (var engine = Open())
        {
            engine.Write([new(0, Rows), new(0, [Row.Removal(KeyOf(1))])]);
            engine.Flush();
            engine.Write([new(0, [Row.Removal(KeyOf(2))])]);
            // Copy the files while the engine is open, as a kill would leave them. Closing the engine would flush it.
            CopyFiles(State, Path.Combine(_directory.FullName, "killed", RocksEngine.DirectoryName));
        }

        using var again = new RocksEngine(Path.Combine(_directory.FullName, "killed"), isReadOnly: false);
        Assert.Equal([1], Missing(again));
    }

    /// <summary>
    /// The engine notes a long run of tombstones when it writes them, so even the first scan skips the run. Only after
    /// a restart must one scan step over the tombstones.
    /// </summary>
    [Theory]
    [InlineData(40_000, false, false)]
    [InlineData(40_000, true, false, Traits = ["Category", "Nightly"])]
    [InlineData(8000, false, false, Traits = ["Category", "Nightly"])]
    [InlineData(40_000, true, true, Traits = ["Category", "Nightly"])]
    [InlineData(100, false, true, Traits = ["Category", "Nightly"])]
    public void Scans_do_not_step_over_long_runs_of_deleted_rows(int period, bool isDescending, bool restarts)
    {
        var numbers = Enumerable.Range(0, 40_001).ToLookup(number => number % period == 0);
        using var first = Open();
        using var second = Open();
        first.Write([new(0, [.. Enumerable.Range(0, 40_001).Select(static number => new Row(KeyOf(number), 1, []))])]);
        first.Flush();
        first.Write([new(0, [.. numbers[false].Select(static number => Row.Removal(KeyOf(number)))])]);
        if (restarts)
            first.Dispose();
        using var snapshot = (restarts ? second : first).TakeSnapshot();
        if (restarts)
            Assert.InRange(CountSkipped(), 39_000, 3 * 40_000);

        Assert.InRange(CountSkipped(), 0, numbers[true].Count() * 2 * EmptyRanges.MinTombstones);

        long CountSkipped()
        {
            using var skipped = new SkippedKeyCounter();
            Assert.Equal(numbers[true].Count(), snapshot.Scan(0, KeyRange.All, isDescending).Count());
            return skipped.Take();
        }
    }

    [Fact]
    public void A_closed_engine_does_not_open_again_and_its_snapshots_fail()
    {
        var engine = Open();
        engine.Write([new(0, Rows)]);
        var snapshot = engine.TakeSnapshot();
        engine.Dispose();

        Assert.Throws<DamagedStateException>(() => snapshot.Get(0, KeyOf(0)));
        Assert.Throws<IOException>(engine.Flush);
        Assert.Equal(0, engine.Damage);
    }

    [Fact]
    public void A_reader_needs_no_lock_and_changes_nothing()
    {
        using (var early = Open(isReadOnly: true))
            Assert.Throws<DamagedStateException>(() => early.TakeSnapshot().Get(0, KeyOf(0)));
        Assert.Empty(_directory.GetFileSystemInfos());
        using (var writer = Open())
        {
            writer.Write([new(0, Rows)]);
            writer.Flush();
            using var beside = Open(isReadOnly: true);
            Assert.Empty(Missing(beside));
        }

        var before = Files();
        using (var reader = Open(isReadOnly: true))
            Assert.Empty(Missing(reader));
        Assert.Equal(before, Files());

        (string, DateTime)[] Files() =>
            [.. Directory.GetFiles(State).Order().Select(static file => (file, File.GetLastWriteTimeUtc(file)))];
    }

    /// <summary>A file ends with its filters and indexes, so most of the damaged places are near the end.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public void A_batched_read_never_takes_a_damaged_row_for_a_missing_row()
    {
        Save(Rows);
        var path = Directory.GetFiles(State, "*.sst").Single();
        var bytes = File.ReadAllBytes(path);
        var keys = Array.ConvertAll(Rows, static row => row.Key.ToArray());
        var failures = 0;
        for (var fromEnd = 100; fromEnd < bytes.Length; fromEnd += fromEnd / 4)
        {
            bytes[^fromEnd]++;
            File.WriteAllBytes(path, bytes);
            bytes[^fromEnd]--;
            using var engine = Open(isReadOnly: true);
            using var rows = engine.TakeSnapshot();
            foreach (var chunk in keys.Chunk(Prefetcher.KeysPerRead))
            {
                try
                {
                    Assert.DoesNotContain(rows.MultiGet(0, chunk), static row => row is null);
                }
                catch (DamagedStateException)
                {
                    failures++;
                }
            }
        }

        Assert.NotEqual(0, failures);
    }

    [Fact]
    public void A_copy_replaces_the_rows_of_another_directory_and_does_not_follow_later_changes()
    {
        var other = new DirectoryStorage(Path.Combine(_directory.FullName, "other"));
        using (var earlier = other.CreateEngine())
            earlier.Write([new(0, [MakeRow(5000)])]);
        using var engine = Open();
        engine.Write([new(0, Rows)]);

        engine.CopyTo(other);
        engine.Write([new(0, [Row.Removal(KeyOf(0))])]);
        engine.Flush();

        using var copy = other.CreateEngine(isReadOnly: true);
        Assert.Equal(Rows.Length, copy.TakeSnapshot().Scan(0, KeyRange.All).Count());
        Assert.Empty(Missing(copy));
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_space_of_deleted_rows_is_reclaimed_without_further_writes_once_no_snapshot_has_them(
        bool restarts
    )
    {
        Save(Rows);
        using var engine = Open();
        var snapshot = engine.TakeSnapshot();
        var full = Size();

        engine.Write([new(0, [.. Rows[10..].Select(static row => Row.Removal(row.KeySpan))]) { Compacts = true }]);
        for (var files = 1; files < 8; files++) // so many that RocksDB moves everything to its last level
        {
            engine.Write([new(0, [Rows[0]])]);
            engine.Flush();
        }

        await UntilAsync(() => Directory.GetFiles(State, "*.sst").Length == 1);
        using var current = engine.TakeSnapshot();
        Assert.Equal(Rows.Length, snapshot.Scan(0, KeyRange.All).Count());
        using var restarted = Open();
        if (restarts)
        {
            engine.Dispose();
            restarted.TakeSnapshot();
        }

        snapshot.Dispose();

        await UntilAsync(() => Size() <= full / 10);

        static async Task UntilAsync(Func<bool> isTrue)
        {
            using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(1));
            while (!isTrue())
                await Task.Delay(10, deadline.Token);
        }

        long Size() => new DirectoryInfo(State).GetFiles("*.sst").Sum(static file => file.Exists ? file.Length : 0);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_scan_that_meets_a_bad_block_fails(bool isDescending)
    {
        Save(Rows);
        Damage(1200, bytes: 1);
        using var engine = Open();

        Assert.Throws<DamagedStateException>(() => engine.TakeSnapshot().Scan(0, KeyRange.All, isDescending).Count());

        Assert.Equal(1, engine.Damage);
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(1, 10, Traits = ["Category", "Nightly"])]
    [InlineData(1, 1250, Traits = ["Category", "Nightly"])]
    [InlineData(1, 2490, Traits = ["Category", "Nightly"])]
    [InlineData(1, 1210, 1220, 1350, 2410)]
    [InlineData(4096, 1250, Traits = ["Category", "Nightly"])]
    public void The_write_after_a_failed_read_salvages_all_but_the_rest_of_each_bad_range(
        int bytes,
        params int[] damaged
    )
    {
        Save(Rows);
        Array.ForEach(damaged, row => Damage(row, bytes));
        using var engine = Open();
        engine.Write([new(1, [MakeRow(0)])]);
        var before = engine.TakeSnapshot();
        Assert.Superset(damaged.ToHashSet(), Missing(engine).ToHashSet());

        engine.Write([new(1, [MakeRow(1)])]);

        var after = engine.TakeSnapshot();
        Assert.Equal(
            damaged.Select(static row => row / RowsPerRange).Distinct(),
            Missing(engine).Select(static row => row / RowsPerRange).Distinct()
        );
        Assert.Equal(Rows.Length - Missing(engine).Length, after.Scan(0, KeyRange.All).Count());
        Assert.Equal((2, 2), (after.Scan(1, KeyRange.All).Count(), engine.Damage)); // also what was not flushed
        Assert.NotNull(after.Get(StateStore.MarkSpace, StateStore.SalvageKey));
        Assert.Throws<DamagedStateException>(() => before.Get(0, KeyOf(0)));
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_transient_read_error_loses_no_row_even_after_several_salvages()
    {
        Save(Rows);
        var file = Assert.Single(Directory.GetFiles(State, "*.sst"));
        var sound = File.ReadAllBytes(file);
        foreach (var row in (int[])[1250, 350])
        {
            Damage(row, bytes: 1);
            using var salvaged = OpenAndSalvage();
            Assert.Superset(new HashSet<int> { 1250, row }, Missing(salvaged).ToHashSet());
        }

        File.WriteAllBytes(Path.Combine(Original, Path.GetFileName(file)), sound);
        using var engine = Open();

        Assert.Empty(Missing(engine));
        Assert.Equal([State], Directory.GetFileSystemEntries(_directory.FullName));
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(false)]
    [InlineData(true)]
    public void The_original_is_deleted_once_the_repaired_copy_is_durable(bool restarts)
    {
        Save(Rows);
        Damage(1250, bytes: 1);
        using var engine = OpenAndSalvage();
        var salvage = engine.TakeSnapshot().Get(StateStore.MarkSpace, StateStore.SalvageKey)!.Value.Version;
        engine.Write([new(0, Rows), StateStore.Mark("verified"u8, salvage)]);
        Assert.True(Directory.Exists(Original));

        using var restarted = Open();
        if (restarts)
            engine.Dispose();
        else
            engine.Flush();

        Assert.Empty(Missing(restarts ? restarted : engine));
        Assert.Equal([State], Directory.GetFileSystemEntries(_directory.FullName));
    }

    [Theory]
    [InlineData(".old")]
    [InlineData(".new")]
    [InlineData(".damaged")]
    public void A_database_that_an_operator_has_renamed_is_left_alone(string suffix)
    {
        Save(Rows[..10]);
        Directory.Move(State, State + suffix);

        using var engine = Open();

        Assert.Null(engine.TakeSnapshot().Get(0, KeyOf(0)));
        Assert.Single(Directory.GetFiles(State + suffix, "*.sst"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Writes_continue_after_a_compaction_has_met_a_bad_block()
    {
        Save(Rows);
        Damage(1250, bytes: 1);
        using var engine = Open();

        // Overlapping files trigger a compaction. The test reads nothing, so only the compaction can find the damage.
        await Task.Run(
                () =>
                {
                    while (engine.Damage == 0)
                    {
                        engine.Write([new(0, [Rows[0], Rows[^1]])]);
                        engine.Flush();
                    }
                },
                TestContext.Current.CancellationToken
            )
            .InTime();

        Assert.InRange(Missing(engine).Length, 1, RowsPerRange);
    }

    /// <summary>
    /// Missing rows would look like deleted rows, so the engine must report that it has dropped damaged rows.
    /// </summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData("*.sst", "deleted")]
    [InlineData("*.sst", "cut", Traits = ["Category", "Nightly"])]
    [InlineData("MANIFEST-*", "flipped", Traits = ["Category", "Nightly"])]
    [InlineData("MANIFEST-*", "zeroed", Traits = ["Category", "Nightly"])]
    [InlineData("MANIFEST-*", "deleted", Traits = ["Category", "Nightly"])]
    [InlineData("CURRENT", "flipped", Traits = ["Category", "Nightly"])]
    [InlineData("CURRENT", "zeroed", Traits = ["Category", "Nightly"])]
    [InlineData("CURRENT", "deleted")]
    public void A_database_that_cannot_be_opened_is_salvaged_and_marked_and_its_files_are_kept(string name, string how)
    {
        Save(Rows[..1000]);
        var oldest = Directory.GetFiles(State, "*.sst").Single();
        Save(Rows[1000..]);
        var file = name == "*.sst" ? oldest : Assert.Single(Directory.GetFiles(State, name));
        var bytes = File.ReadAllBytes(file);
        bytes[^2] ^= 1;
        if (how == "deleted")
            File.Delete(file);
        else
            File.WriteAllBytes(
                file,
                how == "zeroed" ? new byte[bytes.Length]
                    : how == "cut" ? bytes[..^100]
                    : bytes
            );

        var files = Directory.GetFiles(State, "*.sst").Length;

        using var engine = Open();

        Assert.NotNull(engine.TakeSnapshot().Get(StateStore.MarkSpace, StateStore.SalvageKey));
        Assert.Equal(1, engine.Damage);
        Assert.Equal(files, Directory.GetFiles(Original, "*.sst").Length);
    }

    /// <summary>
    /// Each case lists the directories that a crash leaves after another step of a salvage. The directory with all rows
    /// is named first.
    /// </summary>
    [Theory]
    [InlineData("state", "state.salvage-copy")]
    [InlineData("state.salvage-original", "state.salvage-copy")]
    [InlineData("state.salvage-original", "state")]
    [InlineData("state.salvage-original", "state.salvage-discarded")]
    [InlineData("state.salvage-copy", "state.salvage-discarded")]
    [InlineData("state", "state.salvage-discarded")]
    public void A_crash_during_a_salvage_leaves_the_original_or_the_whole_copy(string whole, string other)
    {
        Save(Rows[..10]);
        Directory.Move(State, State + ".part");
        Save(Rows);
        Directory.Move(State, State + ".whole");
        Directory.Move(State + ".part", Path.Combine(_directory.FullName, other));
        Directory.Move(State + ".whole", Path.Combine(_directory.FullName, whole));

        using var engine = Open();

        Assert.Empty(Missing(engine));
        Assert.Equal([State], Directory.GetFileSystemEntries(_directory.FullName));
    }

    private static byte[] KeyOf(int number) => StateStore.KeyOf(number);

    private static Row MakeRow(int number)
    {
        var value = new byte[1500];
        new Random(number).NextBytes(value);
        return new(KeyOf(number), number, value);
    }

    /// <summary>The rows that are missing or cannot be read. It asserts that all others are right.</summary>
    private static int[] Missing(IStorageEngine engine)
    {
        using var snapshot = engine.TakeSnapshot();
        return [.. Enumerable.Range(0, Rows.Length).Where(IsMissing)];

        bool IsMissing(int number)
        {
            try
            {
                var row = snapshot.Get(0, KeyOf(number));
                Assert.True(row is null || Rows[number].IsSameAs(row));
                return row is null;
            }
            catch (DamagedStateException)
            {
                return true;
            }
        }
    }

    private static void CopyFiles(string from, string to)
    {
        Directory.CreateDirectory(to);
        // Windows does not let others open the lock file, which is empty anyway.
        foreach (var file in Directory.GetFiles(from).Where(static file => Path.GetFileName(file) != "LOCK"))
            File.Copy(file, Path.Combine(to, Path.GetFileName(file)));
    }

    private RocksEngine Open(bool isReadOnly = false) => new(_directory.FullName, isReadOnly);

    private RocksEngine OpenAndSalvage()
    {
        var engine = Open();
        Assert.NotEmpty(Missing(engine));
        engine.Flush();
        return engine;
    }

    /// <summary>Saves rows, and an index with the first keys of all ranges.</summary>
    private void Save(Row[] rows)
    {
        using var engine = Open();
        engine.Write([
            new(0, rows),
            new(
                StateStore.IndexSpace,
                [.. Rows.Chunk(RowsPerRange).Select(static range => new Row([0, .. range[0].KeySpan], 0, []))]
            ),
        ]);
        engine.Flush();
    }

    /// <summary>Flips one byte of a row's value, or zeroes several bytes from the beginning of the value.</summary>
    private void Damage(int row, int bytes)
    {
        var file = Assert.Single(Directory.GetFiles(State, "*.sst"));
        var content = File.ReadAllBytes(file);
        var at = content.AsSpan().IndexOf(Rows[row].Value.Span);
        if (bytes == 1)
            content[at] ^= 1;
        else
            content.AsSpan(at, bytes).Clear();
        File.WriteAllBytes(file, content);
    }
}

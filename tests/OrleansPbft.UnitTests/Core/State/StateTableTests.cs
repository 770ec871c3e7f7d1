using System.Buffers;
using System.Text;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>A table behaves like a sorted dictionary, and its ranges depend only on its content after each batch.</summary>
public sealed class StateTableTests
{
    private const int RangeBytes = 8192;

    private readonly TestStorage _storage = new();
    private readonly SortedDictionary<string, string> _model = new(StringComparer.Ordinal);
    private readonly StateTable _table = new();
    private readonly StateStore _store;
    private readonly StateBuffer _buffer;

    public StateTableTests() =>
        (_store, _buffer) = (new(_storage), new(StateSnapshot.Empty([""], _storage), cacheBytes: 4096));

    /// <summary>
    /// The table grows, shrinks and grows again. Its rows are spread over the current batch, the buffer, unsaved
    /// checkpoints and the storage.
    /// </summary>
    [Theory]
    [InlineData(1, 3)]
    [InlineData(2, 30)]
    public void Random_batches_give_the_content_of_the_model(int seed, int batchSize)
    {
        var (random, mostRanges) = (new Random(seed), 0);
        for (var step = 0; step < 3000; step++)
        {
            if (random.Next(100) < (step / 1000 == 1 ? 97 : 20))
                Remove(Key());
            else
                Set(Key(), new string('v', random.Next(40) == 0 ? 2 * RangeBytes : random.Next(200)));

            var (from, to, isDescending) = (
                random.Next(4) == 0 ? "" : Key(),
                random.Next(3) == 0 ? null : Key(),
                random.Next(2) == 0
            );
            var expected = _model.Where(row =>
                string.CompareOrdinal(row.Key, from) >= 0 && (to is null || string.CompareOrdinal(row.Key, to) < 0)
            );
            Assert.Equal(
                _model.GetValueOrDefault(from),
                _table.Get(Make.Bytes(from)) is { } found ? Text(found.Value) : null
            );
            Assert.Equal(
                (isDescending ? expected.Reverse() : expected).Take(3),
                Content(_table, from, to, isDescending).Take(3)
            );
            if (random.Next(batchSize) > 0)
                continue;
            Commit();
            if (random.Next(60 / batchSize) == 0)
                mostRanges = Math.Max(mostRanges, Checkpoint(saves: random.Next(3) == 0).Ranges.Length);
        }

        Assert.InRange(mostRanges, 10, 100);

        string Key() => $"{random.Next(300)}";
    }

    /// <summary>Queues are scanned again and again up to the same end, and most of their keys come and go.</summary>
    [Theory]
    [InlineData(1, 2)]
    [InlineData(2, 20)]
    public void Random_queues_give_the_content_of_the_model(int seed, int batchSize)
    {
        var random = new Random(seed);
        for (var step = 0; step < 4000; step++)
        {
            var queue = $"q{random.Next(3)}/";
            var key = $"{queue}{(step / 100) + random.Next(40):D3}";
            var rows = _model.Where(row => row.Key.StartsWith(queue, StringComparison.Ordinal));
            Assert.Equal(_model.ContainsKey(key), _table.Get(Make.Bytes(key)) is not null);
            if (random.Next(100) < (step / 500 % 2 == 0 ? 70 : 30))
                Set(key, new string('v', random.Next(30) == 0 ? 20_000 : random.Next(9)));
            else
                Remove(random.Next(2) == 0 ? key : rows.FirstOrDefault().Key ?? key);

            var (from, count) = (random.Next(3) == 0 ? key : queue, random.Next(8) == 0 ? 30 : 1);
            Assert.Equal(
                rows.Where(row => string.CompareOrdinal(row.Key, from) >= 0).Take(count),
                Content(_table, from, $"{queue}~", false).Take(count)
            );
            if (random.Next(batchSize) > 0)
                continue;
            Commit();
            if (random.Next(60 / batchSize) == 0)
                Checkpoint(saves: random.Next(3) == 0);
        }
    }

    [Fact]
    public void A_scan_of_one_prefix_sees_its_writes_whichever_prefixes_were_sorted_before()
    {
        var random = new Random(1);
        for (var step = 0; step < 2000; step++)
        {
            Set($"{Prefix()}{random.Next(20)}", $"{step}");
            Remove($"{Prefix()}{random.Next(20)}");
            var savepoint = _table.Save();
            _table.Set(Make.Bytes($"{Prefix()}{random.Next(20)}"), "undone"u8);
            _table.Scan(KeyRange.OfPrefix(Make.Bytes(Prefix())));
            _table.RollbackTo(savepoint);

            var prefix = Prefix();
            var isDescending = step % 2 == 0;
            var expected = _model.Where(row => row.Key.StartsWith(prefix, StringComparison.Ordinal));
            Assert.Equal(
                isDescending ? expected.Reverse() : expected,
                Content(_table, prefix, prefix + "~", isDescending)
                    .Select(row =>
                    {
                        if (random.Next(10) == 0)
                            _ = _table.Scan(KeyRange.OfPrefix(Make.Bytes(Prefix()))).Any();
                        return row;
                    })
                    .ToArray()
            );
            if (random.Next(8) == 0)
                Commit();
        }

        string Prefix() => $"key{random.Next(8)}/";
    }

    [Theory]
    [InlineData("ascending")]
    [InlineData("descending")]
    [InlineData("random")]
    public void Deletions_in_any_order_merge_the_ranges(string order)
    {
        var keys = Fill(1000);
        Assert.InRange(Checkpoint().Ranges.Length, 17, 35);
        if (order == "descending")
            Array.Reverse(keys);
        if (order == "random")
            new Random(1).Shuffle(keys);

        foreach (var batch in keys.Where(static key => !key.EndsWith("00", StringComparison.Ordinal)).Chunk(200))
        {
            Array.ForEach(batch, Remove);
            Checkpoint();
        }

        Assert.InRange(Checkpoint().Ranges.Length, 1, 3);
        Array.ForEach(keys, Remove);
        Assert.Equal(KeyRange.All, Assert.Single(Checkpoint().Ranges).Keys);
    }

    [Fact]
    public void Evenly_filled_ranges_are_not_all_split_at_once()
    {
        var keys = Fill(2000);
        var before = Checkpoint().Ranges.Length;

        foreach (var key in keys.Where(static (_, i) => i % 10 == 0))
            Set(key + "+", "v");
        var after = Checkpoint().Ranges;

        Assert.InRange(after.Count(static range => range.Weight > RangeBytes), before / 2, before);
        Assert.InRange(after.Length - before, 1, before / 3);
    }

    [Fact]
    public void Most_appended_rows_are_hashed_only_once()
    {
        const int Rows = 1000;
        var before = LtHash.HashedByThisThread.Elements;
        for (var i = 1; i <= Rows; i++)
        {
            Set($"{i % 2}/{i:d4}", "v");
            if (i % 10 == 0)
                Assert.True(_store.Save(TakeSnapshot()));
        }

        Assert.InRange(LtHash.HashedByThisThread.Elements - before, Rows, 1.5 * Rows);
    }

    [Fact]
    public void The_longest_keys_and_the_largest_entries_are_stored()
    {
        for (var i = 0; i < 32; i++)
            Set($"{i:d2}".PadLeft(Row.MaxKeyBytes), new('v', i % 8 == 0 ? Row.MaxBytes - Row.MaxKeyBytes : 0));

        Assert.Equal(32, Checkpoint().Ranges.Length);
        Assert.Throws<ArgumentException>(() => _table.Set(new byte[Row.MaxKeyBytes + 1], []));
        Assert.Null(_table.Get(new byte[100_000]));
        Assert.Equal(32, _table.Scan(new(new byte[100_000], null)).Count());
    }

    [Fact]
    public void Undone_and_ineffective_changes_are_in_no_change_set()
    {
        Fill(100);
        Checkpoint();

        Set("0001", "v");
        Set("0002", "other");
        Set("0002", "v");
        Remove("0003");
        Set("0003", "v");
        Set("new", "v");
        Commit();
        Remove("new");

        Assert.Equal(0, Checkpoint().Header.Changes.Bytes);
    }

    [Fact]
    public void A_key_that_is_written_often_is_hashed_and_stored_once_for_each_checkpoint()
    {
        Fill(100);
        Checkpoint();
        _storage.Written.Clear();
        var before = LtHash.HashedByThisThread.Elements;

        for (var i = 0; i < 50; i++)
        {
            Set("0007", $"{i}");
            Commit();
        }

        Assert.True(_store.Save(TakeSnapshot()));
        Assert.Equal(2, LtHash.HashedByThisThread.Elements - before);
        Assert.Single(_storage.Written.Where(static batch => batch.Space == 0).SelectMany(static batch => batch.Rows));
    }

    [Fact]
    public void Writes_continue_while_a_sealed_checkpoint_is_computed_and_only_its_builder_hashes()
    {
        var keys = Fill(300);
        Checkpoint();
        var hashed = LtHash.HashedByThisThread;
        Array.ForEach(keys[..100], Remove);
        Array.ForEach(keys[100..200], key => Set(key, "sealed"));
        Commit();
        var atSeal = _model.ToArray();
        var builder = _buffer.Seal(new(2), Make.Noon, default, RangeBytes);

        Array.ForEach(keys[50..150], key => Set(key, "later"));
        Commit();
        for (var i = 0; i < 2000; i++)
            Assert.Null(_table.Get(Make.Bytes($"empties the cache {i}")));
        Assert.Equal(_model, Content(_table));
        Assert.All(keys, key => Assert.Equal(_model.ContainsKey(key), _table.Get(Make.Bytes(key)) is not null));
        Assert.Equal(hashed, LtHash.HashedByThisThread);

        _buffer.MoveTo(builder.Build(builder.Previous.Rows));
        Assert.Equal(atSeal, Content(_buffer.Checkpoint.OpenTables()[0]));
        Checkpoint();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_queue_is_scanned_from_its_current_head(bool isDescending)
    {
        var keys = Fill(1000);
        Checkpoint();
        Array.ForEach(isDescending ? keys[10..] : keys[..^10], Remove);
        Commit();
        var head = Content(_table, isDescending: isDescending).First();
        _storage.Reads = 0;

        Assert.Equal(head, Content(_table, isDescending: isDescending).First());

        Assert.InRange(_storage.Reads, 1, 2);
        Set("0500", "back");
        Commit();
        Assert.Equal("0500", Content(_table, isDescending: isDescending).First().Key);
    }

    [Theory]
    [InlineData("batch", false)]
    [InlineData("buffer", true)]
    [InlineData("unsaved checkpoint", false)]
    [InlineData("unsaved checkpoint", true)]
    public void Scans_step_over_removals_between_two_rows_only_once(string where, bool isDescending)
    {
        var keys = Fill(1000);
        Checkpoint();
        Array.ForEach(keys[1..^1], Remove);
        if (where == "buffer")
            Commit();
        else if (where != "batch")
            Checkpoint(saves: false);
        Assert.Equal(2, Content(_table, isDescending: isDescending).Count());
        for (var i = 0; i < 900; i++)
            Assert.Empty(Content(_table, $"x{i:d3}", $"x{i:d3}x"));
        _storage.Reads = 0;

        Assert.Equal(2, Content(_table, isDescending: isDescending).Count());

        Assert.InRange(_storage.Reads, 2, 4);
    }

    [Fact]
    public void A_scan_that_began_before_a_change_hides_no_rows_from_later_scans()
    {
        var keys = Fill(100);
        Commit();
        var whole = Content(_table);
        Array.ForEach(keys[1..^1], Remove);
        var gap = Content(_table);
        Assert.Equal(2, Content(_table).Count());

        Set("0050", "back");

        Assert.Equal((100, 2), (whole.Count(), gap.Count()));
        Assert.Equal(_model, Content(_table));
    }

    [Fact]
    public void An_enumeration_does_not_see_later_changes_of_the_batch()
    {
        var keys = Fill(100);
        Commit();
        Set("uncommitted", "v");
        var (entries, before) = (Content(_table), _model.ToArray());

        Array.ForEach(keys, key => Set(key, "new"));

        Assert.Equal(before, entries);
        Checkpoint();
    }

    [Fact]
    public void Nested_savepoints_undo_and_list_writes_as_a_model_does()
    {
        var random = new Random(1);
        var keys = Fill(12);
        Stack<(TableSavepoint Savepoint, Dictionary<string, string> Rows, long Size)> saved = [];
        for (var step = 0; step < 10_000; step++)
        {
            switch (random.Next(40))
            {
                case 0:
                    Commit();
                    saved.Clear();
                    break;
                case < 6:
                    saved.Push((_table.Save(), new(_model), _table.Size));
                    break;
                case < 11 when saved.TryPop(out var earlier):
                    Assert.Equal(
                        from key in keys
                        where earlier.Rows.GetValueOrDefault(key) != _model.GetValueOrDefault(key)
                        select (key, earlier.Rows.GetValueOrDefault(key, ""), _model.GetValueOrDefault(key, "")),
                        _table
                            .ChangesSince(earlier.Savepoint)
                            .Select(static change =>
                                (Text(change.After.Key), Text(change.Before.Value), Text(change.After.Value))
                            )
                    );
                    _table.RollbackTo(earlier.Savepoint);
                    _model.Clear();
                    foreach (var (key, value) in earlier.Rows)
                        _model[key] = value;
                    Assert.Equal((_model.Count, earlier.Size), (_table.Count, _table.Size));
                    break;
                case < 16:
                    Assert.Equal(_model, Content(_table));
                    break;
                case < 24:
                    Remove(keys[random.Next(keys.Length)]);
                    break;
                default:
                    Set(keys[random.Next(keys.Length)], new('v', random.Next(1, 4)));
                    break;
            }
        }
    }

    /// <summary>Nothing that replicas agree on, including their replies, may depend on what is cached.</summary>
    [Fact]
    public void Digests_do_not_depend_on_the_cache_on_restarts_or_on_how_a_service_keeps_its_table()
    {
        for (var seed = 0; seed < PropertyCheck.Rounds(2); seed++)
        {
            var random = new Random(seed);
            var usual = Create();
            StateUnderTest[] others =
            [
                Create(),
                Create(cacheBytes: 0),
                Create(cacheBytes: 20_000),
                Create(service: new RefillingStore()),
                Create(),
            ];
            others[^1].Saves = false;
            foreach (var batch in StateUnderTest.Load(random, 100, keys: 200))
            {
                var replies = usual.Execute(batch);
                Assert.All(others, other => Assert.Equal(replies, other.Execute(batch)));
                Assert.All(others, other => Assert.Equal(usual.Digest, other.Digest));
                if (usual.State.LastExecuted.Value % 8 > 0)
                    continue;
                others[0] = Create(storage: others[0].Storage);
                Assert.True(others[0].State.Restore(others[0].State.Store.State!));
            }
        }

        static StateUnderTest Create(
            IReplicatedService? service = null,
            long cacheBytes = 1 << 20,
            TestStorage? storage = null
        ) => new(service, RangeBytes, cacheBytes, storage, checkpointInterval: 4);
    }

    /// <summary>Reading only the sessions keeps the start-up time independent of the size of the state.</summary>
    [Fact]
    public void A_restore_reads_only_the_sessions()
    {
        var state = new StateUnderTest();
        state.Execute(StateUnderTest.Fill(1000));
        state.Storage.Reads = 0;
        var again = new StateUnderTest(storage: state.Storage);

        Assert.True(again.State.Restore(again.State.Store.State!));

        Assert.Equal(
            (state.Digest, state.State.Checkpoint.Header.Tables[0].Count + 1), // and looks for the members' counters
            (again.Digest, state.Storage.Reads)
        );
    }

    [Fact]
    public void The_change_history_stays_within_its_limits_and_a_shrinking_state_triggers_compaction()
    {
        var keys = Enumerable.Range(0, 100).Select(static i => $"{i:d2}").ToArray();
        foreach (var batch in keys.Chunk(5))
        {
            Array.ForEach(batch, key => Set(key, new('v', 100_000)));
            Assert.True(_store.Save(TakeSnapshot()));
        }

        var stored = _storage.Current.Scan(ChangeSetLog.ChangeSpace, KeyRange.All).Sum(static row => row.Value.Length);
        Assert.InRange(stored, _table.Size / 5, _table.Size / 4);
        Assert.Equal(_store.History.Bytes, new StateStore(_storage).History.Bytes);
        Assert.DoesNotContain(_storage.Written, static batch => batch.Compacts);

        Array.ForEach(keys, Remove);
        Assert.True(_store.Save(TakeSnapshot()));
        Assert.Contains(_storage.Written, static batch => batch.Compacts);
        Assert.InRange(_store.History.Bytes, 1, ProtocolOptions.DefaultMinHistoryBytes);

        Assert.True(_store.Save(TakeSnapshot(Make.Noon.Plus(TimeSpan.FromHours(25)))));
        Assert.Empty(_storage.Current.Scan(ChangeSetLog.ChangeSpace, KeyRange.All));
    }

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);

    private static IEnumerable<KeyValuePair<string, string>> Content(
        StateTable table,
        string from = "",
        string? to = null,
        bool isDescending = false
    ) =>
        table
            .Scan(new(Make.Bytes(from), to is null ? null : Make.Bytes(to)), isDescending)
            .Select(static row => KeyValuePair.Create(Text(row.Key), Text(row.Value)));

    private string[] Fill(int count)
    {
        var keys = Enumerable.Range(0, count).Select(static i => $"{i:d4}").ToArray();
        Array.ForEach(keys, key => Set(key, "v"));
        return keys;
    }

    private void Set(string key, string value) => _table.Set(Make.Bytes(key), Make.Bytes(_model[key] = value));

    private void Remove(string key) =>
        Assert.Equal(_model.Remove(key), _table.Apply(Row.Removal(Make.Bytes(key))) is not null);

    /// <summary>A service may keep its own table when it is restored, and the earlier state's rows are freed.</summary>
    [Fact]
    public void A_table_with_equal_content_can_move_to_a_restored_state()
    {
        Set("a", "1");
        var restored = new StateBuffer(Checkpoint()).Tables[0];

        Assert.True(_table.TryMoveTo(restored));
        restored.Apply(Row.Removal("a"u8));

        Assert.Null(_table.Get("a"u8));
    }

    private void Commit() => _table.CommitTo(_buffer.Tables[0]);

    private StateSnapshot TakeSnapshot(Instant? time = null)
    {
        Commit();
        _buffer.MoveTo(_buffer.TakeSnapshot(_buffer.Checkpoint.Sequence.Next, time ?? Make.Noon, default, RangeBytes));
        return _buffer.Checkpoint;
    }

    /// <summary>Takes a checkpoint, and checks it against the model and the limits of its ranges.</summary>
    private StateSnapshot Checkpoint(bool saves = true)
    {
        var state = TakeSnapshot();
        Assert.True(!saves || _store.Save(state));
        var read = saves ? new StateStore(_storage).State! : state;
        read.Verify();
        Assert.Equal(_model, Content(read.OpenTables()[0]));
        Assert.Equal((_model.Count, _table.Size), (_table.Count, read.Ranges.Sum(static range => range.Size)));
        Assert.All(read.Ranges, static range =>
            Assert.True(range.Weight <= 2 * RangeBytes || range.Count == 1, $"{range} weighs {range.Weight}")
        );
        return state;
    }

    private sealed class RefillingStore : IStateMachine
    {
        private readonly KeyValueStore _store = new();

        public string Name => _store.Name;

        public StateTable State
        {
            get
            {
                var table = new StateTable();
                table.SetHeader(_store.State.Header);
                foreach (var entry in _store.State.Rows.Reverse())
                    table.Apply(entry);
                return table;
            }
        }

        public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result) =>
            _store.Apply(operation, context, result);

        public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) => _store.Query(operation, result);

        public bool Restore(StateTable state) => _store.Restore(state);
    }
}

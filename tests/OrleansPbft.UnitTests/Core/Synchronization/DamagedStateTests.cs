using System.Buffers;
using OrleansPbft.Services;
using static OrleansPbft.Core.Tests.StoreCluster;

namespace OrleansPbft.Core.Tests;

/// <summary>Whatever the disk of replica 3 returns, it gives no wrong result, and repairs its state from its peers.</summary>
public sealed class DamagedStateTests
{
    private const int Keys = 60;
    private const int Damaged = 30;

    /// <summary>Replica 2 is down, so the batch commits only if replica 3 goes on voting.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_batch_that_meets_a_damaged_row_is_executed_again_after_the_repair(bool isCaught)
    {
        var cluster = new StoreCluster(isCaught ? static () => new CatchingStore() : null).Fill(Keys);
        var replicas = cluster.Replicas;
        replicas.Cut.Add(2);
        cluster.Submit(KeyValueOperation.Increment("counter"));
        replicas.Drop(MessageKind.Chunks);
        replicas.Forget();
        cluster.MakeUnreadable(3, Damaged);

        var request = cluster.Submit(KeyValueOperation.Increment("counter"), KeyValueOperation.Get(Key(Damaged)));
        cluster.Submit(KeyValueOperation.Increment("counter"));

        Assert.Empty(replicas.RepliesOf(3));
        Assert.Equal((5, 7), (replicas[3].Replica.LastExecuted.Value, replicas[0].Replica.LastExecuted.Value));
        replicas.AllowAll();
        Assert.Equal(1, cluster.AwaitRepair(3));
        replicas.AssertAllAt(7, 0, 1, 3);
        replicas.Forget();
        replicas.Submit(request); // the client asks again
        Assert.Equal(
            replicas.RepliesOf(0).Single().Results.ToArray(),
            replicas.RepliesOf(3).Single().Results.ToArray()
        );
    }

    /// <summary>
    /// The digest of a partly executed batch would make the status show a conflict between correct replicas.
    /// </summary>
    [Fact]
    public void A_replica_reports_no_digest_while_its_state_has_a_part_of_a_batch()
    {
        var cluster = new StoreCluster().Fill(Keys);
        var replicas = cluster.Replicas;
        replicas.Drop(MessageKind.Chunks);
        cluster.MakeUnreadable(3, Damaged);

        cluster.Submit(KeyValueOperation.Increment("counter"), KeyValueOperation.Get(Key(Damaged)));

        Assert.Null(replicas[3].Replica.Snapshot().StateDigest);
        replicas.AllowAll();
        cluster.AwaitRepair(3);
        Assert.Equal(replicas[0].State.ComputeDigest(), replicas[3].Replica.Snapshot().StateDigest);
    }

    [Fact]
    public void A_scan_that_meets_a_damaged_row_gives_no_short_result()
    {
        var cluster = new StoreCluster().Fill(Keys);
        cluster.Replicas.Forget();
        cluster.MakeUnreadable(3, Damaged);

        var request = cluster.Submit(KeyValueOperation.Range("key/"));

        Assert.Equal(1, cluster.AwaitRepair(3));
        cluster.Replicas.Submit(request);
        Assert.Single(
            Enumerable
                .Range(0, 4)
                .SelectMany(cluster.Replicas.RepliesOf)
                .DistinctBy(static reply => reply.Results.Length)
        );
        cluster.AssertAllEqual();
    }

    /// <summary>The operations only need their own rows. The checkpoint reads all but the first part of the range.</summary>
    [Fact]
    public void A_damaged_row_that_is_met_while_its_range_is_split_is_repaired_too()
    {
        var cluster = new StoreCluster().Fill(Keys);
        cluster.MakeUnreadable(3, Damaged);

        for (var i = 0; i < 4; i++)
            cluster.Submit(KeyValueOperation.Put($"{Key(Damaged)}/{i}", new byte[2000]));

        Assert.Single(cluster.Replicas.Events(3, ProtocolEventKind.StateRepaired));
        cluster.AssertAllEqual();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_read_that_meets_a_damaged_row_is_not_answered(bool isCaught)
    {
        var cluster = new StoreCluster(isCaught ? static () => new CatchingStore() : null).Fill(Keys);
        var read = new Read(Make.Client(), 1, [ForStore(KeyValueOperation.Get(Key(Damaged)))], Make.Bytes("read"));
        var right = Ask(0).Single().Results.ToArray();
        cluster.MakeUnreadable(3, Damaged);

        Assert.Empty(Ask(3));

        Assert.Equal(1, cluster.AwaitRepair(3));
        Assert.Equal(right, Ask(3).Single().Results.ToArray());

        IEnumerable<ReadReply> Ask(int replica)
        {
            cluster.Replicas.Give(replica, Input.Of(read));
            return cluster.Replicas[replica].ReadReplies;
        }
    }

    [Fact]
    public void A_replica_starts_without_its_index_and_fetches_no_range()
    {
        var cluster = new StoreCluster().Fill(Keys);
        cluster.Submit(Put(Damaged));
        cluster.Disks[3].Corrupt(StateStore.IndexSpace, Row.Removal([Table]));
        cluster.Disks[3].Written.Clear();

        cluster.Replicas.Restart(3);

        Assert.True(
            cluster.Replicas.Pass(TimeSpan.FromSeconds(5), () =>
                cluster.Replicas.Events(3, ProtocolEventKind.TransferCompleted).Any()
            )
        );
        Assert.DoesNotContain(cluster.Disks[3].Written, static batch => batch is { Space: Table, Rows: [_, ..] });
        cluster.AssertAllEqual();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_replica_counts_as_damaged_until_its_journal_has_saved_the_repair(bool isMetByCall)
    {
        var cluster = new StoreCluster().Fill(Keys);
        var (replicas, stable) = (cluster.Replicas, cluster.StableAt(3));
        (cluster.Saves, replicas[3].KeepsStates) = (false, false);
        cluster.MakeUnreadable(3, Damaged);
        if (isMetByCall)
            cluster.Submit(Put(Damaged));

        Assert.True(
            replicas.Pass(TimeSpan.FromSeconds(30), () =>
                replicas[3].Journal.Exists(static record => record.Kind == JournalRecordKind.StateFetched)
            )
        );

        Assert.Empty(replicas.Events(3, ProtocolEventKind.StateRepaired));
        Assert.True(replicas[3].Replica.IsStateDamaged);
        Assert.Equal(ReplicaCondition.Behind, replicas[3].Replica.Condition);
        replicas.Give(3, Input.StateSaved(stable.Sequence));
        Assert.Single(replicas.Events(3, ProtocolEventKind.StateRepaired));
        Assert.Equal(
            (false, ReplicaCondition.Normal),
            (replicas[3].Replica.IsStateDamaged, replicas[3].Replica.Condition)
        );
    }

    /// <summary>The initial state has no checkpoint certificate against which a repair could be verified.</summary>
    [Fact]
    public void The_state_before_the_first_checkpoint_is_repaired_too()
    {
        var cluster = new StoreCluster(static () =>
        {
            var store = new KeyValueStore();
            for (var key = 0; key < Keys; key++)
                store.Apply(Put(key), default, new ArrayBufferWriter<byte>());
            return store;
        });
        cluster.Submit(Put(0));

        cluster.Disks[3].ReportDamage();
        cluster.Submit(Put(Damaged));

        Assert.Equal(0, cluster.AwaitRepair(3));
        cluster.AssertAllEqual();
    }

    /// <summary>
    /// The state is larger than the scrubber reads in one step. The storage's own checksums do not detect these kinds
    /// of damage.
    /// </summary>
    [Theory]
    [InlineData("changed")]
    [InlineData("removed")]
    [InlineData("added")]
    public void The_scrubber_finds_every_corrupt_row_that_is_never_read(string how)
    {
        var cluster = new StoreCluster(rangeBytes: 30_000).Fill(keys: 12, valueBytes: 12_000);
        foreach (var row in cluster.StableAt(3).Rows.Scan(Table, KeyRange.All).ToArray())
        {
            cluster.Replicas.Forget();
            cluster
                .Disks[3]
                .Corrupt(
                    Table,
                    how == "removed"
                        ? Row.Removal(row.KeySpan)
                        : new(how == "added" ? [.. row.KeySpan, 0] : row.KeySpan, row.Version + 1, row.Value.Span)
                );

            Assert.Equal(1, cluster.AwaitRepair(3));
            cluster.StableAt(3).Verify();
        }
    }

    [Fact]
    public void The_scrubber_hashes_only_a_few_hundred_small_rows_a_second()
    {
        const int Seconds = 5;
        var cluster = new StoreCluster(rangeBytes: 16 << 10).Fill(keys: 1600, valueBytes: 1);
        cluster.Disks[3].Reads = 0;

        cluster.Replicas.Pass(TimeSpan.FromSeconds(Seconds), step: TimeSpan.FromMilliseconds(250));

        Assert.InRange(cluster.Disks[3].Reads / Seconds, 100, 600);
    }

    [Fact]
    public void The_scrubber_slows_down_in_an_idle_cluster_but_still_finds_damage()
    {
        var (cluster, step) = (new StoreCluster().Fill(Keys), TimeSpan.FromMilliseconds(500));
        var readsAtFirst = CountReads(seconds: 6);
        CountReads(seconds: 400);

        Assert.InRange(CountReads(seconds: 120), 1, readsAtFirst / 2);
        cluster.Disks[3].Corrupt(Table, new(Make.Bytes(Key(Damaged)), 1, new byte[20]));
        CountReads(seconds: 65);
        Assert.NotEmpty(cluster.Replicas.Events(3, ProtocolEventKind.StateRepaired));

        long CountReads(int seconds)
        {
            cluster.Disks[3].Reads = 0;
            cluster.Replicas.Pass(TimeSpan.FromSeconds(seconds), step: step);
            return cluster.Disks[3].Reads;
        }
    }

    [Fact]
    public void A_wrong_row_that_is_overwritten_is_repaired_as_a_divergence()
    {
        var cluster = new StoreCluster().Fill(Keys);
        cluster.Disks[3].Corrupt(Table, new(Make.Bytes(Key(Damaged)), 1, new byte[20]));

        for (var i = 0; i < 4; i++)
            cluster.Submit(Put(Damaged));

        Assert.Single(cluster.Replicas.Events(3, ProtocolEventKind.StateDiverged));
        cluster.AssertAllEqual();
        cluster.StableAt(3).Verify();
    }

    /// <summary>A split does not read its first part, so it cannot count the range's rows.</summary>
    [Fact]
    public void A_missing_row_in_a_range_that_is_split_is_repaired_as_a_divergence()
    {
        var cluster = new StoreCluster().Fill(Keys);
        cluster.Disks[3].Corrupt(Table, Row.Removal(Make.Bytes(Key(Keys - 1))));

        for (var i = 0; i < 4; i++)
            cluster.Submit(KeyValueOperation.Put($"{Key(Keys - 2)}/{i}", new byte[200]));

        Assert.Single(cluster.Replicas.Events(3, ProtocolEventKind.StateDiverged));
        cluster.AssertAllEqual();
        cluster.StableAt(3).Verify();
    }

    /// <summary>
    /// Each replica lacks a range that the others have, so all must serve ranges while they repair their own state.
    /// </summary>
    [Fact]
    public void Replicas_that_are_all_damaged_in_different_ranges_repair_each_other()
    {
        var cluster = new StoreCluster().Fill(Keys);
        for (var i = 0; i < 4; i++)
        {
            cluster.Disks[i].Corrupt(Table, new(Make.Bytes(Key(i * 19)), 99, new byte[20]));
            if (i < 3) // only replica 3 keeps this range intact
                cluster.Disks[i].Corrupt(Table, new(Make.Bytes(Key(28)), 99, new byte[20]));
            cluster.Disks[i].ReportDamage();
        }

        Assert.All(Enumerable.Range(0, 4), i => Assert.InRange(cluster.AwaitRepair(i), 1, 2));

        cluster.Submit(Put(0));
        cluster.AssertAllEqual();
        Assert.DoesNotContain(cluster.Replicas.Log, static entry => entry.Effect.Kind == EffectKind.Accuse);
    }

    /// <summary>During the repair, the replica's peers advance far beyond the state that it is repairing.</summary>
    [Fact]
    public void A_slow_repair_ends_under_steady_writes()
    {
        var cluster = new StoreCluster(cacheBytes: 1 << 20).Fill(Keys);
        var replicas = cluster.Replicas;
        replicas.Holds = static (_, _, input) => TimeSpan.FromSeconds(input.Kind == InputKind.Chunks ? 0.5 : 0);
        cluster.MakeUnreadable(3, Damaged);
        Assert.True(replicas.Pass(TimeSpan.FromSeconds(5), () => replicas[3].Replica.IsStateDamaged));

        cluster.Overwrite(times: 100, keys: 10);

        Assert.NotEqual(0, cluster.AwaitRepair(3));
        Assert.True(
            replicas.Pass(TimeSpan.FromSeconds(30), () =>
                replicas[3].Replica.LastExecuted == replicas[0].Replica.LastExecuted
            )
        );
        cluster.AssertAllEqual();
    }

    [Fact]
    public void Reading_the_lost_state_does_not_make_the_repair_start_again()
    {
        var cluster = new StoreCluster().Fill(Keys);
        cluster.Replicas.Drop(MessageKind.Chunks);
        cluster.MakeUnreadable(3, Damaged);
        cluster.Submit(Put(Damaged));
        var damage = cluster.Disks[3].Damage;

        Assert.Throws<DamagedStateException>(() => cluster.Replicas[3].State.Services[1].State.Rows.Count());

        Assert.Equal(damage, cluster.Disks[3].Damage);
    }

    [Fact]
    public void Of_several_backups_that_meet_the_same_damage_only_the_first_starts_a_repair()
    {
        var cluster = new StoreCluster().Fill(Keys);
        using var first = new Node.StateLease(
            cluster.StableAt(3),
            cluster.Replicas[3].Replica.Stable,
            static () => { }
        );
        using var second = new Node.StateLease(first.State, first.Certificate, static () => { });

        first.ReportDamage();
        second.ReportDamage();
        cluster.AwaitRepair(3);
        second.ReportDamage();

        Assert.Equal(1, cluster.Disks[3].Damage);
    }

    /// <summary>
    /// The damage also hits the sessions, the range index, the change sets and the storage's own marker rows.
    /// </summary>
    [Theory]
    [InlineData("removed")]
    [InlineData("cut")]
    [InlineData("changed")]
    public void A_replica_starts_and_catches_up_whichever_row_is_wrong(string how)
    {
        var stored = Create().Disks[3].Current;
        var rows = Enumerable
            .Range(0, byte.MaxValue)
            .SelectMany(space => stored.Scan((byte)space, KeyRange.All).Select(row => ((byte)space, row)))
            .ToArray();
        Assert.Contains(rows, static found => found.Item1 == StateStore.MarkSpace);

        foreach (var (space, row) in rows)
        {
            var cluster = Create();
            var value = how == "cut" ? [] : row.Value.ToArray();
            if (value.Length > 0)
                value[value.Length / 2] ^= 1;
            cluster
                .Disks[3]
                .Corrupt(space, how == "removed" ? Row.Removal(row.KeySpan) : new(row.KeySpan, row.Version, value));

            cluster.Replicas.Restart(3);
            cluster.Replicas.Pass(TimeSpan.FromSeconds(5));
            cluster.Fill(keys: 4);

            cluster.AssertAllEqual();
            cluster.StableAt(3).Verify();
        }

        static StoreCluster Create() => new StoreCluster(static () => new TrustingStore()).Fill(keys: 4);
    }

    [Fact]
    public void A_wrong_row_that_changes_the_digest_of_a_replay_is_not_blamed_on_the_program()
    {
        var cluster = new StoreCluster().Fill(Keys);
        var disk = cluster.Disks[3];
        WriteBatch[] saved =
        [
            .. Enumerable
                .Range(0, byte.MaxValue)
                .Select(space => new WriteBatch(
                    (byte)space,
                    [.. disk.Current.Scan((byte)space, KeyRange.All)],
                    KeyRange.All
                )),
        ];
        cluster.Fill(keys: 4);
        disk.Write(saved); // a crash has lost the rows of the last checkpoint
        disk.Corrupt(Table, new(Make.Bytes(Key(1)), 99, new byte[20]));

        cluster.Replicas.Restart(3);

        cluster.AwaitRepair(3);
        cluster.AssertAllEqual();
    }

    [Fact]
    public void A_missing_row_that_makes_a_service_throw_outside_of_an_operation_is_repaired()
    {
        var cluster = new StoreCluster(static () => new TrustingStore()).Fill(Keys);
        cluster.Disks[3].Corrupt(Table, Row.Removal(Make.Bytes(Key(0))));

        cluster.Submit(Put(Damaged));

        Assert.Equal(1, cluster.AwaitRepair(3));
        cluster.AssertAllEqual();
    }

    [Fact]
    public void A_service_that_throws_on_intact_rows_still_stops_its_replica()
    {
        var cluster = new StoreCluster(static () => new TrustingStore()).Fill(Keys);

        Assert.Throws<KeyNotFoundException>(() => cluster.Submit(KeyValueOperation.Delete(Key(0))));

        Assert.All(cluster.Disks, static disk => Assert.Equal(0, disk.Damage));
    }

    [Fact]
    public void A_repeated_request_whose_reply_is_damaged_is_answered_after_the_repair()
    {
        var cluster = new StoreCluster();
        var requests = Enumerable.Range(0, 4).Select(key => cluster.Submit(Put(key))).ToArray();
        cluster.Replicas.Restart(3); // so that no row is cached
        foreach (var row in cluster.StableAt(3).Rows.Scan(0, KeyRange.All).ToArray())
            cluster.Disks[3].Corrupt(0, new(row.KeySpan, row.Version, []));
        cluster.Replicas.Forget();

        cluster.Replicas.Give(3, Input.Of(requests[1]));

        Assert.True(cluster.Disks[3].Damage > 0);
        cluster.AwaitRepair(3);
        Assert.Contains(cluster.Replicas.RepliesOf(3), static reply => reply.Sequence.Value == 2);
    }

    /// <summary>A store that reads its first key outside of operations, as the ledger reads its last block.</summary>
    private sealed class TrustingStore : IStateMachine
    {
        private readonly KeyValueStore _store = new();

        public string Name => _store.Name;

        public StateTable State => _store.State;

        public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result) =>
            _store.Apply(operation, context, result);

        public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) => _store.Query(operation, result);

        public bool Restore(StateTable state)
        {
            RequireFirstKey(state);
            return _store.Restore(state);
        }

        void IReplicatedService.EndBatch() => RequireFirstKey(State);

        private static void RequireFirstKey(StateTable state)
        {
            if (state.Count > 0 && state.Get(Make.Bytes(Key(0))) is null)
                throw new KeyNotFoundException();
        }
    }

    /// <summary>Answers "none" when anything goes wrong.</summary>
    private sealed class CatchingStore : IStateMachine
    {
        private readonly KeyValueStore _store = new();

        public string Name => _store.Name;

        public StateTable State => _store.State;

        public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
        {
            try
            {
                _store.Apply(operation, context, result);
            }
            catch (DamagedStateException)
            {
                result.Write("none"u8);
            }
        }

        public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) =>
            Apply(operation, default, result);

        public bool Restore(StateTable state) => _store.Restore(state);
    }
}

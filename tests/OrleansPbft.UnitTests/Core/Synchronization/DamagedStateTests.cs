using System.Buffers;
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
        cluster.Rot(3, Damaged);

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

    /// <summary>Otherwise the status would show a contradiction between correct replicas.</summary>
    [Fact]
    public void A_replica_reports_no_digest_while_its_state_has_a_part_of_a_batch()
    {
        var cluster = new StoreCluster().Fill(Keys);
        var replicas = cluster.Replicas;
        replicas.Drop(MessageKind.Chunks);
        cluster.Rot(3, Damaged);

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
        cluster.Rot(3, Damaged);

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

    /// <summary>The operations only need their own rows. The checkpoint reads all of the range.</summary>
    [Fact]
    public void A_damaged_row_that_is_met_while_its_range_is_split_is_repaired_too()
    {
        var cluster = new StoreCluster().Fill(Keys);
        cluster.Rot(3, Damaged);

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
        cluster.Rot(3, Damaged);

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
        cluster.Rot(3, Damaged);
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

    /// <summary>No certificate names this state.</summary>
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

    /// <summary>The state is larger than what the scrubber reads in one step. No checksum of the storage sees these.</summary>
    [Theory]
    [InlineData("changed")]
    [InlineData("removed")]
    [InlineData("added")]
    public void The_scrubber_finds_every_wrong_row_that_nobody_reads(string how)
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

    /// <summary>Each lacks a range that the others have, so all must give while they repair.</summary>
    [Fact]
    public void Replicas_that_are_all_damaged_in_different_ranges_repair_each_other()
    {
        var cluster = new StoreCluster().Fill(Keys);
        for (var i = 0; i < 4; i++)
        {
            cluster.Disks[i].Corrupt(Table, new(Make.Bytes(Key(i * 19)), 99, new byte[20]));
            if (i < 3) // one range is sound at only one of them
                cluster.Disks[i].Corrupt(Table, new(Make.Bytes(Key(28)), 99, new byte[20]));
            cluster.Disks[i].ReportDamage();
        }

        Assert.All(Enumerable.Range(0, 4), i => Assert.InRange(cluster.AwaitRepair(i), 1, 2));

        cluster.Submit(Put(0));
        cluster.AssertAllEqual();
        Assert.DoesNotContain(cluster.Replicas.Log, static one => one.Effect.Kind == EffectKind.Accuse);
    }

    /// <summary>Its peers meanwhile go far beyond the state that it repairs.</summary>
    [Fact]
    public void A_slow_repair_ends_under_steady_writes()
    {
        var cluster = new StoreCluster(cacheBytes: 1 << 20).Fill(Keys);
        var replicas = cluster.Replicas;
        replicas.Holds = static (_, _, input) => TimeSpan.FromSeconds(input.Kind == InputKind.Chunks ? 0.5 : 0);
        cluster.Rot(3, Damaged);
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

using System.Buffers;
using static OrleansPbft.Core.Tests.StoreCluster;

namespace OrleansPbft.Core.Tests;

/// <summary>Whatever the disk of replica 3 returns, it gives no wrong result, and repairs its state from its peers.</summary>
public sealed class DamagedPageTests
{
    private const int Keys = 60;
    private const int Damaged = 30;

    /// <summary>Replica 2 is down, so the batch commits only if replica 3 goes on voting.</summary>
    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void A_batch_that_meets_a_damaged_page_is_executed_again_after_the_repair(bool isMissing, bool isCaught)
    {
        var cluster = new StoreCluster(isCaught ? static () => new CatchingStore() : null).Fill(Keys);
        var (replicas, leaf) = (cluster.Replicas, PathTo(cluster.StableAt(3), Damaged)[^1].Id);
        replicas.Cut.Add(2);
        cluster.Submit(KeyValueOperation.Increment("counter"));
        replicas.Drop(MessageKind.Chunks);
        replicas.Forget();
        if (isMissing)
            cluster.Disks[3].Delete(leaf);
        else
            cluster.Disks[3].Rot(leaf);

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

    /// <summary>The operation only needs its own leaf. The merge after the batch needs the neighbour.</summary>
    [Fact]
    public void A_damaged_page_that_is_met_while_the_tree_is_updated_is_repaired_too()
    {
        var cluster = new StoreCluster().Fill(Keys, valueBytes: 5);
        var path = PathTo(cluster.StableAt(3), Damaged);
        foreach (var sibling in path[^2].References.Where(one => one.Id != path[^1].Id))
            cluster.Disks[3].Rot(sibling.Id);

        cluster.Submit([
            .. Enumerable
                .Range(1, path[^1].Length - 1)
                .Select(i => KeyValueOperation.Delete(System.Text.Encoding.UTF8.GetString(path[^1].KeyAt(i)))),
        ]);

        Assert.Single(cluster.Replicas.Events(3, ProtocolEventKind.StateRepaired));
        cluster.AssertAllEqual();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_read_that_meets_a_damaged_page_is_not_answered(bool isCaught)
    {
        var cluster = new StoreCluster(isCaught ? static () => new CatchingStore() : null).Fill(Keys);
        var read = new Read(Make.Client(), 1, [ForStore(KeyValueOperation.Get(Key(Damaged)))], Make.Bytes("read"));
        var right = Ask(0).Single().Results.ToArray();
        cluster.Disks[3].Rot(PathTo(cluster.StableAt(3), Damaged)[^1].Id);

        Assert.Empty(Ask(3));

        Assert.Equal(1, cluster.AwaitRepair(3));
        Assert.Equal(right, Ask(3).Single().Results.ToArray());

        IEnumerable<ReadReply> Ask(int replica)
        {
            cluster.Replicas.Give(replica, Input.Of(read));
            return cluster.Replicas[replica].ReadReplies;
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_replica_starts_without_its_root_or_without_any_page(bool hasNone)
    {
        var cluster = new StoreCluster().Fill(Keys);
        cluster.Submit(Put(Damaged));
        var stable = cluster.StableAt(3);
        var lost = hasNone ? stable.Pages() : PathTo(stable, Damaged)[..1];
        foreach (var page in lost)
            cluster.Disks[3].Delete(page.Id);

        cluster.Replicas.Restart(3);

        Assert.InRange(cluster.AwaitRepair(3), lost.Length, lost.Length + 1); // and the header
        cluster.AssertAllEqual();
    }

    /// <summary>A call that meets the page makes the replica restore its state. The scrubber does not.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_replica_counts_as_damaged_until_its_journal_has_saved_the_repair(bool isMetByCall)
    {
        var cluster = new StoreCluster().Fill(Keys);
        var (replicas, stable) = (cluster.Replicas, cluster.StableAt(3));
        (cluster.Saves, replicas[3].KeepsStates) = (false, false);
        cluster.Disks[3].Rot(PathTo(stable, Damaged)[^1].Id);
        if (isMetByCall)
            cluster.Submit(Put(Damaged));

        Assert.True(
            replicas.Pass(TimeSpan.FromSeconds(30), () =>
                replicas[3].Journal.Exists(static record => record.Kind == JournalRecordKind.StateFetched)
            )
        );

        Assert.Empty(replicas.Events(3, ProtocolEventKind.StateRepaired));
        Assert.True(replicas[3].Replica.IsStateDamaged);
        Assert.Equal(isMetByCall ? ReplicaCondition.Behind : ReplicaCondition.Normal, replicas[3].Replica.Condition);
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
        cluster.Disks[3].Rot(PathTo(cluster.Replicas[3].State.Initial, Damaged)[^1].Id);

        cluster.Submit(Put(0));
        cluster.Submit(Put(Damaged));

        Assert.Equal(1, cluster.AwaitRepair(3));
        cluster.AssertAllEqual();
    }

    /// <summary>The state is larger than what the scrubber reads in one step.</summary>
    [Fact]
    public void The_scrubber_finds_every_damaged_page_that_nobody_reads()
    {
        var cluster = new StoreCluster().Fill(keys: 12, valueBytes: 12_000);
        var pages = cluster.StableAt(3).Pages();
        Assert.Contains(pages, static page => page.Level > 1);

        foreach (var page in pages)
        {
            cluster.Replicas.Forget();
            cluster.Disks[3].Rot(page.Id);

            Assert.Equal(1, cluster.AwaitRepair(3));
            Assert.Equal(page.Bytes, cluster.Disks[3].Read(page.Id));
        }
    }

    /// <summary>Its peers and its own garbage collector meanwhile go far beyond the state that it repairs.</summary>
    [Fact]
    public void A_replica_goes_on_executing_while_it_repairs_what_the_scrubber_has_found()
    {
        var cluster = new StoreCluster(cacheBytes: 1 << 20).Fill(Keys);
        var replicas = cluster.Replicas;
        replicas.Holds = static (_, _, input) => TimeSpan.FromSeconds(input.Kind == InputKind.Chunks ? 3 : 0);
        cluster.Disks[3].Rot(PathTo(cluster.StableAt(3), Damaged)[^2].Id);
        Assert.True(replicas.Pass(TimeSpan.FromSeconds(5), () => replicas[3].Replica.IsStateDamaged));

        cluster.Overwrite(times: 200, Keys);

        Assert.True(replicas[3].Replica.IsStateDamaged);
        cluster.AssertAllEqual();
        Assert.NotEqual(0, cluster.AwaitRepair(3));
    }

    /// <summary>A page in the cache is not verified again. So this shows only in the digest of the page that replaces it.</summary>
    [Fact]
    public void A_bit_that_flips_in_memory_is_repaired_as_a_divergence()
    {
        var cluster = new StoreCluster(cacheBytes: 1 << 20).Fill(Keys, valueBytes: 5);
        var leaf = PathTo(cluster.StableAt(3), Damaged)[^1];
        leaf.Bytes[^1] ^= 1; // the cache has the same array

        for (var i = 0; i < 4; i++)
            cluster.Submit(KeyValueOperation.Put(System.Text.Encoding.UTF8.GetString(leaf.KeyAt(0)), [1]));

        Assert.Single(cluster.Replicas.Events(3, ProtocolEventKind.StateDiverged));
        cluster.AssertAllEqual();
    }

    [Fact]
    public void A_replica_whose_storage_is_backlogged_votes_but_executes_nothing()
    {
        var cluster = new StoreCluster().Fill(Keys);
        cluster.Replicas.Cut.Add(2);
        cluster.Disks[3].IsBacklogged = true;

        cluster.Submit(Put(1));

        Assert.Equal([5, 5, 4, 4], cluster.Replicas.Members.Select(static one => one.Replica.LastExecuted.Value));
        cluster.Disks[3].IsBacklogged = false;
        cluster.Replicas.Give(3, Input.Tick);
        cluster.Replicas.AssertAllAt(5, 0, 1, 3);
    }

    /// <summary>Its host must not leave the epoch meanwhile, because the journal may lead to the next one's state.</summary>
    [Fact]
    public void A_restarted_replica_says_so_while_a_backlog_keeps_it_from_executing_its_journal()
    {
        var cluster = new StoreCluster().Fill(Keys);
        cluster.Submit(Put(1));
        cluster.Disks[3].IsBacklogged = true;

        cluster.Replicas.Restart(3);

        var replica = cluster.Replicas[3].Replica;
        Assert.Equal((4, true), (replica.LastExecuted.Value, replica.HasBatchLeft));
        cluster.Disks[3].IsBacklogged = false;
        cluster.Replicas.Give(3, Input.Tick);
        Assert.Equal((5, false), (replica.LastExecuted.Value, replica.HasBatchLeft));
    }

    /// <summary>Answers "none" when anything goes wrong.</summary>
    private sealed class CatchingStore : IStateMachine
    {
        private readonly KeyValueStore _store = new();

        public string Name => _store.Name;

        public StateTree State => _store.State;

        public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
        {
            try
            {
                _store.Apply(operation, context, result);
            }
            catch (DamagedPageException)
            {
                result.Write("none"u8);
            }
        }

        public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) =>
            Apply(operation, default, result);

        public bool Restore(StateTree state) => _store.Restore(state);
    }
}

namespace OrleansPbft.Core.Tests;

/// <summary>A replica keeps old states and change sets while they are needed, and no longer.</summary>
public sealed class KeptStatesTests
{
    private const int Keys = 60;

    private readonly StoreCluster _cluster = new StoreCluster(cacheBytes: 1 << 20).Fill(Keys);

    [Fact]
    public void The_last_four_stable_states_are_kept_until_the_cluster_is_quiet()
    {
        List<StateSnapshot> stable = [];
        for (var round = 0; round < 6; round++)
        {
            _cluster.Overwrite(times: 4, Keys);
            stable.Add(_cluster.StableAt(0));
        }

        Assert.Equal([false, false, true, true, true, true], stable.Select(IsWhole));
        _cluster.Replicas.PassUnrecorded(seconds: 80, step: TimeSpan.FromMilliseconds(500));
        Assert.Equal([false, false, false, false, false, true], stable.Select(IsWhole));
    }

    [Fact]
    public void A_state_is_kept_while_the_host_has_leased_it()
    {
        var replica = _cluster.Replicas[0].Replica;
        var state = replica.Lease(_cluster.StableAt(0));
        RequireKept(state, release: () => replica.Release(state));
    }

    [Fact]
    public void A_leased_state_keeps_its_snapshot_of_the_database_when_a_background_write_ends()
    {
        var stable = _cluster.StableAt(0);
        var leased = _cluster.Replicas[0].Replica.Lease(stable);
        var scanned = RowOverlay.BottomOf(leased.Rows);

        stable.Rows.ReplaceBy(MemoryRows.Empty); // stands for the newer snapshot

        Assert.Same(scanned, RowOverlay.BottomOf(leased.Rows));
        Assert.True(IsWhole(leased));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_state_is_kept_for_a_peer_until_the_peer_has_passed_it_or_stopped_asking(bool getsBeyond)
    {
        var (replicas, state) = (_cluster.Replicas, _cluster.StableAt(0));
        replicas.Cut.Add(3);
        replicas.Give(0, Input.Of(new FetchChunks(state.Sequence, [], new(3))));
        Assert.Empty(replicas[0].Sent<Chunks>(3));

        RequireKept(state, release: () =>
        {
            Assert.True(IsServed());
            if (getsBeyond)
                replicas.Give(
                    0,
                    Input.Of(new Checkpoint(_cluster.StableAt(0).Sequence, _cluster.StableAt(0).Digest, new(3)))
                );
            else
                replicas.PassUnrecorded(seconds: 301, step: TimeSpan.FromMilliseconds(500));
        });

        Assert.False(IsServed());

        bool IsServed()
        {
            replicas.Give(0, Input.Of(new FetchChunks(state.Sequence, [ChunkId.Index], new(3))));
            return !replicas[0].Sent<Chunks>(3).Single().Items.IsEmpty;
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public void A_replica_that_missed_1_percent_of_the_rows_fetches_under_5_percent_and_reads_only_those_rows()
    {
        const int Many = 10_000;
        var cluster = new StoreCluster(cacheBytes: 1 << 20, rangeBytes: 64 << 10).Fill(Many, valueBytes: 100);
        var (replicas, random) = (cluster.Replicas, new Random(1));
        replicas.Cut.Add(3);
        for (var i = 0; i < 20; i++)
            cluster.Submit([
                .. Enumerable.Range(0, Many / 100 / 20).Select(_ => StoreCluster.Put(random.Next(Many), 100)),
            ]);
        replicas.Cut.Clear();
        var before = LtHash.HashedByThisThread.Elements;

        cluster.Submit(StoreCluster.Put(0));
        Assert.True(
            replicas.Pass(TimeSpan.FromSeconds(5), () => replicas.Events(3, ProtocolEventKind.TransferCompleted).Any())
        );

        var sent = replicas
            .Log.Where(static entry => entry.Effect.Kind == EffectKind.Send)
            .Select(static entry => entry.Effect.Message)
            .OfType<Chunks>()
            .Sum(static chunks => chunks.BodyBytes);
        Assert.InRange(sent, cluster.StableAt(0).Header.Bytes / 100, cluster.StableAt(0).Header.Bytes / 20);
        Assert.InRange(LtHash.HashedByThisThread.Elements - before, 200, Many / 2); // includes scrubbed rows
        replicas.Pass(TimeSpan.FromSeconds(2));
        cluster.AssertAllEqual();
    }

    /// <summary>
    /// The writes change every range while it is fetched. The primary answers every question with lies, and the receiver is
    /// killed halfway.
    /// </summary>
    [Fact]
    public void An_empty_replica_catches_up_under_steady_writes_despite_a_lying_donor_and_a_crash()
    {
        const int Many = 2000;
        var cluster = new StoreCluster(cacheBytes: 1 << 20, logWindow: 16, rangeBytes: 16 << 10);
        var (replicas, isKilled) = (cluster.Replicas, false);
        replicas.Cut.Add(3);
        cluster.Fill(Many, valueBytes: 100);
        replicas.Cut.Clear();
        replicas.Holds = static (_, _, input) => TimeSpan.FromMilliseconds(input.Kind == InputKind.Chunks ? 20 : 0);
        replicas.Loses = (_, to, input) =>
        {
            if (to != 0 || input.Kind != InputKind.FetchChunks)
                return false;
            if (input.FetchChunks is { Ids: [var first, ..] } fetch)
                replicas.Send(0, 3, new Chunks(fetch.Sequence, [new(first, new byte[64 << 10])], new(0)));
            return true;
        };

        for (var writes = 0; replicas[3].Replica.LastExecuted != replicas[0].Replica.LastExecuted; writes++)
        {
            Assert.True(writes < 1000, replicas.ToString());
            cluster.Overwrite(times: 1, Many);
            if (
                isKilled
                || replicas[3].Replica.TransferProgress is not var (done, total)
                || total < 100 * Many
                || done < total / 2
            )
                continue;
            isKilled = true;
            replicas.Restart(3);
        }

        cluster.AssertAllEqual();
        Assert.True(isKilled);
        var fetched = cluster
            .Disks[3]
            .Written.Where(static batch => batch.Space == StoreCluster.Table)
            .Sum(static batch => batch.Rows.Length);
        Assert.InRange(fetched, Many, Many * 5 / 4);
        Assert.Contains(replicas.Log, static entry => entry is { Of: 3, Effect.Kind: EffectKind.Accuse });
    }

    /// <summary>A chunk has many times the 8 KiB that fit into one answer.</summary>
    [Fact]
    public void The_progress_of_a_transfer_moves_while_a_large_chunk_arrives()
    {
        var cluster = new StoreCluster(cacheBytes: 1 << 20, logWindow: 16, rangeBytes: 1 << 20);
        var replicas = cluster.Replicas;
        replicas.Cut.Add(3);
        cluster.Fill(2000, valueBytes: 100);
        replicas.Cut.Clear();
        HashSet<long> remaining = [];
        replicas.Loses = (_, _, _) =>
        {
            if (replicas[3].Replica.TransferProgress is (> 0 and var done, var total))
                remaining.Add(total - done);
            return false;
        };

        for (var writes = 0; replicas[3].Replica.LastExecuted != replicas[0].Replica.LastExecuted; writes++)
        {
            Assert.True(writes < 1000, replicas.ToString());
            cluster.Overwrite(times: 1, keys: 1);
        }

        Assert.True(remaining.Count > 20, string.Join(' ', remaining));
    }

    private static bool IsWhole(StateSnapshot state) => Record.Exception(state.Verify) is null;

    private void RequireKept(StateSnapshot state, Action release)
    {
        _cluster.Overwrite(times: 40, Keys);
        Assert.True(IsWhole(state));

        release();
        _cluster.Overwrite(times: 40, Keys);
        Assert.False(IsWhole(state));
    }
}

namespace OrleansPbft.Core.Tests;

/// <summary>Garbage stays in proportion to the state, and no page that is needed is ever deleted.</summary>
public sealed class PageCollectorTests
{
    private const int Keys = 60;

    private readonly StoreCluster _cluster = new StoreCluster(cacheBytes: 1 << 20).Fill(Keys);

    /// <summary>The last four stable states are kept for peers.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public void Endless_overwrites_take_bounded_room_and_leave_the_kept_states_whole()
    {
        List<StateSnapshot> stable = [_cluster.StableAt(0)];
        var live = stable[0].Pages().Length;

        for (var round = 0; round < 100; round++)
        {
            _cluster.Overwrite(times: 4, Keys);
            stable.Add(_cluster.StableAt(0));

            Assert.All(stable.TakeLast(4), static state => Assert.True(IsWhole(state)));
            Assert.InRange(_cluster.Disks[0].Ids.Count, 1, 5 * live); // with the kept states and their garbage
        }

        Assert.True(_cluster.Replicas[0].State.Pages.Writes > 20 * live);
    }

    /// <summary>A start begins with the saved state, however old it is.</summary>
    [Fact]
    public void The_saved_state_stays_until_a_later_one_is_saved()
    {
        _cluster.Saves = false;
        RequireKept(_cluster.StableAt(0), release: () => _cluster.Saves = true);
    }

    [Fact]
    public void A_state_stays_while_the_host_has_leased_it()
    {
        var (replica, state) = (_cluster.Replicas[0].Replica, _cluster.StableAt(0));
        replica.Lease(state);
        RequireKept(state, release: () => replica.Release(state));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_state_stays_for_a_peer_until_that_has_got_beyond_it_or_has_stopped_asking(bool getsBeyond)
    {
        var (replicas, state) = (_cluster.Replicas, _cluster.StableAt(0));
        replicas.Cut.Add(3);
        Assert.True(IsServed());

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
            replicas.Give(0, Input.Of(new FetchChunks(state.Sequence, [PageId.Header], new(3))));
            return !replicas[0].Sent<Chunks>(3).Single().Items.IsEmpty;
        }
    }

    /// <summary>Otherwise one bad sector could cost a large part of the state.</summary>
    [Fact]
    public void The_pages_below_one_that_cannot_be_read_are_not_swept()
    {
        var inner = StoreCluster.PathTo(_cluster.StableAt(0), key: Keys - 1)[^2];
        _cluster.Replicas.Drop(MessageKind.Chunks);
        _cluster.Disks[0].Rot(inner.Id);

        _cluster.Overwrite(times: 60, keys: 1);

        Assert.True(_cluster.Replicas[0].Replica.IsStateDamaged);
        Assert.All(inner.References, child => Assert.NotNull(_cluster.Disks[0].Read(child.Id)));
    }

    /// <summary>The donors collect garbage all the time, and the primary answers every question with lies.</summary>
    [Fact]
    public void A_transfer_ends_under_steady_writes_although_the_donors_drop_its_first_target()
    {
        const int Many = 2000;
        var cluster = new StoreCluster(cacheBytes: 1 << 20, logWindow: 16);
        var replicas = cluster.Replicas;
        replicas.Cut.Add(3);
        cluster.Fill(Many);
        replicas.Cut.Clear();
        replicas.Holds = static (_, _, input) => TimeSpan.FromMilliseconds(input.Kind == InputKind.Chunks ? 20 : 0);
        replicas.Loses = (_, to, input) =>
        {
            if (to != 0 || input.Kind != InputKind.FetchChunks)
                return false;

            var fetch = input.FetchChunks;
            replicas.Send(0, 3, new Chunks(fetch.Sequence, [new(fetch.Ids[0], Make.Bytes("lie"))], new(0)));
            return true;
        };

        for (var writes = 0; replicas[3].Replica.LastExecuted != replicas[0].Replica.LastExecuted; writes++)
        {
            Assert.True(writes < 1000, replicas.ToString());
            cluster.Overwrite(times: 1, Many);
        }

        cluster.AssertAllEqual();
        var fetched = replicas.Events(3, ProtocolEventKind.TransferCompleted).ToArray();
        Assert.Null(((IReplicaState)replicas[1].Replica).FindSnapshot(fetched[0].Sequence));
        Assert.InRange(
            fetched.Sum(static one => one.FetchedBytes),
            1,
            2 * cluster.StableAt(1).Pages().Sum(static page => page.Bytes.Length)
        );
        Assert.Contains(replicas.Log, static one => one is { Of: 3, Effect.Kind: EffectKind.Accuse });
    }

    private static bool IsWhole(StateSnapshot state) => Record.Exception(() => state.Pages()) is null;

    private void RequireKept(StateSnapshot state, Action release)
    {
        _cluster.Overwrite(times: 80, Keys);
        Assert.True(IsWhole(state));

        release();
        _cluster.Overwrite(times: 80, Keys);
        Assert.False(IsWhole(state));
    }
}

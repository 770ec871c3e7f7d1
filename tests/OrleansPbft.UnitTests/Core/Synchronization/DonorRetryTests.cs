namespace OrleansPbft.Core.Tests;

/// <summary>
/// A replica that fetches a state must return to donors that once had nothing to send, because the only remaining donor
/// may be Byzantine or down. There are four replicas.
/// </summary>
public sealed class DonorRetryTests
{
    private const int K = 128;

    /// <summary>
    /// Nobody lies, and nothing is ordered. Replica 0 is down. The network repeats one answer of 1 and of 2, and loses
    /// the next ones. From then on it is good.
    /// </summary>
    [Fact]
    public void A_replica_gets_the_state_although_one_donor_is_down()
    {
        var donors = TransferTests.Donors(operations: 16);
        var behind = TransferTests.Behind(donors);
        var open = new Dictionary<int, FetchChunks>();
        var given = new Dictionary<int, Chunks>();
        var here = new HashSet<ChunkId>();
        Note();

        // Replicas 1 and 2 answer in turn, until each of them has answered, and is asked for something else.
        for (var i = 0; i < 50 && !(IsAskedForMore(1) && IsAskedForMore(2)); i++)
        {
            var from = open.ContainsKey(1 + (i % 2)) ? 1 + (i % 2) : 2 - (i % 2);
            if (!open.Remove(from, out var fetch))
                break;
            behind.Step(given[from] = TransferTests.Answer(donors[from], fetch));
            here.UnionWith(given[from].Items.Select(static item => item.Id));
            Note();
        }

        Assert.True(IsAskedForMore(1) && IsAskedForMore(2), "the schedule is wrong");
        foreach (var from in new[] { 1, 2 })
            behind.Step(given[from]); // repeated by the network

        open.Clear(); // the answers to what they were asked for are lost

        var start = behind.Now;
        while (behind.Replica.LastExecuted.Value < TransferTests.Far && behind.Now.Since(start) < TimeSpan.FromHours(1))
        {
            behind.Tick(TimeSpan.FromMilliseconds(250));
            Note();
            while (open.Count > 0)
            {
                var (to, fetch) = open.First();
                open.Remove(to);
                if (to == 0)
                    continue; // replica 0 is down
                behind.Step(TransferTests.Answer(donors[to], fetch));
                Note();
            }

            foreach (var up in new[] { 1, 2 })
                behind.Step(new Checkpoint(new(TransferTests.Far), donors[up].State.ComputeDigest(), new(up)));
        }
        Assert.Equal(new(TransferTests.Far), behind.Replica.LastExecuted);

        bool IsAskedForMore(int donor) =>
            open.TryGetValue(donor, out var fetch)
            && given.TryGetValue(donor, out var last)
            && !last.Items.Any(item => fetch.Ids.Contains(item.Id))
            && !fetch.Ids.All(here.Contains);

        void Note()
        {
            foreach (var (to, fetch) in TransferTests.Fetches(behind))
                open[to] = fetch;
        }
    }

    /// <summary>
    /// The Byzantine replica 0 sends replica 3 one chunk every 800 ms, and is otherwise correct. The correct donors
    /// drop the target state while the network is bad. The network recovers once both have reported that.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public void A_replica_abandons_a_target_that_only_a_Byzantine_replica_still_has()
    {
        var cluster = DonorOrderTests.WithReplica3Away();
        var next = 5 * K;
        var kept = new Dictionary<SequenceNumber, StateSnapshot> { [new(5 * K)] = cluster[0].State.TakeSnapshot() };
        var late = new Queue<(Instant At, Chunks Chunks)>();
        var (isBad, isCut) = (true, false);
        var dropped = new HashSet<int>();
        cluster.Loses = (from, to, input) =>
        {
            if (to == 0 && input.Kind == InputKind.FetchChunks)
            {
                var fetch = input.FetchChunks;
                if (!kept.TryGetValue(fetch.Sequence, out var state))
                    return true;
                foreach (var id in fetch.Ids)
                {
                    if (state.Read(id) is not { } bytes)
                        continue;
                    late.Enqueue(
                        (
                            cluster.Now.Plus(TimeSpan.FromMilliseconds(800)),
                            new(fetch.Sequence, [new(id, bytes)], new(0))
                        )
                    );
                    break;
                }

                return true;
            }

            if (!isBad || (from != 3 && to != 3) || from < 0)
                return false;
            if (isCut)
                return true;
            if (to == 3 && input.Kind == InputKind.Chunks && input.Chunks.Items.IsEmpty)
                dropped.Add(from);
            return to == 3 && input.Kind != InputKind.Chunks && cluster[3].Replica.Condition == ReplicaCondition.Behind;
        };

        // Replica 3 learns of the fifth checkpoint, and begins to fetch its state. Then it is cut off.
        cluster.Delay = static (from, to) => TimeSpan.FromMilliseconds(from >= 0 && (from == 3 || to == 3) ? 20 : 0);
        cluster.Cut.Clear();
        Assert.True(
            cluster.Pass(
                TimeSpan.FromSeconds(5),
                () => cluster[3].Replica.Condition == ReplicaCondition.Behind,
                TimeSpan.FromMilliseconds(10)
            )
        );
        isCut = true;
        for (; next < 12 * K; next++)
            Order();
        isCut = false; // only the donors' answers get through for now
        Assert.True(
            cluster.Pass(TimeSpan.FromMinutes(1), () => Serve() && dropped.Count == 2, TimeSpan.FromMilliseconds(10))
        );
        isBad = false;

        var healed = cluster.Now;
        while (
            cluster.Now.Since(healed) < TimeSpan.FromMinutes(10)
            && cluster[3].Replica.LastExecuted.Value < cluster[1].Replica.LastExecuted.Value - 10
        )
        {
            Order();
            next++;
            cluster.Pass(TimeSpan.FromMilliseconds(200), Serve0, TimeSpan.FromMilliseconds(50));
            cluster.ForgetAll();
        }

        var took = cluster.Now.Since(healed);
        Assert.True(took < TimeSpan.FromMinutes(1), $"not back for {took}: {cluster}");

        void Order()
        {
            cluster.Submit(Make.Request(next));
            if (cluster[0].Replica.LastExecuted.Value % K == 0)
                kept[cluster[0].Replica.LastExecuted] = cluster[0].State.TakeSnapshot();
        }

        bool Serve()
        {
            while (late.TryPeek(out var delayed) && delayed.At <= cluster.Now)
                cluster.Send(0, 3, late.Dequeue().Chunks);
            return true;
        }

        bool Serve0() => !Serve();
    }
}

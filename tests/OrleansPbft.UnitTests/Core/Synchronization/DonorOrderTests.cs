namespace OrleansPbft.Core.Tests;

/// <summary>
/// A Byzantine donor that sends state chunks slowly, or not at all, cannot prevent a state transfer. Unlike in
/// <see cref="SlowDonorTests"/>, it is asked early, or the correct donors have dropped the target state meanwhile.
/// There are four replicas, and no message of a correct replica is lost.
/// </summary>
public sealed class DonorOrderTests
{
    private const int K = 128;

    /// <summary>The others have 15 MB of state, and have dropped the log that would lead replica 3 there.</summary>
    internal static ClusterUnderTest WithReplica3Away()
    {
        var cluster = new ClusterUnderTest(configure: static o =>
            o with
            {
                CheckpointInterval = K,
                LogWindow = 2 * K,
                PrimaryTerm = TimeSpan.FromDays(1),
            }
        );
        cluster.Submit(Make.Ping());
        cluster.Cut.Add(3);
        var next = 1;
        for (; next < K; next++)
            cluster.Submit(
                Make.Request(
                    next,
                    operations: [.. Enumerable.Range(0, 3).Select(part => $"{next} {part}".PadRight(40_000))]
                )
            );
        for (; next < 5 * K; next++)
            cluster.Submit(Make.Request(next));
        cluster.AssertAllAt(5 * K, 0, 1, 2);
        return cluster;
    }

    /// <summary>
    /// The Byzantine primary, replica 0, keeps replicas <paramref name="firstBehind"/> to 3 from executing while the
    /// cluster advances by two checkpoint intervals.
    /// </summary>
    internal static ClusterUnderTest WithReplicasBehind(int firstBehind)
    {
        // Raise the batch size limit, so that a backup has memory for all these batches although it sees none of them
        // commit.
        var cluster = new ClusterUnderTest(configure: static o =>
            o with
            {
                CheckpointInterval = K,
                LogWindow = 2 * K,
                MaxBatchBytes = 4 << 20,
                MaxChangedWeight = 64 << 20, // no early checkpoint
            }
        );
        cluster.Submit(Make.Ping());
        cluster.Drop(MessageKind.PrePrepare, from: 0, to: 3);
        for (var behind = firstBehind; behind <= 3; behind++)
        {
            cluster.Drop(MessageKind.Commit, from: 0, to: behind);
            cluster.Drop(MessageKind.Checkpoint, from: 0, to: behind);
        }

        for (var next = 1; next < 2 * K; next++)
        {
            cluster.Submit(
                Make.Request(
                    next,
                    operations: [.. Enumerable.Range(0, 3).Select(part => $"{next} {part}".PadRight(40_000))]
                ),
                to: 0
            );
            cluster.Settle();
        }

        Assert.Equal(
            [2L * K, firstBehind > 2 ? 2L * K : 1L, 1L],
            cluster.Members[1..].Select(static member => member.Replica.LastExecuted.Value)
        );
        return cluster;
    }

    /// <summary>
    /// Replica 3 was away. The others go on under load, and the Byzantine replica votes like a correct replica.
    /// </summary>
    /// <param name="byzantine">The index of the Byzantine replica.</param>
    /// <param name="every">
    /// How many milliseconds the Byzantine replica takes to give one chunk; 0 if it gives none.
    /// </param>
    /// <param name="rate">Batches per second.</param>
    /// <param name="delay">How many milliseconds messages take to replica 3, except from the Byzantine replica.</param>
    [Theory]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    [InlineData(0, 0, 25, 0)]
    [InlineData(0, 800, 25, 0)]
    [InlineData(2, 0, 100, 300)]
    [InlineData(0, 0, 400, 50)]
    [InlineData(2, 0, 400, 50)]
    [InlineData(2, 800, 400, 50)]
    [InlineData(2, 40, 400, 50)]
    [InlineData(2, 40, 50, 50)]
    [InlineData(2, 800, 100, 200)]
    public void A_replica_that_was_away_catches_up_under_load(int byzantine, int every, int rate, int delay)
    {
        var cluster = WithReplica3Away();
        var next = 5 * K;

        // The Byzantine replica keeps every state, and answers from there. Correct replicas keep the last few.
        var kept = new Dictionary<SequenceNumber, StateSnapshot>
        {
            [new(5 * K)] = cluster[byzantine].State.TakeSnapshot(),
        };
        var late = new Queue<(Instant At, Chunks Chunks)>();
        cluster.Loses = (_, to, input) =>
        {
            if (to != byzantine || input.Kind != InputKind.FetchChunks)
                return false;
            var sequence = input.FetchChunks.Sequence;
            if (every == 0 || input.FetchChunks.Ids is not [var id, ..] || kept[sequence].Read(id) is not { } bytes)
                return true;
            late.Enqueue(
                (cluster.Now.Plus(TimeSpan.FromMilliseconds(every)), new(sequence, [new(id, bytes)], new(byzantine)))
            );
            return true;
        };
        cluster.Delay = (from, to) => TimeSpan.FromMilliseconds(to == 3 && from >= 0 && from != byzantine ? delay : 0);
        cluster.Cut.Clear();

        var healed = cluster.Now;
        var step = TimeSpan.FromSeconds(1.0 / Math.Max(100, rate));
        while (
            cluster.Now < healed.Plus(TimeSpan.FromMinutes(1))
            && cluster[3].Replica.LastExecuted.Value < cluster[1].Replica.LastExecuted.Value - rate
        )
        {
            var request = Make.Request(next++);
            for (var i = 0; i < 4; i++)
                cluster.Submit(request, i);
            for (var part = 0; part < Math.Max(1, 100 / rate); part++)
            {
                cluster.Pass(step, step: step);
                while (late.TryPeek(out var delayed) && delayed.At <= cluster.Now)
                    cluster.Send(byzantine, 3, late.Dequeue().Chunks);
            }

            if (cluster[byzantine].Replica.LastExecuted.Value % K == 0)
                kept[cluster[byzantine].Replica.LastExecuted] = cluster[byzantine].State.TakeSnapshot();
            cluster.ForgetAll();
        }

        Assert.True(cluster.Now.Since(healed) < TimeSpan.FromMinutes(1), $"not back: {cluster}");
    }

    /// <summary>
    /// If only replica 3 is behind, view 1 starts at a checkpoint, whose state replica 3 fetches. If replica 2 is
    /// behind too, no checkpoint is stable, and replica 3 fetches a whole window of re-proposed batches.
    /// </summary>
    /// <param name="firstBehind">The first replica that is behind.</param>
    /// <param name="every">How many milliseconds the Byzantine replica takes to give one chunk.</param>
    /// <param name="delay">How many milliseconds the messages of replica 1 take.</param>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(2, 700, 0)]
    [InlineData(2, 80, 100, Traits = ["Category", "Nightly", "Category", "Sweep"])]
    [InlineData(3, 700, 0, Traits = ["Category", "Nightly", "Category", "Sweep"])]
    [InlineData(3, 80, 100, Traits = ["Category", "Nightly", "Category", "Sweep"])]
    public void A_cluster_continues_even_if_its_last_primary_left_replicas_far_behind(
        int firstBehind,
        int every,
        int delay
    )
    {
        var cluster = WithReplicasBehind(firstBehind);
        const int next = 2 * K;

        // The primary equivocates, so replicas 2 and 3 suspect it at once. From then on it sends only a VIEW-CHANGE and
        // an occasional chunk.
        var late = new Queue<(Instant At, int To, Chunks Chunks)>();
        var given = new HashSet<Chunks>(ReferenceEqualityComparer.Instance);
        cluster.Loses = (from, to, input) =>
        {
            if (from != 0 || to == 0 || input.Kind == InputKind.ViewChange)
                return false;
            if (input.Kind != InputKind.Chunks || given.Contains(input.Chunks))
                return input.Kind != InputKind.Chunks;
            late.Enqueue(
                (
                    cluster.Now.Plus(TimeSpan.FromMilliseconds(every)),
                    to,
                    input.Chunks with
                    {
                        Items = [.. input.Chunks.Items.Take(1)],
                    }
                )
            );
            return true;
        };
        foreach (var to in new[] { 2, 3 })
        {
            foreach (var what in new[] { "this", "that" })
                cluster.Give(to, Input.Of(Make.PrePrepare(next + 1, Make.Request(next, operations: what))));
        }

        cluster.Delay = (from, to) => TimeSpan.FromMilliseconds(from == 1 && to >= 2 ? delay : 0);
        var request = Make.Request(next);
        var isAnswered = cluster.Pass(TimeSpan.FromMinutes(1), step: TimeSpan.FromMilliseconds(10), until: () =>
        {
            cluster.ForgetAll();
            if (cluster.Now.Microseconds / 10_000 % 100 == 0)
            {
                for (var i = 0; i < 4; i++)
                    cluster.Submit(request, i); // the client asks again
            }

            while (late.TryPeek(out var delayed) && delayed.At <= cluster.Now)
            {
                given.Add(late.Dequeue().Chunks);
                cluster.Send(0, delayed.To, delayed.Chunks);
            }

            return Enumerable.Range(1, 3).All(i => cluster[i].State.Answer(request, View.Initial, new(i)) is not null);
        });

        Assert.True(isAnswered, cluster.ToString());
    }
}

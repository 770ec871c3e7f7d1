using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>Jobs load the rows of proposed batches, within limits.</summary>
public sealed class PrefetcherTests
{
    private const int Keys = 100;

    private readonly HeldJobs _jobs = new();

    [Fact]
    public void A_batch_whose_rows_were_prefetched_reads_no_row()
    {
        var replica = StartWithMisses();
        var proposal = Proposal(2, Puts(2));

        replica.Step(proposal);
        InlineScheduler.Instance.Start(Assert.Single(_jobs.Waiting));
        Assert.Equal(2 * Keys, MissesOf(replica));

        replica.Execute(proposal);
        Assert.Equal(2 * Keys, MissesOf(replica));
    }

    [Fact]
    public void Jobs_do_not_pile_up_and_a_batch_waits_only_for_its_own()
    {
        var replica = StartWithMisses();

        for (var sequence = 2; sequence < 8; sequence++)
            replica.Commit(Proposal(sequence, Puts(sequence)));
        Assert.Equal((Prefetcher.MaxJobs, 1), (_jobs.Waiting.Count, replica.State.LastExecuted.Value));

        InlineScheduler.Instance.Start(_jobs.Waiting.Dequeue());
        replica.Tick(TimeSpan.Zero);
        Assert.Equal(2, replica.State.LastExecuted.Value);
    }

    [Fact]
    public void Jobs_cease_when_all_rows_are_in_memory()
    {
        var replica = StartWithMisses();

        for (var sequence = 2; sequence < 12; sequence++)
        {
            var proposal = Proposal(sequence, Puts(1));
            replica.Step(proposal);
            while (sequence < 8 && _jobs.Waiting.TryDequeue(out var job))
                InlineScheduler.Instance.Start(job);
            replica.Execute(proposal);
        }

        Assert.Empty(_jobs.Waiting);
    }

    [Fact]
    public void A_job_fills_only_a_part_of_the_cache()
    {
        var replica = StartWithMisses(cacheBytes: Keys * RowCache.RowOverheadBytes);

        replica.Step(Proposal(2, Puts(2)));
        var before = MissesOf(replica);
        InlineScheduler.Instance.Start(Assert.Single(_jobs.Waiting));

        Assert.InRange(MissesOf(replica) - before, 1, Prefetcher.KeysPerRead);
    }

    [Fact]
    public void Malformed_operations_are_skipped()
    {
        var replica = StartWithMisses();
        var whole = KeyValueOperation.Get(new('k', Keys));

        replica.Step(Proposal(2, Enumerable.Range(0, Keys).Select(length => whole[..length])));
        InlineScheduler.Instance.Start(Assert.Single(_jobs.Waiting));

        Assert.Equal(Keys, MissesOf(replica));
    }

    [Fact]
    public void A_replica_that_was_spared_a_draft_prefetches_only_the_rows_that_its_outcome_replaces()
    {
        var endorser = new ReplicaUnderTest(secondService: new KeyWriter());
        var replica = new ReplicaUnderTest(secondService: new KeyWriter(), scheduler: _jobs);
        for (var sequence = 1; sequence <= replica.Options.CheckpointInterval; sequence++)
            replica.Execute(Endorse(sequence, Puts(sequence)));
        RunJobs(); // computes the checkpoint, whose new rows are not cached
        replica.Execute(Endorse(5, Puts(1)));
        Assert.Equal(Keys, MissesOf(replica));
        var proposal = Endorse(6, [.. Puts(2), .. Puts(0)]);

        replica.Step(proposal);
        RunJobs();
        Assert.Equal(2 * Keys, MissesOf(replica));

        replica.Execute(proposal);
        Assert.Equal(2 * Keys, MissesOf(replica));
        Assert.Equal(endorser.State.ComputeDigest(), replica.State.ComputeDigest());

        PrePrepare Endorse(int sequence, IEnumerable<byte[]> operations)
        {
            var trial = Drafts.Try(endorser.State, Proposal(sequence, operations).Batch, default);
            var endorsed = Make.PrePrepare(sequence, Drafts.Decide(trial));
            endorser.Execute(endorsed);
            return endorsed;
        }

        void RunJobs()
        {
            while (_jobs.Waiting.TryDequeue(out var job))
                InlineScheduler.Instance.Start(job);
            replica.Step(Input.Tick);
        }
    }

    private static long MissesOf(ReplicaUnderTest replica) => replica.State.Caches[1].Counts.Misses;

    private static IEnumerable<byte[]> Puts(int group) =>
        Enumerable.Range(0, Keys).Select(key => KeyValueOperation.Put($"{group}/{key}/value", new byte[1]));

    private static PrePrepare Proposal(int sequence, IEnumerable<byte[]> operations) =>
        Make.PrePrepare(
            sequence,
            new Request(Make.Id(sequence), [.. operations.Select(StoreCluster.ForStore)], Make.Bytes($"{sequence}"))
        );

    /// <summary>Makes a replica whose first batch has found none of its rows in the cache.</summary>
    private ReplicaUnderTest StartWithMisses(long cacheBytes = 1 << 20)
    {
        var replica = new ReplicaUnderTest(
            configure: static options => options with { CheckpointInterval = 16, LogWindow = 32 },
            secondService: new KeyValueStore(),
            storage: (new MemoryStateStorage(), cacheBytes),
            scheduler: _jobs
        );
        replica.Execute(Proposal(1, Puts(1)));
        Assert.Empty(_jobs.Waiting);
        return replica;
    }

    /// <summary>Changes the row whose key is the whole operation, and predicts nothing.</summary>
    private sealed class KeyWriter() : FakeEndorsedService("KeyWriter/1"), IPrefetchedService
    {
        public IEnumerable<byte[]> PredictKeys(IEnumerable<(ClientId Client, ReadOnlyMemory<byte> Bytes)> operations) =>
            [];

        protected override byte[] Run(StateTable table, ReadOnlySpan<byte> operation, in OperationContext context)
        {
            table.Set(operation, BitConverter.GetBytes(context.Timestamp.Microseconds));
            return [];
        }

        protected override byte[] Query(StateTable table, ReadOnlySpan<byte> operation) => [];
    }
}

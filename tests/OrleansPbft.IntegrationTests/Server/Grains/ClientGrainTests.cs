using System.Buffers.Binary;
using OrleansPbft.Server.Tests.Support;

namespace OrleansPbft.Server.Tests;

/// <summary>The client inside the silo accepts a result of f + 1 replicas, and serves many callers at a time.</summary>
public sealed class ClientGrainTests
{
    private static readonly ReadOnlyMemory<byte> Operation = new byte[] { 1 };

    [Fact]
    public async Task A_bundle_is_executed_and_accepted_at_f_plus_1_equal_replies()
    {
        await using var silo = await TestSilo.StartAsync();
        var client = silo.Grains.ClientOfGrain("one");

        var outcome = await client.SubmitAsync(
            [Operation, Operation, Operation],
            TestContext.Current.CancellationToken
        );

        Assert.Equal(
            [1L, 2L, 3L],
            outcome.Results.Select(static result => BinaryPrimitives.ReadInt64LittleEndian(result.Data.Span))
        );
        Assert.All(outcome.Results, static result => Assert.Equal(ExecutionStatus.Done, result.Status));
        Assert.Equal(1, outcome.Sequence.Value);
        Assert.True(outcome.Replicas.Count >= 2);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Callers_of_one_session_interleave_and_each_gets_its_own_answer()
    {
        await using var silo = await TestSilo.StartAsync(configure: static options =>
            options.Protocol = options.Protocol with { SessionWindow = 8 }
        );
        var client = silo.Grains.ClientOfGrain("shared");

        var outcomes = await Task.WhenAll(
            Enumerable.Range(0, 100).Select(_ => client.SubmitAsync([Operation], TestContext.Current.CancellationToken))
        );

        Assert.Equal(
            Enumerable.Range(1, 100).Select(static count => (long)count),
            outcomes
                .Select(static outcome => BinaryPrimitives.ReadInt64LittleEndian(outcome.Results[0].Data.Span))
                .Order()
        );
        var statuses = await silo.Converge(silo.Cluster.Options.Cluster.All);
        Assert.All(statuses, static status => Assert.Equal(1, status.Sessions));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_caller_gets_a_timeout_when_there_is_no_quorum()
    {
        await using var silo = await TestSilo.StartAsync(configure: static options =>
            options.ClientTimeout = TimeSpan.FromSeconds(2)
        );
        var client = silo.Grains.ClientOfGrain("one");
        var late = 0;
        await SubmitUntilAnsweredAsync();

        silo.Peers.Silent = ReplicaSet.Empty.With(new(1)).With(new(2));
        var failure = await Assert.ThrowsAsync<PbftTimeoutException>(() =>
            client.SubmitAsync([Operation], TestContext.Current.CancellationToken)
        );
        silo.Peers.Silent = default;
        var after = await SubmitUntilAnsweredAsync();

        Assert.True(failure.MayHaveExecuted);
        // The operation was executed once after all.
        Assert.Equal(3L + late, BinaryPrimitives.ReadInt64LittleEndian(after.Results[0].Data.Span));

        // On a busy machine, a call can miss the short time-out even with a quorum.
        async Task<BundleAnswer> SubmitUntilAnsweredAsync()
        {
            for (var attempt = 1; ; attempt++)
            {
                try
                {
                    return await client.SubmitAsync([Operation], TestContext.Current.CancellationToken);
                }
                catch (PbftTimeoutException timeout) when (attempt < 10)
                {
                    late += timeout.MayHaveExecuted ? 1 : 0;
                }
            }
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_read_is_answered_by_a_quorum_without_being_ordered()
    {
        await using var silo = await TestSilo.StartAsync();
        var client = silo.Grains.ClientOfGrain("one");
        await client.SubmitAsync([Operation], TestContext.Current.CancellationToken);
        var before = 0L;
        var executed = 1L;

        var outcomes = await ReadUntilUnorderedAsync(async () =>
        {
            before = (await silo.StatusOfAll()).Max(static status => status.LastExecuted);
            var reads = await Task.WhenAll(
                Enumerable
                    .Range(0, 50)
                    .Select(_ => client.QueryAsync([Operation, Operation], TestContext.Current.CancellationToken))
            );

            // The service counts both operations of a read that was ordered.
            executed += 2 * reads.Count(static read => read.Path == AnswerPath.Ordered);
            return reads;
        });

        Assert.All(outcomes, static outcome => Assert.Equal(AnswerPath.Quorum, outcome.Path));
        Assert.All(outcomes, outcome =>
            Assert.Equal(
                [executed, executed],
                outcome.Results.Select(static result => BinaryPrimitives.ReadInt64LittleEndian(result.Data.Span))
            )
        );
        Assert.Equal(before, (await silo.StatusOfAll()).Max(static status => status.LastExecuted));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_read_sees_every_write_that_was_answered_before_it()
    {
        await using var silo = await TestSilo.StartAsync();
        var writer = silo.Grains.ClientOfGrain("writer");
        var reader = silo.Grains.ClientOfGrain("reader");
        var executed = 0;
        for (var i = 0; i < 200; i++)
        {
            var written = await writer.SubmitAsync([Operation], TestContext.Current.CancellationToken);
            var read = await reader.QueryAsync([Operation], TestContext.Current.CancellationToken);

            // If the answers come late, the read is ordered, and then the service counts it too.
            executed += read.Path == AnswerPath.Ordered ? 2 : 1;
            Assert.Equal(executed, BinaryPrimitives.ReadInt64LittleEndian(read.Results[0].Data.Span));
            Assert.True(read.Sequence >= written.Sequence);
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_read_needs_no_ordering_while_one_replica_is_silent()
    {
        await using var silo = await TestSilo.StartAsync();
        var client = silo.Grains.ClientOfGrain("one");
        await client.SubmitAsync([Operation], TestContext.Current.CancellationToken);
        silo.Peers.Silent = ReplicaSet.Empty.With(new(3));

        var outcomes = await ReadUntilUnorderedAsync(async () =>
            [await client.QueryAsync([Operation], TestContext.Current.CancellationToken)]
        );

        Assert.Equal(AnswerPath.Quorum, outcomes.Single().Path);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Operations_that_cannot_be_sent_are_refused_with_the_reason()
    {
        await using var silo = await TestSilo.StartAsync(configure: static options =>
            options.Protocol = options.Protocol with { MaxOperationsPerRequest = 2 }
        );
        var client = silo.Grains.ClientOfGrain("one");

        var none = await Assert.ThrowsAsync<ArgumentException>(() =>
            client.SubmitAsync([], TestContext.Current.CancellationToken)
        );
        await Assert.ThrowsAsync<ArgumentException>(() =>
            client.SubmitAsync([Operation, Operation, Operation], TestContext.Current.CancellationToken)
        );
        await Assert.ThrowsAsync<ArgumentException>(() =>
            client.SubmitAsync([new byte[1 << 20]], TestContext.Current.CancellationToken)
        );

        await Assert.ThrowsAsync<ArgumentException>(() => client.QueryAsync([], TestContext.Current.CancellationToken));
        Assert.Contains("1 to 2 operations", none.Message, StringComparison.Ordinal);
    }

    /// <summary>
    /// Repeats reads a few times while any of them is ordered, and returns the last outcomes. A client rightly orders a
    /// read that has waited for half a second, and a busy machine can pause this process for so long.
    /// </summary>
    private static async Task<BundleAnswer[]> ReadUntilUnorderedAsync(Func<Task<BundleAnswer[]>> read)
    {
        var outcomes = await read();
        for (var left = 4; left > 0 && outcomes.Any(static outcome => outcome.Path == AnswerPath.Ordered); left--)
            outcomes = await read();
        return outcomes;
    }
}

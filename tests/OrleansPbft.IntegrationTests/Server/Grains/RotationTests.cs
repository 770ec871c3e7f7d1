using System.Buffers.Binary;
using System.Collections.Concurrent;
using OrleansPbft.Core;
using OrleansPbft.Server.Tests.Support;

namespace OrleansPbft.Server.Tests;

/// <summary>Primaries take turns in a running silo.</summary>
public sealed class RotationTests
{
    private static readonly TimeSpan Long = TimeSpan.FromMinutes(1);
    private static readonly ReadOnlyMemory<byte> Operation = new byte[] { 1 };

    [Trait("Category", "Long")]
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_busy_cluster_rotates_without_a_failed_call_or_a_repeated_execution()
    {
        const int Rotations = 3;
        await using var silo = await TestSilo.StartAsync(configure: static options =>
        {
            options.ClientTimeout = Long;
            options.Protocol = WithTerm(options.Protocol, TimeSpan.FromSeconds(3)) with
            {
                CheckpointInterval = 8, // so the primary resigns as early as it may
            };
        });
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        timeout.CancelAfter(2 * Long);
        var counts = new ConcurrentBag<long>();

        await Task.WhenAll(Enumerable.Range(0, 16).Select(caller => CallAsync($"client {caller % 4}")));

        // The service counts its operations. One that was executed twice leaves a gap, or raises the last count.
        await CallAsync("last");
        Assert.Equal(Enumerable.Range(1, counts.Count).Select(static count => (long)count), counts.Order());
        Assert.Single(
            (await silo.Converge(silo.Cluster.Options.Cluster.All))
                .Select(static status => status.StateDigest)
                .Distinct()
        );

        async Task CallAsync(string client)
        {
            for (var view = 0L; view < Rotations; )
            {
                var outcome = await silo.Grains.ClientOfGrain(client).SubmitAsync([Operation], timeout.Token);
                counts.Add(BinaryPrimitives.ReadInt64LittleEndian(outcome.Results[0].Data.Span));
                view = outcome.View.Number;
            }
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_censored_request_is_executed_after_the_term_of_the_censoring_primary()
    {
        await using var silo = await TestSilo.StartAsync(configure: static options =>
        {
            options.FaultInjection.Enabled = true;
            options.Protocol = WithTerm(options.Protocol, TimeSpan.FromMilliseconds(400));
        });
        var (victim, other) = (silo.Connect(TimeSpan.FromMilliseconds(50)), silo.Connect());
        await silo.Grains.GetGrain<IReplicaGrain>(0).SetFault($"censor:{victim.Id}");

        var censored = victim.SubmitAsync([1]);
        while (!censored.IsCompleted)
            await other.SubmitAsync([2]); // so the primary makes progress all the time

        var reply = (await censored).Reply;
        Assert.Equal(ReplyStatus.Executed, reply.Status);
        Assert.True(reply.View.Number > 0);
    }

    /// <summary>Only the term can end a view here, however slow the machine is.</summary>
    private static ProtocolOptions WithTerm(ProtocolOptions options, TimeSpan term) =>
        options with
        {
            PrimaryTerm = term,
            RequestTimeout = Long,
            SilenceTimeout = Long,
            ViewChangeTimeout = Long,
            MaxViewChangeTimeout = Long,
        };
}

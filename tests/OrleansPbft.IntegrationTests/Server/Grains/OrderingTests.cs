using System.Collections.Concurrent;
using OrleansPbft.Core;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>The way of one request through the grains, also with silent replicas (PBFT 4.2).</summary>
public sealed class OrderingTests
{
    public static IEnumerable<TheoryDataRow<int, int[]>> SilentBackups()
    {
        var cases = new TheoryData<int, int[]>
        {
            { 4, [1] },
            { 4, [2] },
            { 4, [3] },
            { 5, [4] },
            { 6, [1] },
            { 10, [1, 5, 9] },
        };
        for (var a = 1; a < 7; a++)
        {
            for (var b = a + 1; b < 7; b++)
                cases.Add(7, [a, b]);
        }

        return cases.Select(static row => row.NightlyUnless(row.Data is (4, [1]) or (7, [2, 5])));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(4)]
    [InlineData(5, Traits = ["Category", "Nightly"])]
    [InlineData(6, Traits = ["Category", "Nightly"])]
    [InlineData(7)]
    [InlineData(10, Traits = ["Category", "Nightly"])]
    public async Task A_request_is_ordered_executed_and_accepted_at_f_plus_1_equal_replies(int replicas)
    {
        await using var silo = await TestSilo.StartAsync(replicas);
        var client = silo.Connect();

        var accepted = await client.SubmitAsync("one"u8.ToArray(), "two"u8.ToArray());

        Assert.Equal(ReplyStatus.Executed, accepted.Reply.Status);
        Assert.Equal(1, accepted.Reply.Sequence.Value);
        Assert.True(accepted.Agreed.Count >= silo.Cluster.Options.Cluster.WeakQuorum);
    }

    /// <summary>
    /// A proposal is never retransmitted to the primary's own replica, although backups may have prepared it. So the
    /// proposal must bypass the replica's inbox, which peers can fill.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_leader_gives_its_proposals_to_its_own_replica_directly()
    {
        await using var silo = await TestSilo.StartAsync(configure: TestSilo.BePatient);
        var sent = new ConcurrentBag<(ReplicaId From, ReplicaId To)>();
        silo.Peers.OnSent = (from, to, _) => sent.Add((from, to));
        await silo.Connect().SubmitAsync([1]);

        await silo.Converge(silo.Cluster.Options.Cluster.All);
        Assert.Contains((new(0), new(1)), sent);
        Assert.DoesNotContain(sent, static message => message.From == message.To);
    }

    [Theory]
    [Trait("Category", "Long")]
    [MemberData(nameof(SilentBackups))]
    public async Task All_requests_complete_while_f_backups_are_silent(int replicas, int[] silent)
    {
        await using var silo = await TestSilo.StartAsync(replicas);
        Assert.Equal(silo.Cluster.Options.Cluster.MaxFaulty, silent.Length);
        foreach (var id in silent)
            silo.Peers.Silent = silo.Peers.Silent.With(new(id));
        var client = silo.Connect();

        for (var i = 0; i < 10; i++)
        {
            var accepted = await client.SubmitAsync([(byte)i]);
            Assert.Equal(ReplyStatus.Executed, accepted.Reply.Status);
            foreach (var replica in accepted.Agreed)
                Assert.DoesNotContain(replica.Index, silent);
        }

        var statuses = await silo.Converge(silo.Cluster.Options.Cluster.All);
        Assert.Single(statuses.Select(static status => status.StateDigest).Distinct());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Many_clients_at_once_leave_equal_digests_on_all_replicas()
    {
        await using var silo = await TestSilo.StartAsync(configure: static options =>
            options.Protocol = options.Protocol with { CheckpointInterval = 4, LogWindow = 8 }
        );
        var clients = Enumerable.Range(0, 16).Select(_ => silo.Connect()).ToArray();

        var answers = new List<Task<AcceptedReply>>();
        for (byte i = 0; i < 32; i++)
        {
            answers.AddRange(clients.Select(client => client.SubmitAsync([i])));
            if (i % 4 == 3)
                await answers[^1]; // otherwise a few large batches might not reach a checkpoint
        }

        var accepted = await Task.WhenAll(answers);

        var statuses = await silo.Converge(silo.Cluster.Options.Cluster.All);
        Assert.All(accepted, static answer => Assert.Equal(ReplyStatus.Executed, answer.Reply.Status));
        Assert.Single(statuses.Select(static status => status.StateDigest).Distinct());
        Assert.All(statuses, static status => Assert.True(status.StableCheckpoint > 0));
        Assert.All(statuses, static status => Assert.Equal(0, status.Accusations));
    }
}

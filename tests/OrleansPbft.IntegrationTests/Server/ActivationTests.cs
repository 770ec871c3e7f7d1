using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Core.Internal;
using Orleans.Metadata;
using OrleansPbft.Admin;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>Activations come and go, and for a moment there are two. There is always only one node.</summary>
public sealed class ActivationTests
{
    /// <summary>In a cluster of one, no peer calls the replica's grain.</summary>
    [Theory]
    [InlineData(nameof(NodeRole.Replica))]
    [InlineData(nameof(NodeRole.Leader))]
    public async Task A_node_stands_still_while_a_grain_has_no_activation_and_activates_it_by_itself(string role)
    {
        var activations = new RefusedActivations();
        await using var silo = await TestSilo.StartAsync(replicas: 1, services: activations.AddTo);
        var replica = silo.Nodes.Replica(0);
        var expiry = new HostClock(TimeProvider.System).WallNow.Plus(TimeSpan.FromMinutes(9));
        var request = new ClientSigner(
            silo.Cluster.Membership.Id,
            TestMembers.Key("a/client"),
            silo.Cluster.Verifier.Limits
        ).SignRequest(SessionId.Create(expiry, random: 1), 1, [new byte[1]]);

        activations.Refused = $"{role}Grain";
        await DeactivateAsync(silo, Enum.Parse<NodeRole>(role), 0);
        await TestSilo.Eventually(() => Task.FromResult(activations.Refusals > 0));
        replica.Deliver(new(request.Envelope, Envelope.FromClients));
        var refusals = activations.Refusals;
        await TestSilo.Eventually(() => Task.FromResult(activations.Refusals > refusals));

        Assert.False(silo.Nodes.AreActive);
        Assert.Equal((1, 0), (replica.Loop.Inbox.Count, replica.Gauges.LastExecuted));
        activations.Refused = null;
        await TestSilo.Eventually(() => Task.FromResult(replica.Gauges.LastExecuted == 1));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_leader_that_is_reactivated_or_activated_twice_never_proposes_two_batches_at_one_sequence()
    {
        await using var silo = await TestSilo.StartAsync();
        var proposed = new ConcurrentDictionary<(long View, long Sequence), ConcurrentDictionary<Digest, bool>>();
        silo.Peers.OnSent = (_, _, envelope) =>
        {
            if (
                silo.Cluster.Verifier.TryVerify(envelope.Bytes, out var input) != RejectReason.None
                || input.Kind != InputKind.PrePrepare
            )
                return;
            proposed
                .GetOrAdd((input.PrePrepare.View.Number, input.PrePrepare.Sequence.Value), static _ => new())
                .TryAdd(input.PrePrepare.Digest, true);
        };
        var client = silo.Connect();

        for (byte i = 0; i < 20; i++)
        {
            var answers = new[] { client.SubmitAsync([i]), client.SubmitAsync([i]) };
            using var second = i % 2 == 0 ? null : silo.Nodes.Find(0)!.Attach(NodeRole.Leader);
            await DeactivateAsync(silo, NodeRole.Leader, 0);
            await Task.WhenAll(answers);
        }

        var statuses = await silo.Converge(silo.Cluster.Options.Cluster.All);
        Assert.True(proposed.Count >= 20);
        Assert.All(proposed, static at => Assert.Single(at.Value));
        Assert.Equal(Enumerable.Range(1, proposed.Count), proposed.Keys.Select(static at => (int)at.Sequence).Order());
        Assert.Single(statuses.Select(static status => status.StateDigest).Distinct());
        Assert.All(statuses, static status => Assert.Equal(0, status.Accusations));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_replica_that_is_reactivated_or_activated_twice_never_votes_for_two_digests()
    {
        await using var silo = await TestSilo.StartAsync();
        var votes = new ConcurrentDictionary<(VotePhase Phase, long Sequence), ConcurrentDictionary<Digest, bool>>();
        silo.Peers.OnSent = (from, to, envelope) =>
        {
            if (to.Index == 2)
                silo.Nodes.Replica(2).Deliver(envelope.ToIncoming()); // as through a second activation
            if (from.Index != 2 || envelope.Bytes.Span is [_, (byte)MessageKind.SessionKey, ..])
                return;
            List<Input> inputs = [];
            silo.Cluster.VerifierOf(to).TryVerify(envelope.Bytes, inputs); // only the receiver can check the MAC
            foreach (var vote in inputs.Where(static one => one.Kind == InputKind.Vote).Select(static one => one.Vote))
                votes.GetOrAdd((vote.Phase, vote.Sequence.Value), static _ => new()).TryAdd(vote.Digest, true);
        };
        silo.Peers.Silent = ReplicaSet.Empty.With(new(3)); // now replica 2 is needed for a quorum
        var client = silo.Connect();

        for (byte i = 0; i < 20; i++)
        {
            var answer = client.SubmitAsync([i]);
            using var second = i % 2 == 0 ? null : silo.Nodes.Find(2)!.Attach(NodeRole.Replica);
            await DeactivateAsync(silo, NodeRole.Replica, 2);
            await answer;
        }

        var statuses = await silo.Converge(silo.Cluster.Options.Cluster.All);
        Assert.True(votes.Count >= 40);
        Assert.All(votes, static at => Assert.Single(at.Value));
        Assert.Single(statuses.Select(static status => status.StateDigest).Distinct());
    }

    [Fact]
    public async Task A_replica_whose_step_throws_halts_with_the_reason_while_the_others_go_on()
    {
        var replicas = 0;
        await using var silo = await TestSilo.StartAsync(
            // Only the last replica breaks.
            services: services =>
                services.AddSingleton(
                    new ServiceRegistration("Fragile", _ => new FragileService(breaks: ++replicas == 4))
                ),
            configure: static options => options.Service = "Fragile"
        );
        var client = silo.Connect();

        var accepted = await client.SubmitAsync([FragileService.Breaking]);
        var after = await client.SubmitAsync([2]);
        await TestSilo.Eventually(async () => (await silo.StatusOf(3)).State == ReplicaStatusDocument.Halted);
        var statuses = await silo.StatusOfAll();

        Assert.Equal(ReplyStatus.Executed, accepted.Reply.Status);
        Assert.Equal(ReplyStatus.Executed, after.Reply.Status);
        var halted = Assert.Single(statuses, static status => status.State == ReplicaStatusDocument.Halted);
        Assert.Contains(nameof(InsufficientExecutionStackException), halted.HaltedBecause, StringComparison.Ordinal);
        Assert.Equal("", halted.StateDigest);
    }

    private static async Task DeactivateAsync(TestSilo silo, NodeRole role, int replica)
    {
        IGrain grain =
            role == NodeRole.Leader
                ? silo.Grains.GetGrain<ILeaderGrain>(replica)
                : silo.Grains.GetGrain<IReplicaGrain>(replica);
        await grain.AsReference<IGrainManagementExtension>().DeactivateOnIdle();
    }

    /// <summary>Makes the activations of one grain class fail.</summary>
    private sealed class RefusedActivations : IConfigureGrainTypeComponents
    {
        private int _refusals;

        /// <summary>The name of that class; null for none.</summary>
        public string? Refused { get; set; }

        public int Refusals => Volatile.Read(ref _refusals);

        public void AddTo(IServiceCollection services) => services.AddSingleton<IConfigureGrainTypeComponents>(this);

        public void Configure(GrainType grainType, GrainProperties properties, GrainTypeSharedContext shared) =>
            shared.SetComponent<IGrainActivator>(new Activator(this, shared.GetComponent<IGrainActivator>()!));

        private sealed class Activator(RefusedActivations owner, IGrainActivator inner) : IGrainActivator
        {
            public object CreateInstance(IGrainContext context)
            {
                var grain = inner.CreateInstance(context);
                if (grain.GetType().Name != owner.Refused)
                    return grain;
                Interlocked.Increment(ref owner._refusals);
                throw new InvalidOperationException("The test refuses this activation.");
            }

            public ValueTask DisposeInstance(IGrainContext context, object instance) =>
                inner.DisposeInstance(context, instance);
        }
    }
}

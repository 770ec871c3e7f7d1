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

/// <summary>
/// Orleans may deactivate a grain, or briefly run two activations of it. Each replica must still have only one node.
/// </summary>
public sealed class ActivationTests
{
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(nameof(ReplicaGrain))]
    [InlineData(nameof(LeaderGrain))]
    public async Task A_request_waits_while_a_grain_cannot_be_activated_and_is_then_served_without_being_sent_again(
        string grain
    )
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
        IGrain reference =
            grain == nameof(LeaderGrain)
                ? silo.Grains.GetGrain<ILeaderGrain>(0)
                : silo.Grains.GetGrain<IReplicaGrain>(0);
        var leaseReturned = grain == nameof(ReplicaGrain) ? silo.Nodes.Find(0)!.Returned : Task.CompletedTask;

        activations.Refused = grain;
        await reference
            .AsReference<IGrainManagementExtension>()
            .DeactivateOnIdle(TestContext.Current.CancellationToken);
        await leaseReturned.InTime();
        replica.Deliver(new(request.Envelope, Envelope.FromClients));
        var refusals = activations.Refusals;
        await TestSilo.Eventually(() => Task.FromResult(activations.Refusals > refusals + 1));
        Assert.Equal(0, replica.Gauges.LastExecuted);

        activations.Refused = null;
        await TestSilo.Eventually(() => Task.FromResult(replica.Gauges.LastExecuted == 1));
    }

    [Fact]
    public async Task A_second_holder_of_a_node_lease_begins_only_after_the_first_has_ended()
    {
        await using var silo = await TestSilo.StartAsync(replicas: 1);
        var node = silo.Nodes.Find(0)!;
        TaskCompletionSource began = new(TaskCreationOptions.RunContinuationsAsynchronously),
            thawed = new();
        var frozen = node.Lease(
            (_, _) =>
            {
                began.SetResult();
                return thawed.Task;
            }
        );
        await began.Task.InTime();

        await silo.Grains.GetGrain<IReplicaGrain>(0).Start();
        var answer = silo.Connect(retransmitAfter: TimeSpan.FromMilliseconds(10)).SubmitAsync([1]);
        await TestSilo.Eventually(() => Task.FromResult(answer.IsCompleted || node.Replica!.Loop.Inbox.Count >= 5));
        var executedMeanwhile = (await silo.StatusOf(0)).LastExecuted;
        thawed.SetResult();

        Assert.Equal((true, 0), (frozen.IsRevoked, executedMeanwhile));
        Assert.Equal(ReplyStatus.Executed, (await answer).Reply.Status);
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(nameof(ReplicaGrain))]
    [InlineData(nameof(LeaderGrain))]
    [InlineData(nameof(ClientGrain))]
    public async Task Deactivations_and_duplicate_activations_under_load_repeat_no_vote_proposal_or_execution(
        string grain
    )
    {
        const int Callers = 8,
            CallsOfEach = 20;
        var calls = new GrainCalls();
        await using var silo = await TestSilo.StartAsync(
            configure: static options => options.ClientTimeout = SafetyNet.Limit,
            services: calls.AddTo
        );
        var said = RecordVotesAndProposals(silo);
        silo.Peers.Silent = ReplicaSet.Empty.With(new(3)); // now each of the others is needed for a quorum
        await using var activationFaults = new ActivationFaults();
        calls.Handle = (name, call) =>
            name.StartsWith(grain, StringComparison.Ordinal) ? activationFaults.HandleAsync(call) : call.Invoke();
        var client = silo.Grains.ClientOfGrain("load");

        var counts = new ConcurrentBag<long>();
        await Task.WhenAll(
            Enumerable
                .Range(0, Callers)
                .Select(async _ =>
                {
                    for (var i = 0; i < CallsOfEach; i++)
                        counts.Add(
                            BitConverter.ToInt64((await client.SubmitAsync([new byte[1]])).Results[0].Data.Span)
                        );
                })
        );

        calls.Handle = static (_, call) => call.Invoke();
        var statuses = await silo.Converge(ReplicaSet.FirstN(3));
        Assert.True(activationFaults is { Deactivations: >= 3, Twins: >= 3 });
        Assert.Equal(Enumerable.Range(1, Callers * CallsOfEach), counts.Select(static count => (int)count).Order());
        Assert.All([MessageKind.PrePrepare, MessageKind.Prepare, MessageKind.Commit], kind =>
            Assert.True(said.Count(statement => statement.Kind == kind) >= CallsOfEach)
        );
        Assert.All(
            said.Distinct().GroupBy(static statement => statement with { Digest = default }),
            static forOneSlot => Assert.Single(forOneSlot)
        );
        int[] proposed =
        [
            .. said.Where(static statement => statement.Kind == MessageKind.PrePrepare)
                .Select(static statement => (int)statement.Sequence.Value)
                .Distinct()
                .Order(),
        ];
        Assert.Equal(Enumerable.Range(1, proposed.Length), proposed);
        Assert.Single(statuses.Select(static status => status.StateDigest).Distinct());
        Assert.All(statuses, static status => Assert.Equal(0, status.Accusations));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_request_is_served_although_one_call_of_the_leader_hangs_and_all_others_are_slow()
    {
        var calls = new GrainCalls();
        await using var silo = await TestSilo.StartAsync(
            replicas: 1,
            configure: static options => options.ClientTimeout = SafetyNet.Limit,
            services: calls.AddTo
        );
        var (released, orders) = (new TaskCompletionSource(), 0);
        var overTimeout = TimeSpan.FromSeconds(1.1);
        var cancelled = TestContext.Current.CancellationToken;
        calls.Handle = async (name, call) =>
        {
            if (name == "LeaderGrain.Order")
                await (Interlocked.Increment(ref orders) == 1 ? released.Task : Task.Delay(overTimeout, cancelled));
            await call.Invoke();
        };

        try
        {
            var outcome = await silo.Grains.ClientOfGrain("test").SubmitAsync([new byte[1]], cancelled);

            Assert.Equal(1, BitConverter.ToInt64(outcome.Results[0].Data.Span));
        }
        finally
        {
            released.SetResult();
        }
    }

    [Fact]
    public async Task A_replica_whose_step_throws_halts_with_the_reason_while_the_others_continue()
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

    /// <summary>Records what the replicas send to each other from now on.</summary>
    private static ConcurrentBag<Statement> RecordVotesAndProposals(TestSilo silo)
    {
        ConcurrentBag<Statement> said = [];
        var cluster = silo.Cluster;
        silo.Peers.OnSent = (_, to, envelope) =>
        {
            List<Input> inputs = [];
            if (envelope.Bytes.Span is not [_, (byte)MessageKind.SessionKey, ..])
                cluster.VerifierOf(to).TryVerify(envelope.Bytes, inputs); // only the receiver can check the MAC
            foreach (var input in inputs)
            {
                if (input is { Kind: InputKind.Vote, Vote: var vote })
                    said.Add(new(vote.Sender, (MessageKind)vote.Phase, vote.View, vote.Sequence, vote.Digest));
                else if (input is { Kind: InputKind.PrePrepare, PrePrepare: var proposal })
                    said.Add(
                        new(proposal.Sender, MessageKind.PrePrepare, proposal.View, proposal.Sequence, proposal.Digest)
                    );
            }
        };
        return said;
    }

    private sealed record Statement(
        ReplicaId Sender,
        MessageKind Kind,
        View View,
        SequenceNumber Sequence,
        Digest Digest
    );

    /// <summary>Deactivates a grain after some calls, and gives other calls to a second instance that Orleans does not know.</summary>
    private sealed class ActivationFaults : IAsyncDisposable
    {
        private readonly ConcurrentBag<Grain> _twins = [];
        private int _calls;
        private int _deactivations;

        public int Deactivations => _deactivations;

        public int Twins => _twins.Count;

        public async Task HandleAsync(IIncomingGrainCallContext call)
        {
            var number = Interlocked.Increment(ref _calls);
            if (number % 13 == 0)
            {
                var twin = (Grain)
                    ActivatorUtilities.CreateInstance(call.TargetContext.ActivationServices, call.Grain.GetType());
                _twins.Add(twin);
                await twin.OnActivateAsync(CancellationToken.None);
                object?[] arguments =
                [
                    .. Enumerable.Range(0, call.Request.GetArgumentCount()).Select(call.Request.GetArgument),
                ];
                var result = (Task)call.InterfaceMethod.Invoke(twin, arguments)!;
                await result;
                call.Result = call.InterfaceMethod.ReturnType.GetProperty("Result")?.GetValue(result);
                return;
            }

            if (number % 17 == 0)
            {
                Interlocked.Increment(ref _deactivations);
                ((IGrainBase)call.Grain).DeactivateOnIdle();
            }

            await call.Invoke();
        }

        public async ValueTask DisposeAsync()
        {
            foreach (var twin in _twins.OfType<IAsyncDisposable>())
                await twin.DisposeAsync();
        }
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

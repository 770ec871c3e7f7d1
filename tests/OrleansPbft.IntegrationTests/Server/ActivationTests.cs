using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using OrleansPbft.Admin;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Storage;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>Activations come and go, and for a moment there are two. There is always only one machine.</summary>
public sealed class ActivationTests
{
    [Fact]
    public async Task A_second_activation_runs_the_machine_only_after_the_first_has_ended()
    {
        using var metrics = new ReplicaMetrics();
        using var machine = new GatedMachine(metrics);
        var takenOver = 0;

        for (var i = 0; i < 10; i++)
            machine.Tick();
        var firstClaim = machine.TakeOver(static _ => { }, () => takenOver++);
        machine.Before = firstClaim;
        machine.Entered.Wait(TestContext.Current.CancellationToken); // the first activation is in its first step
        var secondClaim = machine.TakeOver(static _ => { }, static () => { });
        Assert.False(firstClaim.Ended.IsCompleted);
        machine.Gate.Set();
        await firstClaim.Ended.WaitAsync(TestContext.Current.CancellationToken);
        machine.Tick();
        await TestSilo.Eventually(() => Task.FromResult(machine.HadEnded.Count >= 11));

        Assert.Equal(1, takenOver);
        Assert.True(firstClaim.IsFenced);
        Assert.False(secondClaim.IsFenced);
        Assert.False(machine.HadEnded.First());
        Assert.All(machine.HadEnded.Skip(1), Assert.True);
        await machine.ReleaseAsync(secondClaim);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_repeatedly_reactivated_leader_never_proposes_two_batches_at_one_sequence()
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
            silo.Machines.Leader(0).TakeOver(static _ => { }, static () => { }); // the grain is fenced and deactivated
            await silo.Grains.GetGrain<ILeaderGrain>(0).GetStatus(); // and activated again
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
    public async Task A_repeatedly_reactivated_replica_never_votes_for_two_digests()
    {
        await using var silo = await TestSilo.StartAsync();
        var votes = new ConcurrentDictionary<(VotePhase Phase, long Sequence), ConcurrentDictionary<Digest, bool>>();
        silo.Peers.OnSent = (from, to, envelope) =>
        {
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
            silo.Machines.Replica(2).TakeOver(static _ => { }, static () => { });
            await silo.StatusOf(2);
            await answer;
        }

        var statuses = await silo.Converge(silo.Cluster.Options.Cluster.All);
        Assert.True(votes.Count >= 40);
        Assert.All(votes, static at => Assert.Single(at.Value));
        Assert.Single(statuses.Select(static status => status.StateDigest).Distinct());
    }

    [Fact]
    public async Task A_machine_whose_step_throws_halts_with_the_reason_while_the_others_go_on()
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

    /// <summary>
    /// A machine whose first step waits for a gate. Every step records whether the first claim had ended.
    /// </summary>
    private sealed class GatedMachine : MachineHost, IDisposable
    {
        private static readonly Membership Members = new([TestMembers.Key("a/voting").PublicKey]);
        private static readonly ReplicaSigner Signer = new(Members.Id, new(0), TestMembers.Key("a/voting"));

        public GatedMachine(ReplicaMetrics metrics)
            : base(Signer, new(TimeProvider.System), faults: null, new Nobody(), NullLogger.Instance)
        {
            var options = new ProtocolOptions { Cluster = new(1) };
            // This replica is never faulty.
            var replicaKeys = new ReplicaKeys(Signer, Sessions: null, FaultSigner: null!);
            Rejects = new(metrics, 0);
            Loop = new GatedLoop(
                this,
                MakeContext(
                    options,
                    new NullJournal(),
                    replicaKeys,
                    new EnvelopeVerifier(Members, options, new(new())),
                    new Nowhere()
                )
            );
        }

        public ManualResetEventSlim Entered { get; } = new();

        public ManualResetEventSlim Gate { get; } = new();

        public Claim? Before { get; set; }

        public ConcurrentQueue<bool> HadEnded { get; } = new();

        public override RejectCounter Rejects { get; }

        protected override MachineLoop Loop { get; }

        public void Dispose()
        {
            Entered.Dispose();
            Gate.Dispose();
        }
    }

    private sealed class GatedLoop(GatedMachine machine, LoopContext context) : MachineLoop(context, [new(16, 1 << 20)])
    {
        protected override int LaneOf(in IncomingEnvelope envelope) => 0;

        protected override void Step(Instant now, in Arrival arrival, Outbox outbox)
        {
            machine.Entered.Set();
            machine.Gate.Wait();
            machine.HadEnded.Enqueue(machine.Before!.Ended.IsCompleted);
        }
    }

    private sealed class Nobody : ILoopObserver
    {
        public void OnHalted(Exception reason) { }
    }

    private sealed class Nowhere : IPeers
    {
        public void Send(ReplicaId from, ReplicaId to, in Envelope envelope) { }

        public void Reply(ReplicaId from, ClientId to, in Envelope envelope) { }
    }
}

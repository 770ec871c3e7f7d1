using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Node.Tests.EventLoop.Support;
using OrleansPbft.Spec.Tests;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>What replica and leader are told, and when their effects are performed.</summary>
public sealed class ReplicaLoopTests
{
    private readonly LoopUnderTest _primary = new LoopUnderTest().Run();

    private ReplicaLoop Loop => _primary.Loop;

    private List<Arrival> Steps => _primary.Observed.Steps;

    private PrePrepare[] Proposals =>
        [.. _primary.Sent.Messages.Select(static sent => sent.Message).OfType<PrePrepare>()];

    [Fact]
    public void No_message_leaves_before_its_records_are_durable()
    {
        Ask(1);

        Assert.True(_primary.Step());
        Assert.True(_primary.Step()); // stepping too early has no effect
        Assert.Equal((1, 0), (_primary.Journal.Appended, Proposals.Length));

        Loop.Flush();

        var (to, _) = Assert.Single(_primary.Sent.Messages, static sent => sent.Message is PrePrepare);
        Assert.Equal(ReplicaSet.FirstN(4), to); // its own replica votes on it too
        Assert.False(_primary.Step());
    }

    [Fact]
    public void Requests_that_arrive_together_make_one_batch_and_one_flush()
    {
        for (var client = 1; client <= 10; client++)
            Ask(client);

        _primary.Run();

        Assert.Equal((10, 1), (Assert.Single(Proposals).Batch.Requests.Length, _primary.Journal.Flushes));
    }

    /// <summary>
    /// Otherwise a client's slow reads could keep the primary from sending anything until 64 of them were answered.
    /// </summary>
    [Fact]
    public void An_iteration_of_slow_inputs_ends_early()
    {
        _primary.Observed.DuringStep = () => _primary.Time.Advance(TimeSpan.FromMilliseconds(10));
        for (var i = 0; i < 10; i++)
            Loop.Deliver(LoopUnderTest.HealthOf(1));

        _primary.Run();

        Assert.Equal((8, _primary.Context.Clock.Now), (Loop.Inbox.Count, Loop.WakeAt));
    }

    [Fact]
    public void An_iteration_takes_a_limited_number_of_envelopes()
    {
        for (var i = 0; i < _primary.Context.EnvelopesPerIteration + 10; i++)
            Loop.Deliver(LoopUnderTest.HealthOf(1));

        Assert.Equal((10, Make.Noon), (_primary.Run().Loop.Inbox.Count, Loop.WakeAt));
        Assert.Equal((0, true), (_primary.Run().Loop.Inbox.Count, Loop.WakeAt > Make.Noon));
    }

    [Fact]
    public void A_full_disk_silences_the_replica_until_there_is_room()
    {
        _primary.Journal.Failure = new JournalOutOfSpaceException("disk", new IOException());
        Ask(1);
        for (var attempt = 1; attempt <= 3; attempt++)
        {
            _primary.Run().Run(); // the second iteration comes too early for a retry
            Assert.Equal((attempt, 0), (_primary.Journal.Flushes, Proposals.Length));
            Assert.NotNull(Loop.DiskFullReason);
            _primary.Time.Advance(ReplicaLoop.RetryFullDiskAfter);
            Assert.Equal(_primary.Context.Clock.Now, Loop.WakeAt);
        }

        _primary.Journal.Failure = null;
        _primary.Run();

        Assert.Null(Loop.DiskFullReason);
        Assert.Single(Proposals);
    }

    [Fact]
    public void A_replica_whose_disk_fails_never_sends_again()
    {
        _primary.Journal.Failure = new IOException("The disk is gone.");
        Ask(1);
        _primary.Run();
        _primary.Journal.Failure = null;

        Assert.False(_primary.Step());
        Loop.Flush();

        Assert.Empty(Proposals);
        Assert.IsType<IOException>(_primary.Observed.Halted);
        Assert.Equal(("IOException: The disk is gone.", Instant.Never), (Loop.Halted, Loop.WakeAt));
    }

    [Fact]
    public void A_replica_halted_during_an_iteration_sends_nothing_from_that_iteration()
    {
        _primary.Observed.DuringStep = () => Loop.Halt(new IOException("Somebody has halted it."));
        Ask(1);

        Assert.False(_primary.Step());
        Assert.Equal((0, Instant.Never), (Proposals.Length, Loop.WakeAt));
    }

    /// <summary>
    /// Otherwise batches would get timestamps from the old clock for as long as this replica is the primary.
    /// </summary>
    [Fact]
    public void Replica_and_leader_are_notified_when_the_wall_clock_is_set()
    {
        Assert.Equal([Make.Noon], WallClocksTold());

        _primary.Time.Advance(TimeSpan.FromMilliseconds(100));
        Loop.Post(Input.Tick);
        _primary.Run();
        Assert.Single(WallClocksTold()); // both clocks ran at the same speed

        _primary.Time.SetWallClock(TimeSpan.FromMinutes(1));
        Ask(1);
        _primary.Run();

        var now = _primary.Context.Clock.WallNow;
        Assert.Equal([Make.Noon, now], WallClocksTold());
        Assert.Equal(now, Assert.Single(Proposals).Batch.Timestamp);
    }

    /// <summary>
    /// The host never repeats its own inputs, so a replica would wait for a dropped input even after the fault is
    /// cleared.
    /// </summary>
    [Fact]
    public void Injected_faults_never_drop_the_hosts_own_inputs()
    {
        _primary.Context.Faults!.Set(new DropAllInputs(new(new(0), new(4), Signer: null!, new(1))));
        Steps.Clear();

        Ask(1);
        Loop.Post(Input.Tick);
        _primary.Run();

        Assert.Equal(InputKind.Tick, Assert.Single(Steps).Input.Kind);
    }

    [Fact]
    public void An_already_verified_request_is_not_verified_again()
    {
        var request = Make.Request(1);
        Steps.Clear();

        Loop.Deliver(new("no envelope"u8.ToArray(), IncomingEnvelope.FromClients, Verified: request));
        _primary.Run();

        Assert.Same(request, Assert.Single(Steps).Input.Request);
    }

    [Fact]
    public void The_leader_is_woken_when_a_request_has_waited_long_enough()
    {
        Ask(1);
        _primary.Run();
        Ask(2); // waits for the first batch, but no longer than MaxBatchDelay
        var due = _primary.Run().Loop.WakeAt;
        Assert.InRange(due.Since(Make.Noon), TimeSpan.FromTicks(1), _primary.Context.Options.MaxBatchDelay);

        Loop.Post(Input.Tick); // too early
        Assert.Equal((due, 1), (_primary.Run().Loop.WakeAt, Proposals.Length));

        _primary.Time.Advance(due.Since(Make.Noon));
        Assert.Equal((true, 2), (_primary.Run().Loop.WakeAt > due, Proposals.Length));
    }

    [Fact]
    public void A_wake_up_is_set_again_after_each_tick()
    {
        for (var ticks = 1; ticks <= 3; ticks++)
        {
            Assert.InRange(Loop.WakeAt.Microseconds - _primary.Context.Clock.Now.Microseconds, 1, 10_000_000);
            _primary.Time.Advance(Loop.WakeAt.Since(_primary.Context.Clock.Now));
            _primary.Run();
            Assert.Equal(ticks, Steps.Count(static step => step.Input.Kind == InputKind.Tick));
        }
    }

    /// <summary>
    /// A replica holds back what it could not prove after a crash. It must learn that a state was saved, even before it
    /// starts or during a flush.
    /// </summary>
    [Fact]
    public void A_replica_is_notified_of_every_state_that_its_journal_saves()
    {
        var replica = new LoopUnderTest();
        replica.Journal.OnStateSaved(new(8));
        replica.Loop.Deliver(RequestOf(1));
        Assert.True(replica.Step());
        replica.Journal.OnStateSaved(new(16));
        replica.Loop.Flush();
        replica.Journal.OnStateSaved(new(24));

        var told = replica.Run().Observed.Steps.Where(static step => step.Input.Kind == InputKind.StateSaved);

        Assert.Equal([8, 16, 24], told.Select(static step => step.Input.Saved.Value));
    }

    [Fact]
    public void The_end_of_an_epoch_is_reported_only_after_the_journal_is_flushed()
    {
        var alone = new LoopUnderTest(
            static context => context with { Options = new() { Cluster = new(1) } },
            new EpochCounter(0)
        );
        var (loop, machine) = (alone.Run().Loop, alone.Machine);
        loop.Deliver(new(default, 0, Verified: Make.PrePrepare(1, Make.Request(1))));

        alone.Run(); // executes the batch, and starts the job for the checkpoint
        Assert.True(alone.Step());
        Assert.Equal(machine.FinalState!.Sequence, machine.StableCheckpoint);
        Assert.Null(loop.End);

        loop.Flush();

        Assert.Equal(new(machine.FinalState, machine.Stable), loop.End);
    }

    private static IncomingEnvelope RequestOf(int client) =>
        new(new byte[1], IncomingEnvelope.FromClients, Verified: Make.Request(1, client: client));

    private void Ask(int client) => Loop.Deliver(RequestOf(client));

    private Instant[] WallClocksTold() =>
        [
            .. Steps
                .Where(static step => step.Input.Kind == InputKind.WallClock)
                .Select(static step => step.Input.WallTime),
        ];

    private sealed class DropAllInputs(BehaviourContext context) : Behaviour(context)
    {
        public override bool Accepts(in Input input) => false;
    }
}

using OrleansPbft.Core;
using OrleansPbft.Node.Tests.EventLoop.Support;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>
/// What a host does for a machine, here for a leader: when effects are performed, and what the machine is told.
/// </summary>
public sealed class MachineLoopTests
{
    private readonly ManualTime _time = new();
    private readonly Watch _watch = new();
    private readonly ScriptedJournal _journal = new();
    private readonly SentMessages _sent = new();
    private readonly FaultSwitch _faults;
    private readonly List<Instant> _wakeUps = [];
    private readonly LeaderLoop _loop;

    public MachineLoopTests()
    {
        _faults = new(new(0), new Nowhere(), _time);
        _loop = new(
            new(new(0), new() { Cluster = new(4) }),
            Loops.MakeContext(_watch, new RequestVerifier(), _time, _journal, _sent, _faults, _wakeUps.Add)
        );
        Assert.Equal(WaitReason.Input, _loop.Advance());
    }

    [Fact]
    public async Task No_message_leaves_before_its_records_are_durable()
    {
        Propose();

        Assert.Equal(WaitReason.Flush, _loop.Advance());
        Assert.Equal(WaitReason.Flush, _loop.Advance()); // advancing too early has no effect
        Assert.Equal((1, 0), (_journal.Appended, _sent.Messages.Count));

        await _loop.FlushAsync(CancellationToken.None);
        Assert.Equal(WaitReason.Input, _loop.Advance());
        var (to, proposal) = Assert.Single(_sent.Messages);
        Assert.IsType<PrePrepare>(proposal);
        Assert.Equal(ReplicaSet.FirstN(4), to); // its own replica votes on it too
    }

    /// <summary>The pool is busy, so nothing is verified for a while.</summary>
    [Fact]
    public void An_update_does_not_overtake_the_request_that_it_drops()
    {
        var pool = new Queue<IThreadPoolWorkItem>();
        var leader = new Leader(new(0), new() { Cluster = new(4) });
        var loop = new LeaderLoop(
            leader,
            Loops.MakeContext(_watch, new RequestVerifier(), _time) with
            {
                Run = pool.Enqueue,
            }
        );
        var request = new Request(new(new(1), new(1), 1), [], new byte[1]);
        var leads = new LeaderUpdate(View.Initial, true, new(1), default, default);

        loop.Advance(); // starts it
        loop.Update(leads with { NextSequence = new(100_000) }); // beyond the window, so requests wait
        loop.Deliver(new(request.Envelope, 0, Verified: request));
        loop.Update(leads with { Evicted = [request.Id] });
        while (pool.TryDequeue(out var work))
            work.Execute();
        loop.Advance();

        Assert.Equal(
            (1, 0, 0),
            (_watch.Steps.Count(static step => step.Input.Kind == InputKind.Request), leader.Queued, leader.Outstanding)
        );
    }

    /// <summary>A client sent slow reads, and the primary said nothing until it had answered 64 of them.</summary>
    [Fact]
    public void A_drain_of_slow_inputs_ends_early()
    {
        _watch.Steps.Clear();
        _watch.DuringStep = () => _time.Advance(TimeSpan.FromMilliseconds(10));
        for (var i = 0; i < 10; i++)
            _loop.Tick();

        Assert.Equal(WaitReason.Turn, _loop.Advance());

        Assert.Equal(2, _watch.Steps.Count);
    }

    [Fact]
    public async Task A_full_disk_silences_the_machine_until_there_is_room()
    {
        _journal.Failure = new JournalOutOfSpaceException("disk", new IOException());
        Propose();
        Assert.Equal(WaitReason.Flush, _loop.Advance());

        for (var i = 0; i < 3; i++)
        {
            await _loop.FlushAsync(CancellationToken.None);
            Assert.Equal(WaitReason.Space, _loop.Advance());
            Assert.NotNull(_loop.Silent);
            Assert.Empty(_sent.Messages);
        }

        _journal.Failure = null;
        await _loop.FlushAsync(CancellationToken.None);
        Assert.Equal(WaitReason.Input, _loop.Advance());
        Assert.Null(_loop.Silent);
        Assert.Single(_sent.Messages);
    }

    [Fact]
    public async Task A_machine_whose_disk_fails_never_sends_again()
    {
        _journal.Failure = new IOException("The disk is gone.");
        Propose();
        Assert.Equal(WaitReason.Flush, _loop.Advance());
        await _loop.FlushAsync(CancellationToken.None);

        _journal.Failure = null;
        await _loop.FlushAsync(CancellationToken.None);
        Assert.Equal(WaitReason.Never, _loop.Advance());
        Assert.Empty(_sent.Messages);
        Assert.Same(_watch.Halted, Assert.IsType<IOException>(_watch.Halted));
        Assert.Equal("IOException: The disk is gone.", _loop.Halted);
    }

    /// <summary>The drain took the tick that should wake the host, which then waited for ever.</summary>
    [Fact]
    public void A_machine_that_another_thread_halts_during_a_drain_does_not_wait_for_input()
    {
        _watch.DuringStep = () => _loop.Halt(new IOException("Its leader has halted."));
        _loop.Tick();

        Assert.Equal(WaitReason.Never, _loop.Advance());
    }

    /// <summary>
    /// If a host's clock is set while it runs, it must propose the new time. Otherwise clients see the old time for as
    /// long as it leads.
    /// </summary>
    [Fact]
    public void The_machine_is_told_when_the_wall_clock_was_set()
    {
        Assert.Equal([WallNow], WallClocksTold());
        _watch.Steps.Clear();

        _time.Advance(TimeSpan.FromMinutes(1));
        _loop.Tick();
        _loop.Advance();
        Assert.Empty(WallClocksTold()); // both clocks ran at the same speed

        _time.SetWallClock(TimeSpan.FromHours(-1));
        _loop.Tick();
        _loop.Advance();
        Assert.Equal([WallNow], WallClocksTold());
    }

    [Fact]
    public void One_drain_takes_a_limited_number_of_inputs()
    {
        for (var i = 0; i < 100; i++)
            _loop.Tick();
        _watch.Steps.Clear();

        Assert.Equal(WaitReason.Turn, _loop.Advance());
        Assert.Equal(64, _watch.Steps.Count);
        Assert.Equal(WaitReason.Input, _loop.Advance());
        Assert.Equal(100, _watch.Steps.Count);
    }

    /// <summary>Another activation waits until this loop has stopped.</summary>
    [Fact]
    public void A_fenced_loop_takes_no_further_input()
    {
        for (var i = 0; i < 100; i++)
            _loop.Tick();
        _watch.Steps.Clear();

        _loop.Advance(() => _watch.Steps.Count == 3);

        Assert.Equal(3, _watch.Steps.Count);
    }

    /// <summary>
    /// A fault may lose messages, but not the inputs of the host itself. These come only once, so a replica would still
    /// wait for them after the fault.
    /// </summary>
    [Fact]
    public void Injected_faults_never_drop_the_hosts_own_inputs()
    {
        _faults.Set(new Deaf(new(new(0), new(4), Signer: null!, new(1))));
        _watch.Steps.Clear();

        _loop.Deliver(new(new byte[] { 1 }, 0));
        _loop.Tick();
        _loop.Advance();

        Assert.Equal(InputKind.Tick, Assert.Single(_watch.Steps).Input.Kind);
    }

    [Fact]
    public void An_already_verified_request_is_not_verified_again()
    {
        var request = new Request(new(new(1), new(1), 7), [], default);
        _watch.Steps.Clear();

        _loop.Deliver(new("no envelope"u8.ToArray(), 0, Verified: request));
        _loop.Advance();

        Assert.Same(request, Assert.Single(_watch.Steps).Input.Request);
    }

    /// <summary>
    /// The machine asks for a wake-up again after each tick. If the host believed that the old wake-up was still set,
    /// it would never tick again.
    /// </summary>
    [Fact]
    public async Task A_wake_up_is_set_again_after_the_tick()
    {
        Propose();
        Propose(number: 2); // waits for the first one, but not longer than its limit
        _loop.Advance();
        await _loop.FlushAsync(CancellationToken.None);
        _loop.Advance();
        var first = Assert.Single(_wakeUps);

        _loop.Tick(); // too early
        _loop.Advance();

        Assert.Equal([first, first], _wakeUps);
    }

    private void Propose(byte number = 1)
    {
        if (number == 1)
            _loop.Update(new(View.Initial, IsPrimary: true, new(1), default, default));
        _loop.Deliver(new(new[] { number }, 0));
    }

    private Instant WallNow => new((_time.GetUtcNow() - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond);

    private Instant[] WallClocksTold() =>
        [
            .. _watch
                .Steps.Where(static step => step.Input.Kind == InputKind.WallClock)
                .Select(static step => step.Input.WallTime),
        ];

    private sealed class Nowhere : IEnvelopeSink
    {
        public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent) { }

        public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope) { }
    }

    private sealed class Deaf(BehaviourContext context) : Behaviour(context)
    {
        public override bool Accepts(in Input input) => false;
    }
}

using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>One silo polls for scheduled work at once, and the others only if the polls stop.</summary>
public sealed class PollScheduleTests : LogbookRig
{
    private readonly PollSchedule[] _silos;
    private DateTimeOffset _now = DateTimeOffset.UnixEpoch.AddHours(1); // so the work is long overdue

    public PollScheduleTests()
    {
        _silos = [.. Enumerable.Range(0, 4).Select(_ => new PollSchedule(Grains.Clock))];
        Schedule("a", "call");
    }

    [Fact]
    public void The_other_silos_join_in_turn_and_stand_by_again_after_a_poll()
    {
        Assert.Equal([0], PollersAfter(TimeSpan.Zero));
        Assert.Equal([0, 1], PollersAfter(TimeLimits.PollStagger));
        Assert.Equal([0, 1, 2], PollersAfter(TimeLimits.PollStagger));

        Grains.Clock.OnPolled(microseconds: 1, hasRun: true);
        Assert.Equal([0], PollersAfter(TimeSpan.Zero));

        Grains.RunScheduled();
        Assert.Empty(PollersAfter(TimeSpan.Zero));
    }

    [Fact]
    public void The_other_silos_wait_for_a_slow_poll_but_not_for_ever()
    {
        Assert.Equal([0], PollersAfter(TimeSpan.Zero));
        List<int[]> duringTrials = [];
        Grains.Monitor = new CallbackMonitor(() => duringTrials.Add(PollersAfter(TimeLimits.PollPatience / 2)));

        Grains.Call(GrainCall.Remind); // three replicas try the poll, one after the other

        Assert.Equal([1, 1, 4], duringTrials.Select(static pollers => pollers.Length));
        Assert.False(Grains.Clock.IsPollUnderWay);
    }

    [Fact]
    public void No_silo_polls_while_the_work_is_throttled_and_one_polls_afterwards()
    {
        var pause = TimeSpan.FromSeconds(3);

        Assert.Empty(PollersAfter(TimeSpan.Zero, throttled: pause));
        Assert.Equal([0], PollersAfter(pause));
    }

    [Fact]
    public void A_primary_that_holds_back_polls_cannot_make_the_cluster_look_idle_for_a_term()
    {
        Grains.Clock.OnPollBegan();
        Assert.Equal([0], PollersAfter(TimeSpan.Zero));

        Assert.Contains(1, PollersAfter(new ProtocolOptions { Cluster = new(4) }.PrimaryTerm * 0.8));
    }

    [Fact]
    public void Polls_grow_with_the_backlog_but_not_beside_a_failing_item()
    {
        var options = new ProtocolOptions { Cluster = new(4) };

        Assert.Equal(
            [8, 100, 256, 100],
            [
                After(2, ExecutionStatus.Done),
                After(8, ExecutionStatus.Done),
                After(100, ExecutionStatus.Done),
                After(256, ExecutionStatus.NotAgreed),
            ]
        );

        int After(int items, ExecutionStatus status)
        {
            _silos[0].OnPolled([.. Enumerable.Repeat(new OperationResult(status, default), items)]);
            return _silos[0].CountItems(options);
        }
    }

    private int[] PollersAfter(TimeSpan delay, TimeSpan throttled = default)
    {
        _now += delay;
        return
        [
            .. Enumerable.Range(0, 4).Where(rank => _silos[rank].Next(_now, rank, throttled).Wait == TimeSpan.Zero),
        ];
    }

    private sealed class CallbackMonitor(Action onCall) : ICallMonitor
    {
        public void OnRequest(RequestId request) { }

        public void OnCall(in CallName call) => onCall();
    }
}

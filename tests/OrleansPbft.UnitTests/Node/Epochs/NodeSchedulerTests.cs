using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.Epochs;

/// <summary>A member's asynchronous methods continue only within its node's step.</summary>
public sealed class NodeSchedulerTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly ManualTime _time = new();
    private readonly HostClock _clock;
    private readonly NodeScheduler _scheduler;
    private readonly List<Exception> _failures = [];
    private readonly List<int> _done = [];
    private int _wakes;

    public NodeSchedulerTests() => _scheduler = new(_clock = new(_time), () => _wakes++, _failures.Add);

    [Fact]
    public void Delays_end_in_their_order_and_not_before_their_time()
    {
        foreach (var seconds in new[] { 3, 1, 2 })
            StartAfter(() => _scheduler.Delay(seconds * Second), seconds);
        _scheduler.RunDue();
        Assert.Equal(_clock.Now.Plus(Second), _scheduler.WakeAt);
        Assert.Empty(_done);

        _time.Advance(2 * Second);
        _scheduler.RunDue();

        Assert.Equal([1, 2], _done);
        Assert.Equal(_clock.Now.Plus(Second), _scheduler.WakeAt);
    }

    [Fact]
    public void A_wait_completed_from_outside_wakes_the_node_and_continues_in_its_next_step()
    {
        var (early, outer) = (new TaskCompletionSource(), SynchronizationContext.Current);
        StartAfter(() => _scheduler.Delay(Second, early), 1);
        _scheduler.RunDue();

        early.SetResult();
        Assert.Equal((2, 0), (_wakes, _done.Count));

        _scheduler.RunDue();
        Assert.Equal([1], _done);
        Assert.Same(outer, SynchronizationContext.Current);
    }

    [Fact]
    public void A_method_that_yields_lets_the_loop_run_first()
    {
        StartAfter(static async () => await Task.Yield(), 1);

        _scheduler.RunDue();
        Assert.Empty(_done);

        _scheduler.RunDue();
        Assert.Equal([1], _done);
    }

    [Fact]
    public void An_exception_is_reported_and_the_other_methods_go_on()
    {
        var failure = new InvalidOperationException();
        StartAfter(() => throw failure, 1);
        StartAfter(static () => Task.CompletedTask, 2);

        _scheduler.RunDue();

        Assert.Same(failure, Assert.Single(_failures));
        Assert.Equal([2], _done);
    }

    [Fact]
    public void A_stopped_scheduler_runs_no_continuations()
    {
        StartAfter(() => _scheduler.Delay(Second), 1);
        _scheduler.RunDue();
        StartAfter(static () => Task.CompletedTask, 2);

        _scheduler.Stop();
        _time.Advance(Second);
        _scheduler.RunDue();

        Assert.Equal((0, Instant.Never), (_done.Count, _scheduler.WakeAt));
    }

    private void StartAfter(Func<Task> wait, int number) =>
        _scheduler.Start(async () =>
        {
            await wait();
            _done.Add(number);
        });
}

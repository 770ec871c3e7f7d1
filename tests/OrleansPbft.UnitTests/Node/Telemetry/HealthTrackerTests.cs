using OrleansPbft.Admin;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.Telemetry;

/// <summary>The rules of readiness and slow disks, with trackers that exchange their messages in virtual time.</summary>
public sealed class HealthTrackerTests
{
    private readonly ManualTime _time = new();
    private Node[] _nodes = [];
    private Func<int, int, bool> _passes = static (_, _) => true;
    private Func<HealthMessage, HealthMessage> _alters = static health => health;

    private bool[] Ready => [.. _nodes.Select(static node => node.Health.IsReady)];

    [Theory]
    [InlineData(1, 0)]
    [InlineData(4, 1)]
    [InlineData(5, 1)]
    [InlineData(7, 2)]
    public void An_idle_cluster_is_ready_at_once_and_stays_so(int replicas, int tolerance)
    {
        Start(replicas);

        for (var second = 0; second < 30; second++)
        {
            Assert.All(_nodes, node =>
                Assert.Equal(
                    (true, tolerance, tolerance > 0),
                    (node.Health.IsReady, node.Health.FaultTolerance, node.Health.IsSafeToStop)
                )
            );
            Run(seconds: 1);
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(150)]
    [InlineData(380)]
    public void Health_reports_align_with_the_heartbeats_and_then_need_no_wake_ups(int offsetMilliseconds)
    {
        var clock = new HostClock(_time);
        var tracker = new HealthTracker(new(1), new() { Cluster = new(4) }, clock);
        List<bool> wasSentAtHeartbeat = [];

        for (var milliseconds = 0; milliseconds < 20_000; milliseconds += 10)
        {
            var isHeartbeat = milliseconds % 500 == offsetMilliseconds;
            if ((isHeartbeat || clock.Now >= tracker.SendAt) && tracker.OnProgress(default) is not null)
                wasSentAtHeartbeat.Add(isHeartbeat);
            _time.Advance(TimeSpan.FromMilliseconds(10));
        }

        Assert.Equal(20, wasSentAtHeartbeat.Count);
        Assert.DoesNotContain(false, wasSentAtHeartbeat[5..]);
    }

    [Fact]
    public void A_replica_that_is_cut_off_is_not_ready_and_no_other_is_safe_to_stop()
    {
        Start(4);
        _passes = static (from, to) => from != 3 && to != 3;
        Run(seconds: 6);

        Assert.Equal([true, true, true, false], Ready);
        Assert.Equal((0, false), (_nodes[0].Health.FaultTolerance, _nodes[0].Health.IsSafeToStop));
        Assert.Equal(
            "Replica 3 has no quorum: 1 of 4 replicas are available, and 3 are needed; Silent: 0, 1, 2.",
            _nodes[3].Health.Detail
        );
    }

    [Fact]
    public void A_replica_that_receives_but_cannot_send_is_not_ready()
    {
        Start(4);
        _passes = static (from, _) => from != 3;
        Run(seconds: 7);

        Assert.Equal([true, true, true, false], Ready);
        Assert.All(_nodes[3].Health.Peers, static peer => Assert.Equal(PeerHealthDocument.OneWay, peer.State));
    }

    [Fact]
    public void The_only_replica_that_two_others_both_reach_is_not_safe_to_stop()
    {
        Start(4);
        _passes = static (from, to) => (from, to) is not ((2, 3) or (3, 2));
        Run(seconds: 7);

        Assert.Equal(
            (true, 0, false),
            (_nodes[0].Health.IsReady, _nodes[0].Health.FaultTolerance, _nodes[0].Health.IsSafeToStop)
        );
    }

    [Fact]
    public void A_replica_whose_clock_lies_between_two_that_are_too_far_apart_is_not_safe_to_stop()
    {
        Start(4);
        foreach (var (node, seconds) in _nodes.Zip([0, 10, 10, -25]))
            node.Time.Offset = TimeSpan.FromSeconds(seconds);
        Run(seconds: 2);

        Assert.Equal((0, false), (_nodes[0].Health.FaultTolerance, _nodes[0].Health.IsSafeToStop));
    }

    /// <summary>Stopping replica 1 would be harmless too, but replica 1 cannot know that replica 0 works.</summary>
    [Fact]
    public void Only_the_sender_of_a_broken_link_is_safe_to_stop()
    {
        Start(4);
        _passes = static (from, to) => (from, to) is not (0, 1);
        Run(seconds: 7);

        Assert.Equal([true, false, false, false], _nodes.Select(static node => node.Health.IsSafeToStop));
        Assert.All(_nodes, static node => Assert.Equal(0, node.Health.FaultTolerance));
    }

    [Fact]
    public void A_peer_whose_process_has_ended_does_not_count_any_more()
    {
        Start(4);

        _nodes[0].Tracker.OnGone(new(3));

        Assert.False(_nodes[0].Health.IsSafeToStop);
    }

    [Theory]
    [InlineData(128, true)]
    [InlineData(129, false)]
    public void A_replica_must_be_within_a_checkpoint_interval_of_the_others(long ahead, bool isReady)
    {
        Start(4);
        foreach (var node in _nodes[..3])
            node.Progress = node.Progress with { LastExecuted = new(ahead) };
        Run(seconds: 6);

        Assert.Equal([true, true, true, isReady], Ready);
    }

    [Fact]
    public void A_short_view_change_does_not_affect_readiness_but_an_endless_view_change_does()
    {
        Start(4);
        foreach (var node in _nodes)
            node.Progress = node.Progress with { View = new(1), Condition = ReplicaCondition.ViewChanging };

        Run(seconds: 3);
        Assert.All(Ready, Assert.True);
        Run(seconds: 3);
        Assert.All(Ready, Assert.False);
    }

    [Fact]
    public void A_replica_in_another_view_is_not_ready()
    {
        Start(4);
        _nodes[3].Progress = _nodes[3].Progress with { View = new(1) };
        Run(seconds: 6);

        Assert.Equal([true, true, true, false], Ready);
    }

    [Theory]
    [InlineData("Behind")]
    [InlineData("Diverged")]
    public void A_replica_without_the_right_state_is_not_ready_and_does_not_count(string condition)
    {
        Start(4);
        _nodes[3].Progress = _nodes[3].Progress with { Condition = Enum.Parse<ReplicaCondition>(condition) };
        Run(seconds: 1);

        Assert.Equal([true, true, true, false], Ready);
        Assert.Equal((0, condition), (_nodes[0].Health.FaultTolerance, _nodes[0].Health.Peers[2].State));
        Assert.True(_nodes[3].Health.IsSafeToStop);
    }

    [Fact]
    public void A_wrong_clock_is_reported_long_before_it_costs_a_vote_and_two_stop_the_cluster()
    {
        Start(4);

        _nodes[3].Time.Offset = TimeSpan.FromSeconds(10);
        Run(seconds: 2);
        Assert.All(Ready, Assert.True);
        Assert.Equal([0, 0, 0, 10], _nodes.Select(static node => node.Health.ClockOffsetSeconds));

        _nodes[3].Time.Offset = TimeSpan.FromSeconds(31);
        Run(seconds: 1);
        Assert.Equal([true, true, true, false], Ready);

        _nodes[2].Time.Offset = TimeSpan.FromSeconds(31);
        Run(seconds: 1);
        Assert.All(Ready, Assert.False);
    }

    /// <summary>All that replica 3 receives is late by the same time, as on a full link.</summary>
    [Theory]
    [InlineData(10, PeerHealthDocument.Available)]
    [InlineData(40, PeerHealthDocument.OutOfSync)]
    public void A_steady_delay_does_not_suggest_a_wrong_clock(int seconds, string state)
    {
        Start(4);
        Queue<HealthMessage> link = [];
        _passes = static (_, to) => to != 3;
        _alters = health =>
        {
            if (!link.Contains(health))
                link.Enqueue(health);
            return health;
        };

        for (var second = 0; second < seconds + 5; second++)
        {
            Run(seconds: 1);
            while (link.Peek().At.Plus(TimeSpan.FromSeconds(seconds)) <= link.Last().At)
                _nodes[3].Tracker.OnHeard(link.Dequeue(), default, default);
            Assert.All(_nodes, static node => Assert.Equal(0, node.Health.ClockOffsetSeconds));
        }

        Assert.All(_nodes[3].Health.Peers, peer => Assert.Equal((state, 0), (peer.State, peer.ClockOffsetSeconds)));
    }

    [Fact]
    public void A_clock_that_is_behind_is_reported_by_all()
    {
        Start(4);

        _nodes[3].Time.Offset = TimeSpan.FromSeconds(-10);
        Run(seconds: 2);

        Assert.Equal([0, 0, 0, -10], _nodes.Select(static node => node.Health.ClockOffsetSeconds));
        Assert.Equal(-10, _nodes[0].Health.Peers[2].ClockOffsetSeconds);
    }

    [Fact]
    public void Messages_delayed_by_a_restart_do_not_suggest_a_wrong_clock()
    {
        Start(4);
        List<HealthMessage> waiting = [];
        for (var second = 0; second < 11; second++)
        {
            _time.Advance(HealthTracker.Interval);
            waiting.AddRange(_nodes[..3].Select(static node => node.Tracker.OnProgress(node.Progress)!));
        }

        var restarted = new Node(3, 4, _time);
        foreach (var health in waiting)
        {
            restarted.Tracker.OnHeard(health, default, default);
            Assert.Equal(0, restarted.Health.ClockOffsetSeconds);
        }
    }

    [Theory]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public void A_replica_is_ahead_of_a_stalled_quorum_but_not_of_a_progressing_quorum(bool follow, bool isAhead)
    {
        Start(4);
        _nodes[0].Progress = _nodes[0].Progress with { LastExecuted = new(20) };
        Run(seconds: 5);
        Assert.All(Ready, Assert.True);

        for (var second = 1; second <= TimeLimits.Stall.TotalSeconds; second++)
        {
            _nodes[1].Progress = _nodes[1].Progress with { LastExecuted = new(follow ? second : 0) };
            Run(seconds: 1);
        }

        Assert.Equal([isAhead, false, false, false], _nodes.Select(static node => node.Health.IsAheadOfQuorum));
        Assert.Equal([!isAhead, true, true, true], Ready);
    }

    [Theory]
    [InlineData(4, 1, 0)]
    [InlineData(4, 3, 0)]
    [InlineData(7, 1, 1)]
    public void Accused_peers_lower_the_fault_tolerance_but_leave_a_replica_ready(
        int replicas,
        int accused,
        int tolerance
    )
    {
        Start(replicas);

        for (var peer = 1; peer <= accused; peer++)
            _nodes[0].Tracker.OnAccused(new(peer));

        var health = _nodes[0].Health;
        Assert.Equal((true, tolerance, tolerance > 0), (health.IsReady, health.FaultTolerance, health.IsSafeToStop));
        Assert.Equal(accused, health.Peers.Count(static peer => peer.IsAccused));
    }

    [Fact]
    public void A_quorum_that_executes_nothing_although_requests_wait_is_not_ready()
    {
        Start(4);
        foreach (var node in _nodes[..3])
            node.Progress = node.Progress with { HasPendingRequests = true };
        Run(seconds: TimeLimits.Stall.Seconds + 3);
        Assert.All(Ready, Assert.False);

        foreach (var node in _nodes)
            node.Progress = node.Progress with { LastExecuted = new(1) };
        Run(seconds: 1);
        Assert.All(Ready, Assert.True);
    }

    /// <summary>
    /// Replica 0 has a request that stays pending, as when a faulty primary ignores a request that only one correct
    /// replica has.
    /// </summary>
    [Theory]
    [InlineData(4)]
    [InlineData(7)]
    public void F_lying_replicas_cannot_make_the_others_unready_or_distrust_their_clocks(int replicas)
    {
        Start(replicas);
        var (random, correct) = (new Random(1), replicas - ((replicas - 1) / 3));
        _nodes[0].Progress = _nodes[0].Progress with { HasPendingRequests = true };
        _alters = health =>
            health.Sender.Index < correct
                ? health
                : new(new(Any()), new(Any()), health.Sender)
                {
                    At = new(Any()),
                    Hears = new((ulong)~Any()),
                    Condition = (ReplicaCondition)random.Next(4),
                    IsStalled = true,
                };

        for (var second = 0; second < 500; second++)
        {
            Run(seconds: 1);
            Assert.All(_nodes[..correct], static node =>
                Assert.Equal((true, 0), (node.Health.IsReady, node.Health.ClockOffsetSeconds))
            );
        }

        long Any() => random.Next(2) == 0 ? 0 : WireLimits.MaxNumber - random.Next(3);
    }

    /// <param name="milliseconds">How long the flushes of each replica take.</param>
    [Theory]
    [InlineData(new[] { 100, 2, 2, 2 }, new[] { 0 })]
    [InlineData(new[] { 100, 100, 2, 2 }, new[] { 0, 1 })]
    [InlineData(new[] { 100, 100, 100, 2 }, new int[0])] // a quorum would wait for a slow disk anyway
    [InlineData(new[] { 25, 1, 1, 1 }, new int[0])]
    [InlineData(new[] { 26, 1, 1, 1 }, new[] { 0 })]
    [InlineData(new[] { 100, 25, 25, 25 }, new int[0])]
    [InlineData(new[] { 101, 25, 25, 25 }, new[] { 0 })]
    [InlineData(new[] { 100, 100, 100, 2, 2, 2, 2 }, new[] { 0, 1, 2 })]
    [InlineData(new[] { 100, 100, 2, 2, 2 }, new[] { 0, 1 })]
    [InlineData(new[] { 100 }, new int[0])]
    public void A_disk_is_slow_if_the_rest_of_a_quorum_is_much_faster(int[] milliseconds, int[] slow)
    {
        Start(milliseconds.Length);

        Flush(times: 5, milliseconds);
        Run(seconds: 1);

        Assert.Equal(slow, SlowDisks());
    }

    [Fact]
    public void Five_flushes_decide_whether_a_disk_is_slow_however_rare_they_are()
    {
        Start(4);
        Flush(times: 20, 2, 2, 2, 2);
        foreach (var (milliseconds, becomesSlow) in new[] { (100, true), (2, false) })
        {
            for (var flush = 1; flush <= 9; flush++)
            {
                Flush(times: 1, milliseconds, 2, 2, 2);
                Run(seconds: 60);
                Assert.Equal(flush >= 5 == becomesSlow, _nodes[0].Tracker.HasSlowDisk);
            }
        }
    }

    [Fact]
    public void Replicas_that_have_hardly_flushed_are_neither_slow_nor_fast()
    {
        Start(4);
        Flush(times: 4, 100, 100, 2, 2);
        Flush(times: 1, 100);
        Run(seconds: 1);
        Assert.Empty(SlowDisks());
        Assert.Equal(TimeSpan.FromMilliseconds(100), _nodes[0].Tracker.FlushTime);
        Assert.Equal(TimeSpan.Zero, _nodes[1].Tracker.FlushTime);

        foreach (var node in _nodes[2..])
            node.Tracker.OnFlushed(TimeSpan.FromMilliseconds(2));
        Run(seconds: 1);
        Assert.Equal([0], SlowDisks());
    }

    [Fact]
    public void No_disk_is_slow_if_all_slow_down_together()
    {
        Start(4);
        Flush(times: 9, 2, 2, 2, 2);
        Run(seconds: 1);

        Flush(times: 9, 100, 100, 100, 100);
        Assert.Empty(SlowDisks());
        Run(seconds: 1);
        Assert.Empty(SlowDisks());
    }

    [Fact]
    public void A_disk_is_not_reported_as_slow_if_the_faster_peers_cannot_take_over()
    {
        Start(4);
        Flush(times: 5, 100, 2, 2, 2);
        _nodes[3].Progress = _nodes[3].Progress with { Condition = ReplicaCondition.Behind };
        Run(seconds: 1);
        Assert.Equal([0], SlowDisks());

        _passes = static (_, to) => to != 2;
        Run(seconds: 7);
        Assert.Empty(SlowDisks());
    }

    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(7)]
    public void Lying_replicas_can_neither_fake_nor_hide_a_slow_disk(int replicas)
    {
        Start(replicas);
        var (claimed, correct) = (1L, replicas - ((replicas - 1) / 3));
        _alters = health => health.Sender.Index < correct ? health : health with { FlushMicroseconds = claimed };
        Flush(times: 9, [.. Enumerable.Repeat(100, replicas)]);
        Run(seconds: 1);
        Assert.Empty(SlowDisks());

        claimed = WireLimits.MaxNumber;
        Flush(times: 9, 1000);
        Run(seconds: 1);
        Assert.Equal([0], SlowDisks());
    }

    private int[] SlowDisks() => [.. Enumerable.Range(0, _nodes.Length).Where(i => _nodes[i].Tracker.HasSlowDisk)];

    private void Flush(int times, params int[] milliseconds)
    {
        foreach (var (node, took) in _nodes.Zip(milliseconds))
        {
            for (var i = 0; i < times; i++)
                node.Tracker.OnFlushed(TimeSpan.FromMilliseconds(took));
        }
    }

    private void Start(int replicas)
    {
        _nodes = [.. Enumerable.Range(0, replicas).Select(id => new Node(id, replicas, _time))];
        Exchange();
    }

    private void Run(int seconds)
    {
        for (var i = 0; i < seconds; i++)
        {
            _time.Advance(HealthTracker.Interval);
            Exchange();
        }
    }

    private void Exchange()
    {
        while (
            _nodes.Select(static node => node.Tracker.OnProgress(node.Progress)).OfType<HealthMessage>().ToArray()
                is [_, ..] sent
        )
        {
            foreach (var health in sent)
            {
                foreach (var (_, to) in _nodes.Index().Where(to => _passes(health.Sender.Index, to.Index)))
                    to.Tracker.OnHeard(_alters(health), to.Progress.View, to.Progress.LastExecuted);
            }
        }
    }

    private sealed class Node
    {
        public Node(int id, int replicas, ManualTime time)
        {
            Time = new(time);
            Tracker = new(new(id), new() { Cluster = new(replicas) }, new HostClock(Time));
        }

        public SkewedTime Time { get; }

        public HealthTracker Tracker { get; }

        public ReplicaProgress Progress { get; set; }

        public ReplicaHealthDocument Health => Tracker.Describe(obstacle: null);
    }
}

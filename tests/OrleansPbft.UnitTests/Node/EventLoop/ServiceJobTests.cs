using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Node.Tests.EventLoop.Support;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>Who pays for the trials and reads that run beside a backup's loop, and what a stop does to them.</summary>
public sealed class ServiceJobTests : IDisposable
{
    private readonly ManualTime _time = new();
    private readonly Queue<Action> _jobs = [];
    private readonly SlowService _service;
    private readonly ReplicaHost _host;

    public ServiceJobTests()
    {
        _time.SetWallClock(Make.Noon.ToDateTimeOffset() - _time.GetUtcNow());
        var resources = new ReplicaResources
        {
            Clock = new(_time),
            Network = null!,
            Wake = static () => { },
            Observe = static _ => new LoopObservers(),
            RunInBackground = _jobs.Enqueue,
        };
        _host = new(new Epoch(), new(2), [_service = new(_time)], ReplicaStorage.Of(null), resources);
    }

    private ClientShares Clients => _host.Loop.Shares.Clients;

    private IReplicaState Replica => _host.Inspect(static replica => replica);

    public void Dispose() => _host.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_client_pays_for_its_trial_when_its_request_is_accepted_or_fails(bool fails)
    {
        MakeFirstClientBusy();
        Try(Make.Request(1, client: 1, operations: "0"), Make.Request(1, client: 2, operations: "2000"));
        Assert.False(IsThrottled(2));

        Commit(accepted: fails ? 1 : 2, fails);
        Assert.True(IsThrottled(2));
        Assert.False(IsThrottled(1));
    }

    [Theory]
    [InlineData(4, 0, false)]
    [InlineData(4, 1000, true)]
    [InlineData(1, 1000, false)]
    public void The_wait_for_other_replicas_at_most_doubles_what_a_request_costs(
        int calls,
        int waited,
        bool isThrottled
    )
    {
        Deliver(Make.Read(1, client: 1, "0"));
        RunJobs(); // leaves the replica idle, so that the round begins with the draft
        MakeFirstClientBusy();

        Try(Make.Request(1, client: 2, operations: [.. Enumerable.Repeat("30", calls)]));
        _time.Advance(TimeSpan.FromMilliseconds(waited));
        Commit(accepted: calls);

        Assert.Equal(isThrottled, IsThrottled(2));
    }

    [Theory]
    [InlineData("+0", true)]
    [InlineData("0", false)]
    public void The_end_of_a_batch_with_a_poll_is_charged_to_scheduled_work(string operation, bool isCharged)
    {
        MakeFirstClientBusy();
        _service.EndOfBatch = TimeSpan.FromMilliseconds(100);

        Try(Make.Request(1, client: 2, operations: operation));
        Commit(accepted: 1);

        Assert.Equal((isCharged, false), (Clients.ScheduledWorkDelay > TimeSpan.Zero, IsThrottled(2)));
    }

    [Fact]
    public void A_primary_cannot_get_a_client_throttled_by_having_its_request_tried_again_and_again()
    {
        for (var number = 1; number <= 10; number++)
        {
            MakeFirstClientBusy();
            Try(Make.Request(number, client: 1, operations: "0"), Make.Request(1, client: 2, operations: "150"));
            Commit(accepted: number < 10 ? 1 : 2);
            Assert.False(IsThrottled(2));
        }
    }

    [Fact]
    public void The_trial_of_a_poll_is_charged_to_scheduled_work_while_a_client_is_busy()
    {
        MakeFirstClientBusy();
        Try(Make.Request(1, client: 2, operations: "+200"));
        Commit(accepted: 1);

        Assert.True(Clients.ScheduledWorkDelay > TimeSpan.Zero);
        Assert.False(IsThrottled(2));
    }

    [Fact]
    public void A_client_that_waits_for_a_trial_stays_busy_while_other_clients_are_charged()
    {
        Clients.OnArrived(Make.Client(1));
        Try(Make.Request(1, client: 2, operations: "2000"));
        Clients.Charge(Make.Client(2), default);
        Commit(accepted: 1);

        Assert.True(IsThrottled(2));
    }

    [Fact]
    public void After_a_costly_read_only_the_reads_of_that_client_wait()
    {
        MakeFirstClientBusy();
        var began = _time.GetTimestamp();
        Deliver(Make.Read(1, client: 2, "2000"));
        Deliver(Make.Read(2, client: 2, "100"));
        Deliver(Make.Read(1, client: 1, "1"));
        RunJobs();
        Assert.Equal(2001, _time.GetElapsedTime(began).TotalMilliseconds);

        _time.Advance(TimeSpan.FromSeconds(4));
        RunJobs();
        Assert.Equal(6101, _time.GetElapsedTime(began).TotalMilliseconds);
    }

    [Theory]
    [InlineData("0", 2)]
    [InlineData("1", 6)]
    public void Waiting_reads_share_a_job_until_its_time_slice_is_over(string milliseconds, int expectedJobs)
    {
        for (var client = 1; client <= 6; client++)
            Deliver(Make.Read(1, client, milliseconds));

        List<ReadJob> ended = [];
        for (; Replica.RunningJob is ReadJob job; Step())
        {
            _jobs.Dequeue()();
            ended.Add(job);
        }

        Assert.Equal(expectedJobs, ended.Count);
        Assert.Equal(
            Enumerable.Range(1, 6).Select(Make.Client),
            ended.SelectMany(static job => job.Answers).Select(static answer => answer.Read.Client)
        );
    }

    [Fact]
    public void An_abandoned_job_costs_only_the_read_that_it_was_running()
    {
        for (var client = 1; client <= 3; client++)
            Deliver(Make.Read(1, client, "0"));
        _jobs.Dequeue()();
        Step();

        Replica.RunningJob!.Abandon("The read of client 2 hangs.");
        _jobs.Dequeue()();
        Step();
        var next = Assert.IsType<ReadJob>(Replica.RunningJob);
        RunJobs();

        var answer = Assert.Single(next.Answers);
        Assert.Equal(Make.Client(3), answer.Read.Client);
        Assert.NotNull(answer.Results);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_read_learns_that_a_draft_or_a_committed_batch_waits_for_it(bool isCommitted)
    {
        Deliver(Make.Read(1, client: 1, "0"));
        var read = Assert.IsType<ReadJob>(Replica.RunningJob);
        Assert.False(read.DelaysBatch);

        var batch = Make.Batch(Make.Noon, Make.Request(1, client: 2, operations: "0"));
        if (isCommitted)
            Commit(Make.PrePrepare(1, batch));
        else
            Deliver(new Draft(View.Initial, new(1), batch, new(0)));

        Assert.True(read.DelaysBatch);
    }

    [Fact]
    public void One_read_job_runs_before_each_trial()
    {
        Try(Make.Request(1, client: 1, operations: "0"));
        var trial = Replica.LastTrial!;
        var outcome = new BatchOutcome(trial.Endorsement.Base, trial.Outcomes, false, []);
        var proposal = Make.PrePrepare(1, BatchEncoding.Encode(trial.Draft, outcome));
        Deliver(proposal);
        _host.Loop.Post(Input.Of(Make.Prepare(proposal, 1)));
        _host.Loop.Post(Input.Of(Make.Prepare(proposal, 3)));
        Deliver(new Draft(View.Initial, new(2), Make.Batch(Make.Noon, Make.Request(2, operations: "0")), new(0)));
        Deliver(Make.Read(1, client: 2, "0"));
        Deliver(Make.Read(2, client: 2, "0"));
        Assert.Null(Replica.RunningJob);

        Commit(proposal);
        Assert.IsType<ReadJob>(Replica.RunningJob);
        _jobs.Dequeue()();
        Step();
        Assert.IsType<Trial>(Replica.RunningJob);
    }

    [Fact]
    public void A_read_of_many_slow_calls_is_answered_in_part()
    {
        Deliver(Make.Read(1, client: 1, [.. Enumerable.Repeat("30", 512)]));
        var job = Assert.IsType<ReadJob>(Replica.RunningJob);
        RunJobs();

        Assert.True(OperationResults.TryRead(job.Answers[0].Results, out var results));
        Assert.Equal(16, results.Count(static result => result.Status == ExecutionStatus.Done));
    }

    [Theory]
    [InlineData("ann", 50, false)]
    [InlineData("bob", 30, false)]
    [InlineData("bob", 50, true)]
    [InlineData("bob", 50, false, 20)]
    public void A_long_call_ends_a_request_early_only_if_several_users_share_the_request(
        string second,
        int milliseconds,
        bool ends,
        int pause = 0
    )
    {
        var paused = TimeSpan.Zero;
        var stopwatch = new JobStopwatch(_time, isRead: false, () => paused);
        stopwatch.OnRequest(Make.Id(1));
        foreach (var user in (string[])["ann", second])
        {
            stopwatch.OnOperation(0);
            stopwatch.OnCall(new("A.Report", "", Make.Client(1), user));
            _time.Advance(TimeSpan.FromMilliseconds(milliseconds));
            paused += TimeSpan.FromMilliseconds(pause);
        }

        Assert.Equal(ends, stopwatch.IsTurnOver);
    }

    [Theory]
    [InlineData(false)] // a probe has no operations
    [InlineData(false, "+0", "+0")]
    [InlineData(true, "+0", "0")]
    public void Neither_the_reads_of_subscribers_nor_probes_throttle_anybody(bool throttles, params string[] operations)
    {
        for (var number = 1; number <= 30; number++, RunJobs())
            Deliver(
                operations is [] ? new Read(Make.Client(1), number, [], new byte[1]) : Make.Read(number, 1, operations)
            );
        Clients.Charge(Make.Client(2), TimeSpan.FromSeconds(2));

        Assert.Equal(throttles, IsThrottled(2));
    }

    [Fact]
    public void The_job_of_a_stopped_replica_reads_no_row()
    {
        var began = _time.GetTimestamp();
        Deliver(Make.Read(1, client: 1, "100"));

        _host.Dispose();
        Assert.Single(_jobs)();

        Assert.Equal(began, _time.GetTimestamp());
        Assert.False(_host.State.IsLost);
    }

    private void MakeFirstClientBusy()
    {
        for (var number = 1; number <= 300; number++, _time.Advance(TimeSpan.FromMilliseconds(1)))
        {
            Clients.OnArrived(Make.Client(1));
            Clients.OnAnswered(Make.Client(1), new HostClock(_time).Now);
        }
    }

    private bool IsThrottled(int client) => Clients.ThrottledUntil(Make.Client(client)) != default;

    private void Try(params Request[] requests)
    {
        Deliver(new Draft(View.Initial, Replica.LastExecuted.Next, Make.Batch(Make.Noon, requests), new(0)));
        RunJobs();
    }

    private void Commit(int accepted, bool failsNext = false)
    {
        var trial = Replica.LastTrial!;
        var outcome = new BatchOutcome(trial.Endorsement.Base, trial.Outcomes[..accepted], failsNext, []);
        var proposal = Make.PrePrepare(Replica.LastExecuted.Next.Value, BatchEncoding.Encode(trial.Draft, outcome));
        Commit(proposal);
        Assert.Equal(proposal.Sequence, Replica.LastExecuted);
    }

    private void Commit(PrePrepare proposal)
    {
        Deliver(proposal);
        foreach (var peer in (int[])[0, 1, 3])
            _host.Loop.Post(Input.Of(Make.Commit(proposal, peer)));
        Step();
    }

    private void Deliver(IMessage message)
    {
        _host.Loop.Deliver(new(new byte[1], message is Read ? IncomingEnvelope.FromClients : 0, Verified: message));
        Step();
    }

    private void RunJobs()
    {
        for (Step(); _jobs.TryDequeue(out var job); Step())
            job();
    }

    private void Step()
    {
        if (_host.Loop.Step(new AppointedLeader().Order))
            _host.Loop.Flush();
        Assert.Null(_host.Halted);
    }

    private sealed class Epoch : IReplicaEpoch
    {
        public ClusterId Id => default;

        public ProtocolOptions Options { get; } = new() { Cluster = new(4) };

        public ReplicaWire Connect(ReplicaId replica, IEnvelopeSink network, ReplicaResources resources) =>
            new(new EnvelopeVerifier(LoopUnderTest.Membership, Options, new(new())), new SentMessages());
    }

    /// <summary>Reads a row, and then takes as many milliseconds as the operation says. A plus sign marks a poll.</summary>
    private sealed class SlowService(ManualTime time) : FakeEndorsedService("Slow/1")
    {
        public TimeSpan EndOfBatch { get; set; }

        public override void EndBatch() => time.Advance(EndOfBatch);

        public override bool IsPoll(ReadOnlySpan<byte> operation) => operation[0] == '+';

        protected override byte[] Query(StateTable table, ReadOnlySpan<byte> operation)
        {
            _ = table.Get(operation);
            time.Advance(TimeSpan.FromMilliseconds(int.Parse(operation, provider: null)));
            return [];
        }
    }
}

using System.Runtime.ExceptionServices;

namespace OrleansPbft.Node;

/// <summary>How long an iteration of a replica's loop took without flushing the journal, and what took most of that time.</summary>
/// <param name="Costliest">The peer or client whose single message or request took the longest.</param>
internal readonly record struct IterationCost(TimeSpan Duration, WorkloadKind Cause, Account Costliest)
{
    public string DescribeCause() =>
        Cause switch
        {
            WorkloadKind.Message => $"handling messages, the costliest from {Costliest}",
            WorkloadKind.Request => $"executing requests, the costliest from {Costliest}",
            WorkloadKind.ScheduledWork =>
                "applying the changes of reminders and one-way calls, and deleting cleared entries",
            WorkloadKind.Batch => "expiring sessions, pruning the ledger and committing changes",
            WorkloadKind.Checkpoint => "sealing or storing a checkpoint",
            WorkloadKind.StateTransfer => "verifying or restoring the fetched state",
            WorkloadKind.Sending => "authenticating and sending messages",
            _ => "handling time-outs, waiting for the leader and appending to the journal",
        };
}

/// <summary>
/// Keeps the iterations of a <see cref="ReplicaLoop"/> short, and charges their time to the peers and clients that
/// cause the work.
/// </summary>
/// <remarks>Only for the loop's thread. Jobs run on other threads, and the loop collects them when they have ended.</remarks>
internal sealed class LoopScheduler(LoopContext context, Inbox inbox, TimeShares shares) : IReplicaScheduler
{
    /// <summary>The overhead of ordering is averaged over about this much work, which spans several checkpoints.</summary>
    private static readonly TimeSpan OverheadWindow = TimeSpan.FromSeconds(4);

    /// <summary>
    /// An iteration begins no more work after this time, because no message, not even a heartbeat, is sent until the
    /// iteration ends.
    /// </summary>
    private static readonly TimeSpan MaxIteration = TimeSpan.FromMilliseconds(20);

    private readonly TimeProvider _time = context.Clock.Time;
    private readonly ConcurrentQueue<(Job Job, TimeSpan Took, ExceptionDispatchInfo? Failure)> _ended = new();

    // Measurements of the current iteration.
    private readonly TimeSpan[] _spent = new TimeSpan[Enum.GetValues<WorkloadKind>().Length];
    private readonly List<(Account Account, int Effects)> _causes = [];
    private (Account Account, TimeSpan Cost) _costliest;
    private long _began;
    private int _batches;

    private EndedServiceJob? _endedServiceJob; // set by any thread
    private Dictionary<RequestId, TimeSpan> _trialTimes = []; // of the last trial, and not charged yet
    private Workload _current;
    private long _switchedAt;
    private int _outcomeBytes; // of the current request
    private (ClientId Sender, bool IsEarly)? _poll; // the last of the current batch
    private TimeSpan _requestTime; // spent on the current request
    private TimeSpan _uncharged; // spent on the current envelope

    // A round lasts from the end of the last batch, or of the replica's idleness, to the end of the next batch.
    private long _roundBegan = context.Clock.Time.GetTimestamp();
    private TimeSpan _accounted; // the part of the round that belongs to particular requests and reads

    // The time recently spent on batches and checkpoints, and the time recently spent on executing requests.
    private TimeSpan _overhead;
    private TimeSpan _execution = MaxIteration;

    /// <summary>
    /// The clients that were found to exceed their time shares in this iteration. The primary delays ordering their
    /// requests.
    /// </summary>
    public HashSet<ClientId> Overdrawn { get; } = [];

    public bool HasEndedJobs => !_ended.IsEmpty || Volatile.Read(ref _endedServiceJob) is not null;

    /// <summary>
    /// True if <see cref="Requeue"/> has put a message back. The loop must check this flag, because requeuing does not
    /// wake it.
    /// </summary>
    public bool HasRequeued { get; set; }

    public bool IsIterationOver => _time.GetElapsedTime(_began) >= MaxIteration;

    public void BeginIteration(bool wasIdle)
    {
        if (wasIdle)
            BeginRound();
        _began = _switchedAt = _time.GetTimestamp();
        _current = default;
        _batches = 0;
        Overdrawn.Clear();
    }

    /// <summary>Lets the replica see the results of the jobs that have ended. Returns false if there are none.</summary>
    /// <remarks>If a job has thrown, this throws the same exception, which halts the replica.</remarks>
    public bool CollectJobs()
    {
        var serviceJob = Interlocked.Exchange(ref _endedServiceJob, null);
        if (serviceJob is not null)
            Collect(serviceJob);
        var hasAny = serviceJob is not null;
        for (; _ended.TryDequeue(out var ended); hasAny = true)
        {
            ended.Failure?.Throw();
            ended.Job.IsDone = true;
            if (ended.Job is Job<Chunks> { Requester: { } peer, Result: var answer })
                shares.Charge(
                    new(AccountKind.PeerRequests, peer),
                    ended.Took + TimeShares.CostOfBytes(answer.BodyBytes)
                );
            else if (ended.Job is Job<StateSnapshot?> or Job<PrefetchResult>)
                _overhead += ended.Took;
        }

        return hasAny;
    }

    /// <summary>
    /// Stops measuring the time spent on a received envelope of messages. Charges the payer, unless agreement needed
    /// all of those messages (<see cref="EnvelopeBill.IsFree"/>).
    /// </summary>
    public void Charge(in Account payer, in EnvelopeBill bill)
    {
        SwitchTo(default);
        NoteCost(payer, _uncharged);
        if (!bill.IsFree)
        {
            if (bill.HasAnsweredRead)
                ChargeRead(payer.Client, _uncharged, bill.Bytes);
            else
                shares.Charge(payer, _uncharged + TimeShares.CostOfBytes(bill.Bytes) + bill.Surcharge);
            if (bill.Effects > 0)
                _causes.Add((payer, bill.Effects)); // sending the effects is charged in EndIteration
        }

        _uncharged = TimeSpan.Zero;
    }

    /// <summary>Puts a verified message back into the inbox, where it waits until its sender is within its share.</summary>
    public void Requeue(in IncomingEnvelope message)
    {
        HasRequeued = true;
        if (inbox.TryAdd(message with { IsRequeued = true }, out _) is { } dropped)
            context.Observer.OnDropped(dropped);
    }

    /// <summary>Resumes measuring after the flush, whose duration is charged to nobody.</summary>
    public void BeginSending() => (_current, _switchedAt) = (new(WorkloadKind.Sending), _time.GetTimestamp());

    /// <param name="effects">How many effects the iteration had in all.</param>
    public IterationCost EndIteration(int effects)
    {
        SwitchTo(default);
        if (_batches > 0)
            BeginRound();
        foreach (var (account, caused) in _causes)
            shares.Charge(account, _spent[(int)WorkloadKind.Sending] * caused / Math.Max(1, effects));
        _overhead += _spent[(int)WorkloadKind.Batch] + _spent[(int)WorkloadKind.Checkpoint];
        if (_overhead + _execution > OverheadWindow)
            (_overhead, _execution) = (_overhead / 2, TimeSpans.Max(MaxIteration, _execution / 2));

        var (total, longest) = (TimeSpan.Zero, 0);
        for (var kind = 0; kind < _spent.Length; kind++)
            (total, longest) = (total + _spent[kind], _spent[kind] > _spent[longest] ? kind : longest);
        var cost = new IterationCost(total, (WorkloadKind)longest, _costliest.Account);
        Array.Clear(_spent);
        _causes.Clear();
        _costliest = default;
        return cost;
    }

    public Workload SwitchTo(Workload workload)
    {
        var (previous, now) = (_current, _time.GetTimestamp());
        var elapsed = _time.GetElapsedTime(_switchedAt, now);
        (_current, _switchedAt) = (workload, now);
        var endsBatch =
            previous.Kind == WorkloadKind.Batch
            && workload.Kind is not (WorkloadKind.Request or WorkloadKind.ScheduledWork);
        var kind = endsBatch && TryChargePoll(elapsed) ? WorkloadKind.ScheduledWork : previous.Kind;
        _spent[(int)kind] += elapsed;
        if (previous.Kind == WorkloadKind.Message)
            _uncharged += elapsed;
        if (previous.Request is { } request)
        {
            _requestTime += elapsed;
            if (workload.Request is null)
                ChargeRequest(request, previous.Kind);
        }

        return previous;
    }

    public bool IsDebugged => context.ServiceThread?.IsDebugged == true;

    public void OnApplying(int outcomeBytes) => _outcomeBytes = outcomeBytes;

    public bool TryBeginBatch() => _batches++ == 0 || (_batches <= context.EnvelopesPerIteration && !IsIterationOver);

    public bool IsThrottled(ClientId client) => shares.Clients.ThrottledUntil(client) > context.Clock.Now;

    public void Start(ServiceJob job)
    {
        var stopwatch = new JobStopwatch(
            _time,
            isRead: job is ReadJob,
            pauses: _time == TimeProvider.System ? GC.GetTotalPauseDuration : null
        );
        if (context.ServiceThread is { } host)
        {
            host.Start(job, stopwatch, OnEnded);
            return;
        }

        context.RunInBackground(() =>
        {
            job.Run(stopwatch);
            OnEnded();
        });

        void OnEnded()
        {
            Volatile.Write(ref _endedServiceJob, new(job, stopwatch.Stop()));
            context.Wake();
        }
    }

    public bool TryRequeue(Read read)
    {
        Requeue(new(read.Envelope, IncomingEnvelope.FromClients, Verified: read));
        return true;
    }

    public void Start(Job job)
    {
        var run = (job is Job<StateSnapshot?> ? context.RunAtLowPriority : null) ?? context.RunInBackground;
        run(() =>
        {
            var began = _time.GetTimestamp();
            ExceptionDispatchInfo? failure = null;
            try
            {
                job.Run();
            }
            catch (Exception thrown)
            {
                failure = ExceptionDispatchInfo.Capture(thrown);
            }

            _ended.Enqueue((job, _time.GetElapsedTime(began), failure));
            context.Wake();
        });
    }

    /// <summary>Charges for reads of grains, or notes the times of a trial.</summary>
    /// <remarks>
    /// A trial is charged only when its requests are executed. Otherwise a faulty primary could get a correct client
    /// throttled at all replicas, by having the same request run in repeated trials.
    /// </remarks>
    private void Collect(EndedServiceJob ended)
    {
        ended.Job.IsDone = true;
        if (ended.Job is not ReadJob job)
        {
            _trialTimes = ended.Times;
            foreach (var took in ended.Times.Values)
                _accounted += took;
            return;
        }

        foreach (var (read, results, _) in job.Answers)
        {
            ChargeRead(read.Client, ended.Times.GetValueOrDefault(ReadJob.IdOf(read)), results?.Length ?? 0);
            _causes.Add((Account.Of(read.Client), Effects: 1)); // the answer
        }
    }

    /// <remarks>
    /// Long reads count twice. All replicas execute an ordered request at the same time, but with reads a client can
    /// block one replica after another, and each time delay the whole cluster.
    /// </remarks>
    private void ChargeRead(ClientId client, TimeSpan took, long bytes)
    {
        _accounted += took;
        var excess = TimeSpans.Max(TimeSpan.Zero, took - TimeLimits.ThinkTime);
        shares.Clients.Charge(client, took, excess + TimeShares.CostOfBytes(bytes));
    }

    private void ChargeRequest(Request request, WorkloadKind kind)
    {
        var client = request.Id.Client;
        NoteCost(Account.Of(client), _requestTime);
        _trialTimes.Remove(request.Id, out var trial);
        _accounted += _requestTime;
        var execution = _requestTime + trial;
        _execution += execution;
        var took = execution + TakeFromRound(execution);
        var surcharge = SurchargeFor(execution) + TimeShares.CostOfOrdering(request, _outcomeBytes);
        (_requestTime, _outcomeBytes) = (default, default);
        if (kind == WorkloadKind.ScheduledWork)
        {
            _poll = (client, IsEarly: shares.Clients.ChargeScheduledWork(took, surcharge));
            if (!_poll.Value.IsEarly)
                (took, surcharge) = (TimeSpan.Zero, TimeShares.CostOfOrdering(request));
        }

        _causes.Add((Account.Of(client), Effects: 1)); // the reply
        if (shares.Clients.Charge(client, took, surcharge) > TimeSpan.Zero)
            Overdrawn.Add(client);
    }

    /// <summary>Charges the batch's poll, if any, for the end of the batch, which then deletes cleared and expired rows.</summary>
    private bool TryChargePoll(TimeSpan took)
    {
        if (_poll is not var (sender, isEarly))
            return false;
        _poll = null;
        _execution += took;
        shares.Clients.ChargeScheduledWork(took, SurchargeFor(took));
        if (isEarly && shares.Clients.Charge(sender, took, SurchargeFor(took)) > TimeSpan.Zero)
            Overdrawn.Add(sender);
        return true;
    }

    private void BeginRound() => (_roundBegan, _accounted) = (_time.GetTimestamp(), TimeSpan.Zero);

    /// <summary>Returns a request's part of the time in which its batch has waited for other replicas or for the disk.</summary>
    /// <remarks>
    /// That part is at most the request's own time. So it covers slower replicas, and those that run a draft after the
    /// others, but neither a slow network nor a faulty primary can make a cheap request costly.
    /// </remarks>
    private TimeSpan TakeFromRound(TimeSpan execution)
    {
        var part = TimeSpans.Min(
            execution,
            TimeSpans.Max(TimeSpan.Zero, _time.GetElapsedTime(_roundBegan) - _accounted)
        );
        _accounted += part;
        return part;
    }

    /// <remarks>
    /// The cost of batches and checkpoints is distributed over requests in proportion to their execution time. A
    /// request's size would be the wrong measure, because a small request can change thousands of stored values, which
    /// the next checkpoint must hash and write.
    /// </remarks>
    private TimeSpan SurchargeFor(TimeSpan execution) => execution * (_overhead / _execution);

    private void NoteCost(in Account account, TimeSpan cost)
    {
        if (cost > _costliest.Cost)
            _costliest = (account, cost);
    }

    private sealed record EndedServiceJob(ServiceJob Job, Dictionary<RequestId, TimeSpan> Times);
}

using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Checkers;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Network;
using OrleansPbft.Simulator.Tracing;

namespace OrleansPbft.Simulator;

/// <summary>One run. In the safety phase the network is as bad as the plan says. In the liveness
/// phase it is good, and everything must complete.</summary>
internal sealed class SimulationRun : IDisposable
{
    // Far more than any healthy run needs. A run with more events is stuck in a loop.
    private const long MaxEvents = 5_000_000;

    private static readonly TimeSpan LivenessPhase = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan Afterwards = TimeSpan.FromSeconds(2);

    // After this many rounds of requests, there are pauses between them, so that a replica can repair its state.
    private const int RoundsAtFullSpeed = 200;
    private static readonly TimeSpan Breather = TimeSpan.FromMilliseconds(50);

    // How long replicas that are behind may take to catch up after all clients have their answers: two time-outs at
    // their upper limit, and some more.
    private static readonly TimeSpan SettlingPhase = TimeSpan.FromSeconds(30);

    private readonly SimulationPlan _plan;
    private readonly SimulationReport _report = new();
    private readonly VirtualTime _time = new();
    private readonly CheckedObserver _observer;
    private readonly TraceObserver? _trace;
    private readonly SimulatedCluster _cluster;
    private readonly FaultSchedule _faults;
    private readonly SimulatedClient[] _clients;
    private readonly FaultyClient[] _faultyClients;
    private readonly Workload _workload;
    private readonly Prng _random;
    private int _services; // how many service instances have been created

    private SimulationRun(SimulationPlan plan, Action<string>? trace, Observer? observer)
    {
        _plan = plan;
        _random = new Prng(plan.Seed ^ 0x5851F42D4C957F2D);
        var links = new RandomLinks(
            _random.Fork(),
            plan.Conditions,
            plan.Options.Cluster.Replicas + plan.Clients + plan.FaultyClients,
            _report
        );
        SimulatedWire wire =
            !plan.IsSigned ? new PlainWire(plan.Options)
            : plan.Changes.HasMacs == true ? new MacWire(plan.Options, _time, _report)
            : new SignedWire(plan.Options);
        _observer = new(plan, wire.Cluster, _time, _report);
        if (wire is MacWire)
            _report.Count(Occurrence.RunsWithMacs);
        if (trace is not null)
        {
            _trace = new(_time, plan.Options.Cluster.Replicas, trace) { ShowsArrivals = true };
            for (var i = 0; i < plan.Clients + plan.FaultyClients; i++)
                _trace.RegisterClient(wire.ClientOf(i), i);
        }

        Observer[] observers = [.. new[] { _trace, observer, _observer }.OfType<Observer>()];
        var disks = new Prng(plan.Seed ^ 0xA0761D6478BD642F);
        _cluster = new(
            plan.Options,
            _time,
            wire,
            links,
            plan.Clients + plan.FaultyClients,
            observers is [var only] ? only : new ObserverGroup(observers),
            _report,
            id => new ForeignCultureService(new KeyValueStore(), id.Index + _services++),
            id => plan.Loops[id.Index],
            id =>
                plan.Disks is null
                    ? new SimulatedDisk(_time, plan.StateWriting)
                    : new JournalDisk(wire.Cluster, id, plan.Disks, disks.Fork())
        );
        _clients =
        [
            .. Enumerable
                .Range(0, plan.Clients)
                .Select(i => new SimulatedClient(_cluster, i, plan.ClientOptions, plan.MaxInFlight, ClockErrorOf(i))),
        ];
        _workload = new(_random.Fork(), plan.MaxValueBytes);
        _faultyClients =
        [
            .. Enumerable
                .Range(plan.Clients, plan.FaultyClients)
                .Select(i => new FaultyClient(
                    _cluster,
                    i,
                    _clients,
                    new(_random.Fork(), plan.MaxValueBytes),
                    _random.Fork()
                )),
        ];
        _faults = new(plan, _cluster, links, _clients, _random, _trace);
    }

    /// <summary>Runs the plan of a seed and checks every property.</summary>
    /// <returns>What happened in the run, and how often.</returns>
    /// <exception cref="SimulationFailedException">
    /// A property does not hold. The message says how to run it again.
    /// </exception>
    public static SimulationReport Execute(ulong seed) => Execute(SimulationPlan.Draw(seed));

    /// <summary>Runs a plan and checks every property.</summary>
    /// <param name="plan">The plan.</param>
    /// <param name="trace">Gets everything that happens, line by line; may be null.</param>
    /// <param name="observer">Sees everything before the checkers do; may be null.</param>
    /// <returns>What happened in the run, and how often.</returns>
    /// <exception cref="SimulationFailedException">
    /// A property does not hold. The message says how to run it again.
    /// </exception>
    public static SimulationReport Execute(SimulationPlan plan, Action<string>? trace = null, Observer? observer = null)
    {
        ArgumentNullException.ThrowIfNull(plan);
        try
        {
            using var run = new SimulationRun(plan, trace, observer);
            try
            {
                return run.Execute();
            }
            finally
            {
                run._trace?.Flush();
            }
        }
        catch (Exception failure)
        {
            throw Failure(plan, failure);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _cluster.Dispose();

    internal static SimulationFailedException Failure(SimulationPlan plan, Exception cause) =>
        new(
            $"""
            {cause.Message}
            {plan}
            Replay: {plan.Replay}
            """,
            cause
        );

    private bool IsDone => Array.TrueForAll(_clients, static client => client.IsDone);

    /// <summary>True if all correct replicas have executed everything that was agreed, and nothing waits.</summary>
    private bool IsSettled =>
        Correct.All(replica =>
            replica.Machine.LastExecuted.Value == _observer.History.Count
            && !IsOwedProgress(replica)
            && replica.Machine is { Condition: ReplicaCondition.Normal, IsStateDamaged: false }
        );

    private IEnumerable<SimulatedReplica> Correct => _faults.Correct;

    /// <summary>True if no more than f replicas are faulty. Then everything must complete.</summary>
    private bool OwesLiveness => _plan.Faults.Count <= _plan.Options.Cluster.MaxFaulty;

    /// <summary>True if a replica has pending requests that the protocol guarantees to resolve.</summary>
    /// <remarks>
    /// There is no guarantee if the primary is faulty and at most f correct replicas have the request. That can last if
    /// the client has stopped retransmitting after a refusal that the replicated state does not record, such as
    /// <see cref="ReplyStatus.ExpiryTooFar"/>.
    /// </remarks>
    private bool IsOwedProgress(SimulatedReplica replica)
    {
        var cluster = _plan.Options.Cluster;
        return replica.Machine.Pending > 0
            && (
                Correct.Any(correct => correct.Id == cluster.PrimaryOf(replica.Machine.View))
                || Correct.Count(static correct => correct.Machine.Pending > 0) > cluster.MaxFaulty
            );
    }

    private SimulationReport Execute()
    {
        if (_plan.Disks is not null)
            _report.Count(Occurrence.DurableRuns);
        _cluster.Start();
        _faults.Start();
        PlanShadows(new(_plan.Seed ^ 0x5AAD_0125));
        foreach (var client in _faultyClients)
            client.Start();
        foreach (var client in _clients)
            SubmitAll(client);
        RunUntil(VirtualTime.Start.Plus(_plan.SafetyPhase), orUntilDone: false);
        _trace?.Note("-- the network is good from here on");
        _faults.Heal();

        foreach (var client in _clients)
        {
            for (var i = 0; i < _plan.RequestsAfterHealing; i++)
                client.Submit(_workload.Draw(_plan.MaxOperationsPerRequest));
        }

        var deadline = _time.Now.Plus(LivenessPhase);
        while (!IsDone && OwesLiveness && _time.Now < deadline)
            RunUntil(_time.Now.Plus(Afterwards), orUntilDone: true);
        AskUntilReturned(deadline);
        foreach (var client in _faultyClients)
            client.Stop();
        RunUntil(_time.Now.Plus(Afterwards), orUntilDone: false);
        deadline = _time.Now.Plus(SettlingPhase);
        while (OwesLiveness && !IsSettled && _time.Now < deadline)
            RunUntil(_time.Now.Plus(Afterwards), orUntilDone: false);
        CheckLiveness();
        if (_plan.Disks is not null)
            CheckNothingIsLost();
        _observer.CheckHistory();

        _report.Elapsed = _time.Elapsed;
        _report.Events = _time.Events;
        _report.TraceHash = _cluster.Network.TraceHash;
        // Real signatures differ from run to run, so the disks are hashed only in runs without signatures.
        if (!_plan.IsSigned)
            _report.TraceHash ^= _cluster.Replicas.Aggregate(0UL, static (hash, replica) =>
                (hash * 31) + replica.Disk.Hash
            );
        return _report;
    }

    /// <summary>
    /// Schedules checks, at random moments, that a correct replica would recover if it crashed right then.
    /// </summary>
    private void PlanShadows(Prng random)
    {
        for (var i = random.Between(1, 4); i > 0; i--)
        {
            var replica = _cluster.Replicas[random.Between(0, _cluster.Replicas.Count - 1)];
            if (_plan.IsFaulty(replica.Id))
                continue;
            _time.After(random.Between(TimeSpan.Zero, _plan.SafetyPhase), () =>
            {
                if (!replica.IsCrashed)
                    _observer.Shadows.Check(replica, _time.Now);
            });
        }
    }

    /// <summary>
    /// A replica needs traffic to notice that its state is corrupt. So clients send requests until it is repaired, and
    /// some more after that.
    /// </summary>
    /// <remarks>
    /// After a while there are pauses between the requests. A replica on a slower machine could never catch
    /// up with a load that does not end, and the protocol does not promise that it does.
    /// </remarks>
    private void AskUntilReturned(Instant deadline)
    {
        var rounds = 0;
        var more = _plan.RequestsAfterHealing;
        while (more > 0 && _plan.DiskLoss is not null && OwesLiveness && _time.Now < deadline)
        {
            if (_faults.HasReturned)
                more--;
            foreach (var client in _clients)
                client.Submit(_workload.Draw(_plan.MaxOperationsPerRequest));
            while (!IsDone && _time.Now < deadline)
                RunUntil(_time.Now.Plus(Afterwards), orUntilDone: true);
            if (++rounds > RoundsAtFullSpeed && !_faults.HasReturned)
                RunUntil(_time.Now.Plus(Breather), orUntilDone: false);
        }
    }

    private void SubmitAll(SimulatedClient client)
    {
        for (var i = 0; i < _plan.RequestsPerClient; i++)
        {
            var isRead = _random.Chance(_plan.ReadsPerMille);
            var operations = isRead
                ? _workload.DrawRead(_plan.MaxOperationsPerRequest)
                : _workload.Draw(_plan.MaxOperationsPerRequest);
            if (_plan.SpreadsRequests)
                _time.After(_random.Between(TimeSpan.Zero, _plan.SafetyPhase), Ask);
            else
                Ask();

            void Ask()
            {
                if (isRead)
                    client.Read(operations);
                else
                    client.Submit(operations);
            }
        }
    }

    /// <summary>
    /// The offset of a client's wall clock. Every second client is an hour off, and must learn the time from the
    /// cluster's replies.
    /// </summary>
    private static TimeSpan ClockErrorOf(int client) =>
        TimeSpan.FromHours(
            (client % 4) switch
            {
                1 => -1,
                3 => 1,
                _ => 0,
            }
        );

    private void RunUntil(Instant until, bool orUntilDone)
    {
        var maxEvents = MaxEvents * Math.Max(1, (long)_plan.SafetyPhase.TotalMinutes);
        while (!(orUntilDone && IsDone) && _time.RunNext(until))
        {
            if (_time.Events > maxEvents)
                throw new SimulationFailedException($"Liveness: still busy after {maxEvents} events.");
        }
    }

    /// <summary>Checks that every correct replica's store has everything that was
    /// acknowledged, exactly once, and that a client can read it.</summary>
    private void CheckNothingIsLost()
    {
        if (!OwesLiveness)
            return;
        var final = new FinalStateChecker(_observer.History, _plan.Options, _report);
        foreach (var replica in Correct)
            final.Check(replica);
        foreach (var key in Workload.Keys)
            _clients[0].Read(KeyValueOperation.Get(key));
        RunUntil(_time.Now.Plus(LivenessPhase), orUntilDone: true);
        if (!IsDone)
            throw new SimulationFailedException("Liveness: the last reads are not answered.");
    }

    /// <summary>
    /// Checks that every request was answered and all correct replicas are in the same state. This is promised only if
    /// no more than f replicas are faulty.
    /// </summary>
    private void CheckLiveness()
    {
        if (!OwesLiveness)
            return;

        foreach (var client in _clients)
        {
            if (!client.IsDone)
                throw new SimulationFailedException(
                    $"Liveness: client {client.Number} still waits for {client.Outstanding} requests."
                );
        }

        foreach (var replica in Correct)
        {
            if (replica.Machine.LastExecuted.Value != _observer.History.Count)
            {
                throw new SimulationFailedException(
                    $"Liveness: {replica.Id} executed up to {replica.Machine.LastExecuted}, others to n{_observer.History.Count}."
                );
            }

            if (replica.Machine.Snapshot().Condition != ReplicaCondition.Normal)
            {
                throw new SimulationFailedException(
                    $"Liveness: {replica.Id} is {replica.Machine.Snapshot().Condition}."
                );
            }

            if (IsOwedProgress(replica))
            {
                throw new SimulationFailedException(
                    $"Liveness: at {replica.Id} {replica.Machine.Pending} requests wait, yet all are answered."
                );
            }

            if (replica.Machine.IsStateDamaged)
                throw new SimulationFailedException($"Liveness: {replica.Id} has not repaired its rows.");

            _observer.Digested(replica);
            _observer.Storage.CheckAtEnd(replica);
        }

        foreach (var replica in Correct)
            _observer.Storage.CheckSnapshots(replica, span => RunUntil(_time.Now.Plus(span), orUntilDone: false));
    }
}

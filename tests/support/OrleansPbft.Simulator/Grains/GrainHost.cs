using OrleansPbft.Core;
using OrleansPbft.GrainStore;
using OrleansPbft.Node;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Simulator.Endorsements;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Grains;

/// <summary>
/// Runs the grains of one replica with the real runtime, in virtual time. It decides what noise each transaction gets
/// there, how long it takes, and whether it is abandoned.
/// </summary>
/// <remarks>No other class of the simulator uses the runtime's service or its rows.</remarks>
internal sealed class GrainHost : IServiceThread, ICallMonitor
{
    /// <summary>All Byzantine replicas forge the same outcome, so that their endorsements agree.</summary>
    private const int ForgedNoise = -1;

    private const int CrashAfterDraftPerMille = 20;

    /// <summary>Scheduled work is retried until the replicas agree, so it is sound after so many disputes.</summary>
    private const int MaxDisputes = 3;

    private const string Hanging = "The call hangs.";

    private static readonly string[] RowsOfWork =
    [
        .. WorkStore
            .Rows.Except(FailedWorkStore.Rows)
            .Concat(OutboxStore.Rows)
            .Select(static kind => kind.Prefix)
            .Where(static prefix => prefix.EndsWith('/')),
    ];

    /// <summary>When a call is abandoned. This is more than twice the time-outs of a view.</summary>
    private static readonly TimeSpan TimeLimit = TimeSpan.FromMilliseconds(700);

    private readonly EpochRun _run;
    private readonly SimulatedSilo _silo;
    private readonly ReplicaProbe _replica;
    private readonly GrainWorkload _grains;
    private readonly ReplicatedGrainService _service;
    private SequenceNumber _compared; // with the log of transactions
    private ServiceJob? _job;
    private TimeSpan _duration; // of the job's calls so far

    public GrainHost(EpochRun run, SimulatedSilo silo, ReplicaProbe replica, WorkClock clock)
    {
        _run = run;
        _silo = silo;
        _replica = replica;
        _grains = run.Grains!;
        var epoch = replica.File.Current;
        _service = new(_grains.ClassesOf(silo.Version), clock)
        {
            Options = epoch.Options,
            Members = new([.. epoch.Members.Select(static member => member.Name)], epoch.Membership.Replicas),
        };
    }

    public IReplicatedService Service => _service;

    /// <summary>True if the replica has all transactions that any replica has executed.</summary>
    public bool IsUpToDate => _compared >= _grains.Log.LastChanged;

    private bool HasState => !((IReplicaState)_replica.Machine).NeedsState;

    /// <summary>True while the replica computes outcomes that no correct replica computes.</summary>
    public bool Forges { get; set; }

    /// <summary>After one slow call some replicas skip the rest of the draft, and after two all do.</summary>
    public bool IsOverdue => _duration > TimeLimit * 0.85;

    /// <summary>Lists the requests that wait for this replica's member.</summary>
    public IEnumerable<OutboxRequest> ReadOutbox() =>
        HasState && _compared == _replica.Machine.LastExecuted && _service.Waiting.ContainsKey(_silo.Name)
            ? new OutboxStore(_service.Values).For(_silo.Name, after: default)
            : [];

    /// <summary>Lists the keys that exist only while scheduled work or a request of the outbox waits.</summary>
    public string[] ListRowsOfWork() =>
        [.. RowsOfWork.SelectMany(prefix => _service.Values.Keys(prefix).Select(key => prefix + key))];

    public FailedWorkCount FailedWork => _service.FailedWork;

    public void CompareAllAssets() => _grains.Queries.Compare(_service.Inspect, _compared, _silo.Version, isAll: true);

    /// <summary>Lists what the classes cannot read in the state with which an upgrade begins.</summary>
    public IReadOnlyList<string> FindLosses(StateSnapshot state) =>
        _service.FindLosses(state.OpenTables()[1 + Array.IndexOf(_replica.Services, _service)]);

    public void OnRequest(RequestId request) { }

    public void Start(ServiceJob job, ICallMonitor monitor, Action onEnded)
    {
        _job = job;
        _duration = TimeSpan.Zero;
        After(_run.Random.Between(TimeSpan.Zero, TimeSpan.FromMilliseconds(3)), () =>
        {
            Run(job);
            After(_duration, () =>
            {
                _job = null;
                onEnded();
            });
        });
    }

    /// <summary>Counts the cases that a step has covered, and sometimes crashes a primary that sends a draft.</summary>
    public void OnStepped(in Input input, ReadOnlySpan<Effect> effects)
    {
        CompareWithModel();
        if (input.Kind == InputKind.Outcomes)
            _run.Report.Count(EndorsementWitness.OutcomesFetched);
        if (input.PeerMessage is FetchedBatch { Batch.Outcome: not null })
            _run.Report.Count(EndorsementWitness.EndorsedBatchesFetched);
        foreach (ref readonly var effect in effects)
        {
            switch (effect.Kind)
            {
                case EffectKind.InformLeader
                    when input.Kind == InputKind.LeaderReplaced && effect.LeaderUpdate.Draft is not null:
                    _run.Report.Count(EndorsementWitness.DraftsTakenOver);
                    break;
                case EffectKind.Report when effect.Event.Kind == ProtocolEventKind.ViewEntered && _job is not null:
                    _run.Report.Count(EndorsementWitness.ViewChangesInTrial);
                    break;
                case EffectKind.Broadcast when !effect.IsVote:
                    OnBroadcast(effect.Message);
                    break;
                case EffectKind.Send
                    when effect is { IsVote: false, Message: Draft draft } && effect.To == draft.Sender:
                    _run.Report.Count(EndorsementWitness.LargeDrafts);
                    OnBroadcast(draft);
                    break;
            }
        }
    }

    /// <inheritdoc cref="IMachine.Begin"/>
    public int Begin(Attempt attempt)
    {
        if (Forges)
        {
            _run.Report.Count(EndorsementWitness.ForgedOutcomes);
            return ForgedNoise;
        }

        var sequence = _replica.Machine.LastExecuted.Next;
        var disputes = _grains.Outcomes.DisputesOf(attempt.Name).Count(disputed => disputed < sequence);
        var kind = attempt.Trigger != Trigger.Client && disputes >= MaxDisputes ? CallKind.Deterministic : attempt.Kind;
        var noise = kind switch
        {
            CallKind.CoinToss or CallKind.Flaky => _run.Random.Between(0, 1),
            CallKind.Random => _run.Random.Between(0, 1 << 30),
            _ => 0,
        };
        var hangs = kind == CallKind.Hangs || (kind == CallKind.Flaky && _run.Random.Chance(500));
        if (hangs)
        {
            _duration += TimeLimit;
            _job!.Abandon(Hanging); // the grain goes on, like a thread that wakes up later
        }
        else if (kind == CallKind.Slow)
        {
            _duration += _run.Random.Between(TimeLimit * 0.7, TimeLimit);
        }

        if (!_run.Faulty.Contains(_replica.Epoch, _silo))
            _grains.Outcomes.Tried(attempt, sequence, hangs ? null : noise);
        return noise;
    }

    private void OnBroadcast(IPeerMessage message)
    {
        if (message is PrePrepare { Batch.Outcome: { FailsNext: true, Outcomes.IsEmpty: false } })
            _run.Report.Count(EndorsementWitness.FailuresAfterPrefix);
        if (message is not Draft)
            return;
        if (_replica.Machine.Condition == ReplicaCondition.Behind)
            _run.Report.Count(EndorsementWitness.DraftsOfLaggingPrimary);
        if (_run.IsHealed || !_run.Random.Chance(CrashAfterDraftPerMille))
            return;
        _run.Report.Count(EndorsementWitness.CrashesWithOpenDraft);
        After(TimeSpan.FromMicroseconds(1), _silo.Crash);
    }

    private void Run(ServiceJob job)
    {
        // A draft's digest covers signatures, which are random. The grains' random numbers must follow from the seed.
        if (job is Trial trial)
            trial.SeedAt = position => new Prng((ulong)HashOf(trial, position)).Next();
        var earlier = job.Problem;
        _grains.Running = this;
        job.Run(this);
        _grains.Running = null;
        _run.Checker.Require(
            job.Problem == earlier || job.Problem == Hanging,
            $"Runtime: {_silo.Name} has abandoned a call. {job.Problem}"
        );

        static long HashOf(Trial trial, int position) =>
            AccountState.Mix(trial.Draft.Timestamp.Microseconds, $"{trial.Sequence.Value} {position}");
    }

    private void CompareWithModel()
    {
        var executed = _replica.Machine.LastExecuted;
        if (executed <= _compared || !HasState)
            return;
        _grains.Log.Compare(_silo.Name, _replica.File.Current, _compared, executed, ReadEvents);

        // A replica that has skipped batches has a state from its disk, a peer or the last epoch.
        if (executed != _compared.Next || _run.Random.Chance(100))
        {
            _grains.Queries.Compare(_service.Inspect, executed, _silo.Version, isAll: false);
            RequireKindsOfRows();
        }

        _compared = executed;
    }

    private void RequireKindsOfRows()
    {
        var unknown = _service.Values.Keys("~").FirstOrDefault(static key => GrainRows.KindOf($"~{key}") is null);
        _run.Checker.Require(unknown is null, $"Register: no feature declares the kind of the row ~{unknown}.");
    }

    private List<GrainEventDocument> ReadEvents(EventPosition? after)
    {
        var page = new GrainStore.EventLog(_service.Values, nameof(Account)).Read(key: null, after);
        _run.Checker.Require(!page.IsExpired, $"One state: {_silo.Name} lacks the event at {after}.");
        return [.. page.Events, .. page.HasMore ? ReadEvents(page.Position) : []];
    }

    /// <summary>Plans an action that is dropped if the replica crashes or leaves its epoch first.</summary>
    private void After(TimeSpan delay, Action action) => _run.Time.After(delay, () =>
        {
            if (_silo.Replica == _replica)
                action();
        });
}

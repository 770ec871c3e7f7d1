using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Endorsements;

/// <summary>
/// Runs one replica's trials of the <see cref="ScriptedService"/> in virtual time. It decides what each call computes
/// there, how long the call takes, and whether it is abandoned.
/// </summary>
internal sealed class ScriptedHost : IServiceThread, ICallMonitor
{
    /// <summary>All Byzantine replicas forge the same outcome, so that their endorsements agree.</summary>
    private const long ForgedNoise = -1;

    private const int CrashAfterDraftPerMille = 20;

    /// <summary>When a call is abandoned. This is more than twice the time-outs of a view.</summary>
    private static readonly TimeSpan TimeLimit = TimeSpan.FromMilliseconds(700);

    private readonly EpochRun _run;
    private readonly SimulatedSilo _silo;
    private readonly ReplicaProbe _replica;
    private readonly OutcomeChecker _checker;
    private ServiceJob? _job;
    private TimeSpan _duration; // of the job's calls so far

    public ScriptedHost(EpochRun run, SimulatedSilo silo, ReplicaProbe replica, OutcomeChecker checker)
    {
        _run = run;
        _silo = silo;
        _replica = replica;
        _checker = checker;
        Service = new() { OnRun = RunCall, OnSettled = checker.Settled };
    }

    public ScriptedService Service { get; }

    /// <summary>True while the replica computes outcomes that no correct replica computes.</summary>
    public bool Forges { get; set; }

    /// <summary>After one slow call some replicas skip the rest of the draft, and after two all do.</summary>
    public bool IsOverdue => _duration > TimeLimit * 0.85;

    public void OnRequest(RequestId request) { }

    public void Start(ServiceJob job, ICallMonitor monitor, Action onEnded)
    {
        _job = job;
        _duration = TimeSpan.Zero;
        After(_run.Random.Between(TimeSpan.Zero, TimeSpan.FromMilliseconds(3)), () =>
        {
            job.Run(this);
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
            }
        }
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

    private long RunCall(ScriptedCall call, SequenceNumber sequence, long before)
    {
        _run.Checker.Require(_job is not null, $"One state: {_silo.Name} runs {call} outside of a trial.");
        if (Forges)
        {
            _run.Report.Count(EndorsementWitness.ForgedOutcomes);
            return ForgedNoise;
        }

        var noise = call.Kind switch
        {
            CallKind.CoinToss or CallKind.Flaky => _run.Random.Between(0, 1),
            CallKind.Random => _run.Random.Between(0, 1 << 30),
            _ => 0,
        };
        var hangs = call.Kind == CallKind.Hangs || (call.Kind == CallKind.Flaky && _run.Random.Chance(500));
        if (hangs)
        {
            _duration += TimeLimit;
            _job.Abandon("The call hangs.");
        }
        else if (call.Kind == CallKind.Slow)
        {
            _duration += _run.Random.Between(TimeLimit * 0.7, TimeLimit);
        }

        if (!_run.Faulty.Contains(_replica.Epoch, _silo))
            _checker.Tried(call, sequence, before, hangs ? null : ScriptedService.NextHash(before, call, noise));
        return noise;
    }

    /// <summary>Plans an action that is dropped if the replica crashes or leaves its epoch first.</summary>
    private void After(TimeSpan delay, Action action) => _run.Time.After(delay, () =>
        {
            if (_silo.Replica == _replica)
                action();
        });
}

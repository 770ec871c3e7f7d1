using OrleansPbft.Core;
using OrleansPbft.Simulator.Checkers;
using OrleansPbft.Simulator.Checkers.Linearizability;
using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator;

/// <summary>Passes the events of a simulation to the checkers, and counts the events for the report.</summary>
internal sealed class CheckedObserver : Observer
{
    private readonly SimulationPlan _plan;
    private readonly SimulationReport _report;
    private readonly AgreementChecker _agreement;
    private readonly AgreedTimeChecker _agreedTime;
    private readonly StateDigestChecker _digests;
    private readonly ValidityChecker _validity = new();
    private readonly AtMostOnceChecker _atMostOnce = new();
    private readonly AccusationChecker _accusations;
    private readonly BoundsChecker _bounds;
    private readonly RealTimeChecker _realTime = new();
    private readonly DoubleVoteChecker _doubleVotes;
    private readonly ViewChangeVotesChecker _accounts;
    private readonly ViewSynchronizationChecker _viewSynchronization;
    private readonly ReplyChecker _replies;
    private readonly LinearizabilityChecker _linearizability;
    private readonly VirtualTime _time;
    private readonly Dictionary<RequestId, ClientCall> _calls = [];
    private readonly Dictionary<(ClientId Client, long Number), ClientCall> _reads = [];
    private readonly Dictionary<RequestId, List<(Request Request, ClientCall Call)>> _madeUp = [];

    // The operations that each replica's service has applied, until an effect reports their batch. Effects are seen
    // only after their step, which may execute a batch, restore a state, and execute the same batch again. The number
    // of restores distinguishes the two executions.
    private readonly Dictionary<ReplicaId, List<(int Restores, OperationContext Context, byte[] Operation)>> _applied =
    [];
    private readonly Dictionary<ReplicaId, int> _restores = []; // counts the restores seen in effects so far
    private readonly HashSet<ReplicaId> _startedWithoutState = [];
    private readonly Dictionary<ReplicaId, HashSet<SequenceNumber>> _prePrepared = [];
    private readonly Dictionary<ReplicaId, HashSet<SequenceNumber>> _prepared = [];
    private readonly Dictionary<ReplicaId, SequenceNumber> _digested = [];
    private readonly HashSet<(ReplicaId Replica, RequestId Request)> _answered = [];
    private readonly HashSet<ReplicaId> _doubted = [];
    private readonly HashSet<Checkpoint> _rotten = []; // CHECKPOINTs that honest replicas sent about a corrupt state
    private long _viewsEntered; // the latest view that an honest replica entered
    private bool _wasSuspected;
    private bool _wasLeft;

    public CheckedObserver(SimulationPlan plan, ClusterId cluster, VirtualTime time, SimulationReport report)
    {
        _time = time;
        _plan = plan;
        _report = report;
        _agreement = new(report);
        _agreedTime = new(plan.Options, [.. plan.Loops.Where((_, i) => IsHonest(new(i)))]);
        _digests = new(report);
        _accusations = new(MustBeRight, report);
        _bounds = new(plan.Options);
        _replies = new(report);
        _linearizability = new(report);
        _doubleVotes = new(report);
        _accounts = new(report);
        _viewSynchronization = new(plan.Options.Cluster, IsHonest);
        Storage = new(plan.Options, report);
        Shadows = new(plan.Options, cluster, _accounts, Storage, report);
        for (var i = 0; i < plan.Options.Cluster.Replicas; i++)
        {
            _applied[new(i)] = [];
            _restores[new(i)] = 0;
            _prePrepared[new(i)] = [];
            _prepared[new(i)] = [];
            _digested[new(i)] = SequenceNumber.Zero;
        }
    }

    /// <summary>The batches that the cluster agreed on.</summary>
    public IReadOnlyList<Batch> History => _agreement.History;

    /// <summary>Checks what a replica would recover after a crash, by starting a copy from its disk.</summary>
    public ShadowChecker Shadows { get; }

    /// <summary>Checks that the stored state of a correct replica stays complete and correct.</summary>
    public StorageChecker Storage { get; }

    public bool IsHonest(ReplicaId replica) =>
        _plan.Faults.TryGetValue(replica, out var fault) ? fault.IsHonest() : !_plan.IsFaulty(replica);

    /// <summary>True if the replica is honest and its state never becomes corrupt.</summary>
    private bool MustBeRight(ReplicaId replica) =>
        IsHonest(replica) && !(_plan.DiskLoss is { IsCorruption: true } rot && rot.Replica == replica);

    /// <summary>After the run, compares the results that clients accepted with the agreed order,
    /// and with what a single store could have returned.</summary>
    public void CheckHistory()
    {
        if (_report[Occurrence.TransfersCompleted] > 0)
            _report.Count(Occurrence.RunsWithTransfer);
        if (_viewsEntered > 0)
            _report.Count(Occurrence.RunsWithViewChange);
        if (_viewsEntered > 1)
            _report.Count(Occurrence.RunsWithSeveralViewChanges);
        if (_wasSuspected && !_wasLeft)
            _report.Count(Occurrence.RunsWithSuspicionOnly);
        _replies.Check(History, _plan.Options);
        _linearizability.Check();
    }

    public override void OnEffect(SimulatedReplica replica, in Effect effect)
    {
        if (effect.Kind == EffectKind.Persist && IsHonest(replica.Id))
            _viewSynchronization.Writes(replica.Id, effect.Record);
        switch (effect.Kind)
        {
            case EffectKind.Report:
                OnReported(replica, effect.Event);
                break;
            case EffectKind.Accuse when IsHonest(replica.Id):
                _accusations.Accused(replica.Id, effect.Evidence);
                break;
            case EffectKind.Broadcast
                when !effect.IsVote && effect.Message is Checkpoint own && replica.Service.IsCorrupted:
                _rotten.Add(own);
                break;
            case EffectKind.Broadcast when !effect.IsVote && effect.Message is Checkpoint own && IsHonest(replica.Id):
                _digests.Digested(replica.Id, own.Sequence, own.Digest);
                break;
            case EffectKind.Broadcast when !effect.IsVote && effect.Message is Status:
                _report.Count(Occurrence.StatusesSent);
                break;
            case EffectKind.Persist
                when effect.Record is { Kind: JournalRecordKind.ViewLeft, Subject: ViewChange own }
                    && IsHonest(replica.Id):
                _accounts.Made(replica.Id, own);
                break;
            case EffectKind.Persist
                when effect.Record is { Kind: JournalRecordKind.ViewEntered, Subject: NewView entered }
                    && IsHonest(replica.Id):
                _accounts.Shown(entered); // a Byzantine primary may have sent a different NEW-VIEW
                break;
            case EffectKind.Persist
                when effect.Record is { Kind: JournalRecordKind.StateFetched, Subject: StateSnapshot restored }
                    && IsHonest(replica.Id)
                    && _restores[replica.Id] < replica.Service.Restores:
                OnRestored(replica.Id, restored);
                break;
            case EffectKind.Send when effect.Message is Chunks { Items: [.., var last] } && IsHonest(replica.Id):
                _report.Count(Occurrence.ChangeSetsSent, last.Id.Kind == ChunkKind.Changes ? 1 : 0);
                _report.Count(Occurrence.ChunksContinued, last.Offset > 0 ? 1 : 0);
                break;
            case EffectKind.Relay when effect.Request is not null:
                _report.Count(Occurrence.RequestsRelayed);
                break;
        }
    }

    public override void OnStateReported(SimulatedReplica replica, in ProtocolEvent what)
    {
        if (!_plan.IsFaulty(replica.Id))
            Storage.Reported(replica, what);
    }

    public override void OnApplied(
        SimulatedReplica replica,
        in OperationContext context,
        ReadOnlySpan<byte> operation
    ) => _applied[replica.Id].Add((replica.Service.Restores, context, operation.ToArray()));

    public override void OnSent(int from, ReplicaSet to, in Input message)
    {
        if (message.Kind == InputKind.NewView)
            _accounts.Shown(message.NewView);
        if (from >= _plan.Options.Cluster.Replicas || !IsHonest(new(from)))
            return;
        // A CHECKPOINT of a corrupt state is no double vote, although the repaired replica may later sign another
        // digest.
        if (message.Kind == InputKind.Checkpoint && _rotten.Contains(message.Checkpoint))
            return;
        _doubleVotes.Sent(new(from), message);
        _accounts.Sent(new(from), message);
        Shadows.Sent(new(from), message);
    }

    public override void OnRestarted(SimulatedReplica replica, IEnumerable<JournalRecord> records)
    {
        _report.Count(Occurrence.Restarts);
        Shadows.Restarted(replica.Id);
        Storage.Restarted(replica.Id);
        if (replica.Machine.LastExecuted > SequenceNumber.Zero)
            _report.Count(Occurrence.RestartsFromSnapshot);
        if (replica.Machine is { IsActive: true, View.Number: > 0 })
            _report.Count(Occurrence.RestartsInLaterView);
        if (replica.Disk is JournalDisk { Torn: not null })
            _report.Count(Occurrence.TornTailsCut);
        if (replica.Disk is JournalDisk { HasSnapshot: true })
            _report.Count(Occurrence.SnapshotsRecovered);
        if (_doubted.Contains(replica.Id))
            _report.Count(Occurrence.RestartsAfterDoubt);
        var executed = replica.Machine.LastExecuted;
        _applied[replica.Id].Clear();
        _restores[replica.Id] = replica.Service.Restores;
        _startedWithoutState.Remove(replica.Id);
        if (!_plan.IsFaulty(replica.Id) && !Storage.CheckSaved(replica, replica.Disk.ReadAfterCrash()))
        {
            _startedWithoutState.Add(replica.Id);
            _report.Count(Occurrence.RestartsWithoutState);
        }

        _digested[replica.Id] = executed;
        _doubleVotes.Restarted(replica.Id);
        _accounts.Restarted(replica.Id);
        if (!IsHonest(replica.Id))
            return;
        _agreement.Restored(replica.Id, executed);
        _atMostOnce.Restarted(replica.Id, executed);
    }

    /// <remarks>This was a real crash, so the replica may have lost any record that was not flushed.</remarks>
    public override void OnRecovered(SimulatedReplica replica)
    {
        if (!_plan.IsFaulty(replica.Id) && !_startedWithoutState.Contains(replica.Id))
            Shadows.RequireRebuilt(replica.Id, replica.Machine.LastExecuted);
    }

    public override void OnStepped(SimulatedReplica replica, in Input input)
    {
        _bounds.Check(replica);
        _accounts.Stepped(replica.Id, input);
        if (replica.State.IsLost)
            _report.Count(Occurrence.StepsWithLostState);
        if (input.Kind == InputKind.StateSaved && input.Saved < replica.Machine.LastExecuted)
            _report.Count(Occurrence.StatesKeptLate);
        if (
            input.Kind == InputKind.Vote
            && !_prePrepared[replica.Id].Contains(input.Vote.Sequence)
            && input.Vote.Sequence > replica.Machine.LastExecuted
        )
        {
            _report.Count(Occurrence.VotesBeforeProposal);
        }

        if (
            replica.Leader.Queued > 0
            && replica.Leader.Outstanding < _plan.Options.Pipeline
            && _agreement.History.Count >= replica.Machine.StableCheckpoint.Value + _plan.Options.LogWindow
        )
            _report.Count(Occurrence.WindowFull);

        var executed = replica.Machine.LastExecuted;
        if (
            !_plan.ComparesEveryState
            || !IsHonest(replica.Id)
            || replica.Service.IsCorrupted
            || (executed == _digested[replica.Id] && !replica.State.IsLost)
        )
            return;
        _digested[replica.Id] = executed;
        if (replica.Machine.Snapshot().StateDigest is { } reported)
            _digests.Digested(replica.Id, executed, reported);
    }

    public override void OnReplied(SimulatedReplica replica, Reply reply)
    {
        if (reply.Status == ReplyStatus.Executed)
            Shadows.Replied(replica.Id, reply);
        if (reply.Status == ReplyStatus.Executed && !_answered.Add((replica.Id, reply.Request)))
            _report.Count(Occurrence.AnsweredFromCache);
    }

    public override void OnSubmitted(SimulatedClient client, Request request)
    {
        _validity.Submitted(request);
        _agreedTime.Submitted(request.Id, _time.Now);
        _realTime.Submitted(request.Id);
        _calls.Add(request.Id, AddCall(request));
    }

    public override void OnMadeUp(Request request)
    {
        _validity.Submitted(request);
        _agreedTime.Submitted(request.Id, _time.Now);

        // Several requests may have the same number, and any of them may have taken effect.
        // Nobody waits for them, so each is a call without an answer.
        if (!_madeUp.TryGetValue(request.Id, out var calls))
            _madeUp.Add(request.Id, calls = []);
        calls.Add((request, AddCall(request)));
    }

    public override void OnAccepted(SimulatedClient client, Request request, AcceptedReply accepted)
    {
        _replies.Accepted(request, accepted);
        switch (accepted.Reply.Status)
        {
            case ReplyStatus.Executed:
                _report.Count(Occurrence.ResultsAccepted);
                _realTime.Accepted(request.Id, accepted.Reply.Sequence);
                Complete(_calls[request.Id], accepted.Reply.Results);
                break;
            case ReplyStatus.SessionExpired:
                _report.Count(Occurrence.SessionsExpired);
                break;
            default:
                _report.Count(Occurrence.SessionsLost);
                break;
        }
    }

    public override void OnReadBegun(SimulatedClient client, Read read)
    {
        var call = new ClientCall(
            $"{read}",
            _time.Now.Microseconds,
            [.. read.Operations.Select(static operation => Workload.Describe(operation.Span))]
        );
        _reads.Add((read.Client, read.Number), call);
        _linearizability.Add(call);
    }

    public override void OnReadEnded(SimulatedClient client, Read read, AcceptedRead? accepted)
    {
        _report.Count(accepted is null ? Occurrence.ReadsOrdered : Occurrence.ReadsAccepted);
        if (accepted is null)
            return;
        var call = _reads[(read.Client, read.Number)];
        // Place the read after all operations of the last batch that it saw. A read needs this hint because it may be
        // the first call to reveal a version, and the search must then choose its position as for a write.
        call.Suggest((accepted.Sequence.Value << 16) + ushort.MaxValue);
        Complete(call, accepted.Results);
    }

    /// <summary>Compares the final state of a replica.</summary>
    public void Digested(SimulatedReplica replica)
    {
        // The run may have ended before the background job that hashes the last checkpoint, so do that work here.
        var state = replica.State;
        while (
            !state.IsLost
            && (state.SealedCheckpoint ?? (state.IsCheckpointDue ? state.SealCheckpoint() : null)) is { } builder
        )
            state.TryCompleteCheckpoint(builder.TryBuild(builder.Previous.Rows));
        _digests.Digested(replica.Id, replica.Machine.LastExecuted, state.ComputeDigest());
    }

    private ClientCall AddCall(Request request)
    {
        var call = new ClientCall(
            $"{request.Id}",
            _time.Now.Microseconds,
            [.. request.Operations.Select(static operation => Workload.Describe(operation.Span))]
        );
        _linearizability.Add(call);
        return call;
    }

    private ClientCall? CallOf(Request request)
    {
        if (_calls.TryGetValue(request.Id, out var call))
            return call;
        if (!_madeUp.TryGetValue(request.Id, out var calls))
            return null;
        _report.Count(Occurrence.FaultyRequestsExecuted);
        return calls.Find(candidate => SignedPart.Of(candidate.Request).SequenceEqual(SignedPart.Of(request))).Call;
    }

    private void Complete(ClientCall call, ReadOnlyMemory<byte> encoding)
    {
        if (!OperationResults.TryRead(encoding, out var results) || results.Length != call.Operations.Count)
        {
            throw new SimulationFailedException(
                $"Linearizability: {call.Name} was answered with what are not the results of its operations."
            );
        }

        ModelResult[] read =
        [
            .. results.Select(static result =>
                ModelResult.Of(result)
                ?? throw new SimulationFailedException("Linearizability: a result makes no sense.")
            ),
        ];
        call.Complete(_time.Now.Microseconds, read);
    }

    private void OnReported(SimulatedReplica replica, in ProtocolEvent what)
    {
        switch (what.Kind)
        {
            case ProtocolEventKind.PrePrepared:
                _prePrepared[replica.Id].Add(what.Sequence);
                break;
            case ProtocolEventKind.Prepared:
                _prepared[replica.Id].Add(what.Sequence);
                _accounts.Prepared(replica.Id, what.View, what.Sequence, what.Digest);
                break;
            case ProtocolEventKind.Executed when IsHonest(replica.Id):
                OnExecuted(replica, what);
                break;
            case ProtocolEventKind.CheckpointStable when IsHonest(replica.Id):
                _report.Count(Occurrence.CheckpointsStable);
                break;
            case ProtocolEventKind.RefusedBusy:
                _report.Count(Occurrence.RefusedBusy);
                break;
            case ProtocolEventKind.Resent:
                _report.Count(Occurrence.Resent);
                break;
            case ProtocolEventKind.TransferCompleted when IsHonest(replica.Id):
                _report.Count(Occurrence.TransfersCompleted);
                break;
            case ProtocolEventKind.StateDamaged or ProtocolEventKind.TransferStarted when !_plan.IsFaulty(replica.Id):
                Storage.BeganTransfer(replica, isRepair: what.Kind == ProtocolEventKind.StateDamaged);
                break;
            case ProtocolEventKind.StateRepaired when what.FetchedChunks > 0:
                _report.Count(Occurrence.RangesRepaired);
                break;
            case ProtocolEventKind.Suspected:
                OnSuspected(what.SuspicionCause);
                break;
            case ProtocolEventKind.ViewChangeStarted when IsHonest(replica.Id):
                if (_plan.Changes.IsCalm == true && !_plan.IsFaulty(replica.Id))
                {
                    throw new SimulationFailedException(
                        $"False alarm: {replica.Id} left the view of a healthy primary."
                    );
                }

                _wasLeft = true;
                _report.Count(Occurrence.ViewsLeft);
                break;
            case ProtocolEventKind.ViewEntered when IsHonest(replica.Id):
                _viewsEntered = Math.Max(_viewsEntered, what.View.Number);
                _report.Count(Occurrence.ViewsEntered);
                if (what.Reproposals > 0)
                    _report.Count(Occurrence.ChoicesCarriedOver);
                break;
            case ProtocolEventKind.BatchFetched:
                _report.Count(Occurrence.BatchesFetched);
                break;
            case ProtocolEventKind.Ignored:
                OnIgnored(replica, what.IgnoreReason);
                break;
            case ProtocolEventKind.StateDiverged:
                _accusations.Diverged(replica.Id, what.Sequence);
                _report.Count(Occurrence.ActedCorruptState);
                break;
        }
    }

    /// <summary>
    /// Notes that a replica has restored a fetched state. That state may be older than the corrupt or lost state that
    /// it replaces, so batches may be executed and compared a second time.
    /// </summary>
    private void OnRestored(ReplicaId replica, StateSnapshot state)
    {
        _restores[replica]++;
        _agreement.Restored(replica, state.Sequence);
        _atMostOnce.Restarted(replica, state.Sequence);
        _digests.Digested(replica, state.Sequence, state.Digest);
    }

    private void OnSuspected(SuspicionCause cause)
    {
        _wasSuspected = true;
        _report.Count(
            cause switch
            {
                SuspicionCause.NoProgress => Occurrence.SuspectedForRequest,
                SuspicionCause.TermEnded => Occurrence.SuspectedForTerm,
                SuspicionCause.Equivocation => Occurrence.SuspectedForEquivocation,
                SuspicionCause.PrimaryResigned or SuspicionCause.SlowDisk => Occurrence.SuspectedForResignation,
                SuspicionCause.PrimaryGone => Occurrence.SuspectedForRefusal,
                SuspicionCause.PrimarySilent => Occurrence.SuspectedForSilence,
                _ => Occurrence.SuspectedForNewView,
            }
        );
    }

    private void OnIgnored(SimulatedReplica replica, IgnoreReason reason)
    {
        switch (reason)
        {
            case IgnoreReason.Duplicate:
                _report.Count(Occurrence.DuplicatesIgnored);
                break;
            case IgnoreReason.WrongNewView:
                _report.Count(Occurrence.NewViewsRefused);
                break;
            case IgnoreReason.UnauthenticatedRequest:
                _doubted.Add(replica.Id);
                break;
            case IgnoreReason.BelowWindow:
                _report.Count(Occurrence.BelowWindowIgnored);
                break;
            case IgnoreReason.TimestampOutOfBounds
                when _plan.Faults.GetValueOrDefault(replica.Id) == FaultKind.ClockFarOff:
                _report.Count(Occurrence.ActedClockFarOff);
                break;
        }
    }

    private void OnExecuted(SimulatedReplica replica, in ProtocolEvent what)
    {
        var batch = what.Batch!; // an Executed event always has its batch
        var isFirst = what.Sequence.Value > History.Count;
        _agreement.Executed(replica.Id, what.Sequence, batch);
        _report.Count(Occurrence.BatchesExecuted);
        if (batch.Digest == BatchEncoding.Null.Digest)
            _report.Count(Occurrence.NullBatchesExecuted);
        if (batch.Requests.Length > 1)
            _report.Count(Occurrence.BatchesOfSeveralExecuted);
        if (!_prepared[replica.Id].Contains(what.Sequence))
            _report.Count(Occurrence.ExecutedUnprepared);

        var sequence = what.Sequence;
        var applied = _applied[replica.Id].FindAll(IsOfBatch);
        _applied[replica.Id].RemoveAll(IsOfBatch);
        var next = 0;
        var position = 0;
        foreach (var request in batch.Requests)
        {
            _validity.Ordered(replica.Id, request);
            for (var i = 0; i < request.Operations.Length; i++, position++)
            {
                if (next == applied.Count || applied[next].Context.Position != position)
                {
                    if (i == 0 && _atMostOnce.WasApplied(replica.Id, request.Id))
                        _report.Count(Occurrence.OrderedTwiceExecutedOnce);
                    continue;
                }

                ValidityChecker.Applied(replica.Id, request, i, applied[next].Operation);
                _atMostOnce.Applied(replica.Id, request.Id, i, what.Sequence);
                CallOf(request)?.Suggest((what.Sequence.Value << 16) + position); // only a hint where to search first
                _report.Count(Occurrence.OperationsApplied);
                next++;
            }
        }

        if (next != applied.Count)
            throw new SimulationFailedException(
                $"Validity: {replica.Id} applied operations at {sequence} that its batch does not hold."
            );
        if (isFirst)
            _agreedTime.Executed(sequence, batch, _time.Now);

        bool IsOfBatch((int Restores, OperationContext Context, byte[] Operation) entry) =>
            entry.Context.Sequence == sequence && entry.Restores == _restores[replica.Id];
    }
}

using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.GrainStore;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Endorsements;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>Connects the replica that a node has made for one epoch to the network and the checkers.</summary>
internal sealed class ReplicaProbe : IEnvelopeSink, ILoopObserver
{
    private readonly EpochRun _run;
    private readonly SimulatedSilo _silo;
    private readonly EpochContext _cluster;
    private readonly Counter _counter = new();
    private readonly LedgerService? _ledger;
    private long? _oldJournal; // the epoch of a journal that must stay until this replica has saved a state
    private long _countedActs;
    private ReplicaSet _checkedBy;

    public ReplicaProbe(EpochRun run, SimulatedSilo silo, EpochContext cluster, WorkClock reminders)
    {
        (_run, _silo, _cluster) = (run, silo, cluster);
        var service = new ObservedService(_counter, (in OperationContext context, ReadOnlySpan<byte> operation) =>
            run.Checker.Applied(Epoch, context, operation)
        );
        Configuration = new(cluster.Configuration!, clients: null);
        Grains = run.Plan.HasGrains ? new(run, silo, this, reminders) : null;
        IReplicatedService[] services = Grains is null ? [service] : [service, Grains.Service];
        _ledger = run.CreateLedger(cluster.Configuration!, services);
        Services = _ledger is null ? [.. services, Configuration] : [.. services, _ledger, Configuration];
        Key = cluster.KeyOf(Id).PublicKey;
    }

    public ClusterFile File => _cluster.File!;

    public long Epoch => _cluster.Info.Epoch;

    public ReplicaId Id => _cluster.Hosted[0];

    /// <summary>The voting key that the node has loaded.</summary>
    public PublicKey Key { get; }

    public IReplicatedService[] Services { get; }

    public ConfigurationService Configuration { get; }

    /// <summary>Null if the plan has no grains.</summary>
    public GrainHost? Grains { get; }

    public ReplicaHost Host { get; set; } = null!; // Host and Machine are set when the replica is created

    public Replica Machine { get; private set; } = null!;

    /// <summary>The value of its counter.</summary>
    public long Value => Counter.TryRead(_counter.State.Header, out var value) ? value : -1;

    /// <summary>The replica's injected fault; null while the replica is correct.</summary>
    public Fault? Fault
    {
        get;
        set
        {
            (field, _countedActs) = (value, 0);
            Host.SetFault(value);
            IsFaulty = value is not null;
            Grains?.Forges = false;
        }
    }

    /// <summary>True while the replica has a <see cref="Fault"/>, or lies about outcomes.</summary>
    public bool IsFaulty { get; private set; }

    /// <summary>True once every peer has shown which position of this replica's journal it keeps.</summary>
    public bool IsCheckedByAll => _checkedBy.Count == _cluster.Membership.Cluster.Replicas - 1;

    /// <summary>True in a later epoch than the first, while its stable checkpoint is the unsigned start.</summary>
    private bool IsAtStart => Epoch > 0 && Machine.StableCheckpoint == File.Start.Sequence;

    /// <param name="journal">Null for the trial of a proposed epoch.</param>
    public ILoopObserver Observe(Replica machine, RecoveredJournal? journal)
    {
        Machine = machine;
        if (journal is not null)
            _run.Plan.Observer?.OnRecovered(this, journal.Records);
        return this;
    }

    /// <param name="left">The replica that its process ran before; null if none.</param>
    public void OnEntered(SimulatedStorage disk, ReplicaProbe? left)
    {
        var hadState = left?.Machine.FinalState?.Sequence == File.Start.Sequence;
        if (hadState && left!.Machine.StableCheckpoint < File.Start.Sequence)
            _run.Report.Count(EpochWitness.UnsavedStatesHandedOver);
        _run.Checker.Require(
            !hadState || Machine.StableState is not null,
            $"Handover: {_silo.Name} has lost the last state of epoch {left?.Epoch}."
        );
        _oldJournal = left is not null && HasJournal(disk, left.Epoch) ? left.Epoch : null;
        NoteState();
    }

    /// <summary>Checks that the previous epoch's journal is kept until this replica has saved a state.</summary>
    public void RequireOldJournal(SimulatedStorage disk)
    {
        if (Machine.HasSavedState)
            _oldJournal = null;
        if (_oldJournal is { } epoch)
            _run.Checker.Require(
                HasJournal(disk, epoch),
                $"Handover: {_silo.Name} has deleted the journal of epoch {epoch} before it had a later state."
            );
    }

    /// <summary>Makes the replica an <see cref="EndorsementLiar"/>, until <see cref="Fault"/> is set.</summary>
    public void LieAboutOutcomes()
    {
        Fault = null;
        IsFaulty = true;
        Grains!.Forges = _run.Random.Chance(400);
        var context = new BehaviourContext(Id, _cluster.Membership.Cluster, SignerOf(Id), _run.Random.Fork());
        Host.Wire.Faults!.Set(new EndorsementLiar(context, _cluster.Verifier.Limits, SignerOf, _run.Report));

        FaultSigner SignerOf(ReplicaId sender) => new(_cluster.Membership.Id, sender, _run.Keys[Key]);
    }

    /// <summary>Receives an envelope of any epoch, from a peer or else from a client.</summary>
    public void Receive(string? peer, ReadOnlyMemory<byte> envelope)
    {
        if (peer is null)
            Host.Deliver(new(envelope, IncomingEnvelope.FromClients));
        else if (File.Current.ReplicaOf(peer) is { } origin)
            Host.Deliver(new(envelope, origin.Index));
    }

    public bool IsFor(ReadOnlySpan<byte> envelope) => EnvelopeEncoding.IsOf(envelope, _cluster.Membership.Id);

    /// <summary>Gives a read to the stopped machine, as if its process had never left the epoch.</summary>
    public void AnswerRetired(ReadOnlyMemory<byte> envelope)
    {
        if (_cluster.Verifier.TryVerify(envelope, out var input) != RejectReason.None || input.Kind != InputKind.Read)
            return;
        if (Machine.HasEnded && Value < _run.Checker.Seen)
            _run.Report.Count(EpochWitness.StaleReadsAtEndedReplica);
        var (output, key) = (new EffectBuffer(), _run.Keys[Key]); // the node has erased its own copy
        _ledger?.Signer = (_cluster.Id, key);
        // Keep the retired replica's clock at zero. Otherwise its timers would scrub and release the storage, which the
        // next epoch's replica now owns.
        Machine.Step(now: default, input, output);
        foreach (ref readonly var effect in output.Effects)
        {
            if (effect is { Kind: EffectKind.AnswerRead, ReadReplyMessage: var reply })
                ToClient(reply.Client, new ReplicaSigner(_cluster.Membership.Id, Id, key).SignReplies([], [reply])[0]);
        }
    }

    public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace) =>
        _run.Send(_silo.Address, _run.MemberOf(File.Current, to).Address, envelope);

    public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope) =>
        _run.Send(_silo.Address, _run.AddressOf(to), envelope);

    void ILoopObserver.OnVerified(int origin, IReadOnlyList<Input> inputs)
    {
        if (inputs.Count > 1 && Epoch > 0)
            _run.Report.Count(EpochWitness.MacsOfPeersVerified);
    }

    void ILoopObserver.OnRejected(int origin, RejectReason reason)
    {
        if (reason != RejectReason.UnprovenOutcome)
            return;
        var sender = _run.MemberOf(File.Current, new(origin));
        _run.Checker.Require(
            _run.Faulty.Contains(Epoch, sender),
            $"Accusation: the correct {sender.Name} has sent a proposal whose outcome is not proven."
        );
        _run.Report.Count(EndorsementWitness.UnprovenProposalsRejected);
    }

    void ILoopObserver.OnDropped(DropReason reason)
    {
        if (reason == DropReason.Crashed)
            _run.Report.Count(EpochWitness.ActedCrash);
    }

    void ILoopObserver.OnStepped(Instant now, in Arrival arrival, ReadOnlySpan<Effect> effects)
    {
        if (arrival.Input.Kind == InputKind.Position)
            _checkedBy = _checkedBy.With(arrival.Input.Position.Sender);
        _run.Ledger?.Stepped(Epoch, _ledger!);
        Grains?.OnStepped(arrival.Input, effects);
        _run.Plan.Observer?.OnStepped(this, arrival.Input, effects);
        NoteState();
        foreach (ref readonly var effect in effects)
        {
            if (effect.Kind == EffectKind.Report)
                OnReported(effect.Event);
            else if (effect.Kind == EffectKind.Accuse)
                _run.Faulty.OnAccused(File.Current, effect.Evidence);
        }
    }

    void ILoopObserver.OnSending(Instant now, ReplicaSet to, in Effect effect)
    {
        if (effect.Kind == EffectKind.Relay)
            return;
        var message = effect.AsInput();
        if (Epoch > _silo.ForgotUpTo)
            _run.Checker.Sent(Epoch, Id, message);
        if (message.Kind == InputKind.PrePrepare)
            _run.OnProposed(_silo, Epoch, message.PrePrepare.Batch);
    }

    void ILoopObserver.OnPerformed()
    {
        if (Fault is null || Host.GetFault().Acts - _countedActs is not (> 0 and var acts))
            return;
        _countedActs += acts;
        _run.Report.Count(Enum.Parse<EpochWitness>($"Acted{Fault.Mode}"), acts);
        if (Epoch == _run.Ending)
            _run.Report.Count(EpochWitness.FaultsAtEnd, acts);
        if (IsAtStart)
            _run.Report.Count(EpochWitness.FaultsAtStart, acts);
    }

    void ILoopObserver.OnHalted(Exception reason)
    {
        if (reason is JournalLostException)
            _silo.OnOutdated(Epoch);
        else
            _silo.Process!.OnFailed(reason);
    }

    private static bool HasJournal(SimulatedStorage disk, long epoch) =>
        MemberDirectory.JournalOf(disk, epoch).List().Any(static name => FileNames.IsSegment(name, out _));

    private void NoteState()
    {
        if (Machine.LastExecuted >= File.Start.Sequence)
            _silo.WorkedIn = Epoch;
    }

    private void OnReported(in ProtocolEvent what)
    {
        switch (what.Kind)
        {
            case ProtocolEventKind.StateDiverged:
                _run.Checker.Require(false, $"Agreement: {_silo.Name} has another state.");
                break;
            case ProtocolEventKind.Executed:
                _run.Checker.Executed(_silo.Name, Epoch, what.Sequence, what.Digest);
                break;
            case ProtocolEventKind.ViewEntered:
                _run.Report.Count(EpochWitness.ViewChangesAtEnd, Epoch == _run.Ending ? 1 : 0);
                _run.Report.Count(EpochWitness.ViewChangesAtStart, IsAtStart ? 1 : 0);
                break;
            case ProtocolEventKind.TransferStarted:
                _run.Checker.Fetches(_silo.Name, what.Sequence);
                break;
            case ProtocolEventKind.TransferCompleted when Epoch > 0:
                _run.Report.Count(EpochWitness.StatesFetched);
                break;
        }
    }
}

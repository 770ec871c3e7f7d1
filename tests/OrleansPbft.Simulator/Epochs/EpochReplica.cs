using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Cluster;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>A member's replica and leader in one epoch, from one start to the next crash or handover.</summary>
internal sealed class EpochReplica : IEnvelopeSink, ILeaderLink, ILoopObserver
{
    private readonly EpochRun _run;
    private readonly SimulatedMember _member;
    private readonly Counter _counter = new();
    private readonly LedgerService? _ledger;
    private readonly HostClock _clock;
    private readonly ReplicaSigner _signer;
    private readonly EnvelopeVerifier _verifier;
    private readonly JournalDirectory _directory;
    private readonly ReplicaJournal _journal;
    private readonly LoopDriver _replicaDriver;
    private readonly LoopDriver _leaderDriver;
    private readonly ReplicaLoop _replicaLoop;
    private readonly LeaderLoop _leaderLoop;

    public EpochReplica(EpochRun run, SimulatedMember member, MemberDirectory directory, KeyPair key)
    {
        (_run, _member, File, Key) = (run, member, directory.Cluster, key);
        var (membership, options) = (File.Current.Membership, run.OptionsOf(File.Current) with { Start = File.Start });
        Id = File.Current.ReplicaOf(member.Name)!.Value;
        _directory = JournalDirectory.Acquire(
            directory.Journal,
            membership.Id,
            Id,
            run.JournalOptions,
            directory.Pages
        );
        var recovered = _directory.Open();
        _journal = recovered.Journal;

        Configuration = new(File.Current, clients: null);
        var service = new ObservedService(_counter, (in OperationContext context, ReadOnlySpan<byte> operation) =>
            run.Checker.Applied(Epoch, context, operation)
        );
        _ledger = run.CreateLedger(File.Current, service, key);
        IStateMachine[] services = _ledger is null ? [service, Configuration] : [service, _ledger, Configuration];
        Machine = new(
            Id,
            options,
            new(options, membership.ClusterId, new PageStore(recovered.Pages, maxBytes: 0), services)
        );
        Machine.Recover(recovered.Records);
        run.Plan.Observer?.OnRecovered(this, recovered.Records);

        _clock = new(run.Clock);
        _signer = new(membership.Id, Id, key);
        _verifier = new(membership, options, run.Signatures);
        var loop = new LoopOptions { FlushTime = TimeSpan.FromMicroseconds(run.Random.Between(50, 1500)) };
        (_replicaDriver, _leaderDriver) = (new(run.Time, loop), new(run.Time, loop));
        _replicaLoop = new(Machine, ContextOf(_replicaDriver, options), sessions: null, this);
        _leaderLoop = new(new Leader(Id, options), ContextOf(_leaderDriver, options));
    }

    public ClusterFile File { get; }

    public long Epoch => File.Current.Epoch;

    public ReplicaId Id { get; }

    public KeyPair Key { get; }

    public Replica Machine { get; }

    public ConfigurationService Configuration { get; }

    /// <inheritdoc cref="ReplicaLoop.End"/>
    public EpochEnd? End => _replicaLoop.End;

    /// <summary>The value of its counter.</summary>
    public long Value => Counter.TryRead(_counter.State.Header, out var value) ? value : -1;

    public void Start()
    {
        _replicaDriver.Start(_replicaLoop);
        _leaderDriver.Start(_leaderLoop);
    }

    public void Stop()
    {
        _replicaDriver.Stop();
        _leaderDriver.Stop();
    }

    public void CloseJournal()
    {
        _journal.DisposeAsync().AsTask().GetAwaiter().GetResult(); // it has ended: a simulated disk has no threads
        _directory.Dispose();
    }

    /// <summary>Receives an envelope of any epoch, from a peer or else from a client.</summary>
    public void Receive(string? peer, ReadOnlyMemory<byte> envelope)
    {
        if (peer is null)
            _replicaLoop.Deliver(new(envelope, IncomingEnvelope.FromClients));
        else if (File.Current.ReplicaOf(peer) is { } origin)
            _replicaLoop.Deliver(new(envelope, origin.Index));
    }

    public bool IsFor(ReadOnlySpan<byte> envelope) => EnvelopeEncoding.IsOf(envelope, File.Current.Membership.Id);

    /// <summary>Gives a read to the stopped machine, as if its process had never left the epoch.</summary>
    public void AnswerRetired(ReadOnlyMemory<byte> envelope)
    {
        if (_verifier.TryVerify(envelope, out var input) != RejectReason.None || input.Kind != InputKind.Read)
            return;
        if (Machine.HasEnded && Value < _run.Checker.Seen)
            _run.Report.Count(EpochWitness.StaleReadsAtEndedReplica);
        var outbox = new Outbox();
        Machine.Step(_clock.Now, input, outbox);
        foreach (ref readonly var effect in outbox.Effects)
        {
            if (effect is { Kind: EffectKind.AnswerRead, ReadReplyMessage: var reply })
                ToClient(reply.Client, _signer.SignReplies([], [reply])[0]);
        }
    }

    public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent) =>
        _run.Send(_member.Address, _run.MemberOf(File.Current, to).Address, envelope);

    public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope) =>
        _run.Send(_member.Address, _run.AddressOf(to), envelope);

    void ILeaderLink.Order(Request request, string? traceParent) =>
        _leaderLoop.Deliver(new(request.Envelope, Id.Index, Verified: request));

    void ILeaderLink.Inform(LeaderUpdate update) => _leaderLoop.Update(update);

    void ILoopObserver.OnStepped(Instant now, in Arrival arrival, ReadOnlySpan<Effect> effects)
    {
        _run.Ledger?.Stepped(Epoch, _ledger!);
        _run.Plan.Observer?.OnStepped(this, arrival.Input, effects);
        foreach (ref readonly var effect in effects)
        {
            if (effect.Kind == EffectKind.Report)
                _run.OnEvent(_member, this, effect.Event);
        }
    }

    void ILoopObserver.OnSending(Instant now, ReplicaSet to, in Effect effect)
    {
        if (effect.Kind == EffectKind.Relay)
            return;
        var message = effect.AsInput();
        _run.Checker.Sent(Epoch, Id, message);
        if (message.Kind == InputKind.PrePrepare)
            _run.OnProposed(_member, Epoch, message.PrePrepare.Batch);
    }

    void ILoopObserver.OnDrained()
    {
        if (End is not null)
            _member.Wake();
    }

    void ILoopObserver.OnHalted(Exception reason)
    {
        if (reason is SimulatedCrashException)
            _member.Crash();
        else
            _run.Time.Fail(reason);
    }

    private LoopContext ContextOf(LoopDriver driver, ProtocolOptions options) =>
        new()
        {
            Replica = Id,
            Options = options,
            Clock = _clock,
            Journal = _journal,
            Verifier = _verifier,
            Outgoing = new OutgoingEnvelopes(_signer, options.Cluster, sessions: null, this),
            Faults = null,
            Observer = this,
            WakeAt = at => driver.WakeAt(at, _clock.Now),
            Run = driver.Run,
            OnPosted = driver.Wake,
        };
}

using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using OrleansPbft.Admin;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.Node;

/// <summary>
/// The replica and the leader of one epoch, in their loop. It reports their status and health, and injects faults.
/// </summary>
/// <remarks>Thread-safe, except for what <see cref="ReplicaLoop"/> reserves for the node's thread.</remarks>
internal sealed class ReplicaHost : ILoopObserver, IDisposable
{
    private const int MaxEvidence = 16; // the newest accusations, for the status

    private static readonly string[] IgnoreNames = Enum.GetNames<IgnoreReason>();

    private readonly Replica _machine;
    private readonly LoopContext _context;
    private readonly ProtocolOptions _options;
    private readonly ILoopObserver _observer;
    private readonly ILogger _log;
    private readonly RejectCounter _rejects = new();
    private readonly HealthTracker _health;
    private readonly PeerProgress _peers;
    private readonly LongestStep _longestStep;
    private readonly long[] _ignored = new long[IgnoreNames.Length];

    // Replaced, never changed, because others read it while the loop runs.
    private ImmutableArray<string> _evidence = [];
    private long _accusations;
    private long _refusedBusy;
    private long _repairs;
    private volatile Stats _stats = new();
    private volatile DivergenceDocument? _divergence;
    private volatile LedgerDocument? _ledgerDocument;
    private volatile bool _hasStepped;
    private volatile bool _isDisposed;
    private View? _resignedIn; // because its disk is slow

    /// <summary>Puts a replica into a loop. It must recover before the first step.</summary>
    public ReplicaHost(Replica machine, LoopContext context, ILogger log)
    {
        (_machine, _context, _options, _observer, _log) = (machine, context, context.Options, context.Observer, log);
        (_health, _peers) = (new(Id, _options, context.Clock), new(_options.Cluster.Replicas));
        _longestStep = new(Id, log);
        Loop = new(machine, context with { Observer = this });
    }

    public ReplicaId Id => _context.Replica;

    public ReplicaLoop Loop { get; }

    /// <summary>For benchmarks: is told of each input, and of the cost of each iteration.</summary>
    public ILoopObserver? Probe { get; set; }

    /// <inheritdoc cref="LoopContext.Sessions"/>
    public SessionKeys? SessionKeys => _context.Sessions;

    public IReplicaJournal Journal => _context.Journal;

    /// <summary>Its epoch; null unless <see cref="Create"/> has made it.</summary>
    public PbftCluster? Cluster { get; private init; }

    /// <inheritdoc cref="ReplicaLoop.Halted"/>
    public string? Halted => Loop.Halted;

    /// <inheritdoc cref="ReplicaLoop.DiskFullReason"/>
    public string? DiskFullReason => Loop.DiskFullReason;

    /// <summary>Is called, perhaps often, once the replica has certified the end of its epoch.</summary>
    public Action? OnEnded { get; set; }

    /// <summary>True once the first iteration is over. It executes all that the journal has.</summary>
    public bool HasStepped => _hasStepped;

    /// <summary>The primary of the replica's view, as of the last iteration.</summary>
    public ReplicaId Primary => _options.Cluster.PrimaryOf(_stats.View);

    /// <summary>The values of the gauges, as of the last iteration.</summary>
    public ReplicaGauges Gauges
    {
        get
        {
            var stats = _stats;
            return new(
                Id.Index,
                Halted is not null ? ReplicaStatusDocument.Halted
                    : DiskFullReason is not null ? ReplicaStatusDocument.OutOfSpace
                    : stats.Condition.ToString(),
                stats.View.Number,
                stats.LastExecuted.Value,
                stats.StableCheckpoint.Value,
                stats.Pending,
                stats.InFlight,
                stats.Sessions,
                Loop.Inbox.Count,
                stats.Queued,
                Loop.WaitingReplies,
                _peers,
                _longestStep.Duration
            );
        }
    }

    /// <summary>Its health. This never waits for the loop or the file system.</summary>
    public ReplicaHealthDocument Health =>
        _health.Describe(
            Halted is { } halted ? $"has halted: {halted.TrimEnd('.')}"
            : DiskFullReason is not null ? "has a full disk"
            : Loop.FlushWait > Doctor.HungFlush ? $"has waited for its disk for {Loop.FlushWait.TotalSeconds:0} s"
            : Cluster?.Configuration is { Program.IsEmpty: true }
                ? "waits until a quorum of the members runs the same build"
            : _hasStepped ? null
            : "is executing its journal"
        ) with
        {
            Disk = Disk?.Describe(_health.FlushTime, Loop.FlushWait),
            Divergence = _divergence,
            Storage = _hasStepped ? DescribeStorage() : null,
        };

    private IStateMachine[] Services { get; init; } = [];

    private LedgerService? Ledger { get; init; }

    private DiskMonitor? Disk { get; init; }

    private Action<ReplicaId, RejectReason>? OnPeerRejected { get; init; }

    /// <summary>Makes a replica of an epoch, and restores it from its journal.</summary>
    /// <param name="journal">Null if it keeps none.</param>
    /// <exception cref="JournalException">
    /// The journal is damaged, or was written with another service or other options.
    /// </exception>
    public static ReplicaHost Create(
        PbftCluster cluster,
        ReplicaId id,
        IStateMachine[] services,
        RecoveredJournal? journal,
        ReplicaResources resources
    )
    {
        var ledger = services.OfType<LedgerService>().SingleOrDefault();
        ledger?.Signer = (cluster.Id, cluster.KeyOf(id));
        var storage = journal?.State ?? new MemoryStateStorage();
        var state = new ReplicatedState(cluster.Options, cluster.Id, storage, resources.StateCacheBytes, services);
        var machine = new Replica(id, cluster.Options, state);
        if (journal is not null)
            Recover(id, machine, journal, resources.Log);
        state.OnOperationFailed = resources.OnOperationFailed;

        var network = new Loopback(resources.Network);
        var sessions = cluster.CreateSessions(id, resources.SessionKeys, resources.Clock.Time);
        sessions.Attach(network);
        var context = new LoopContext
        {
            Replica = id,
            Options = cluster.Options,
            Clock = resources.Clock,
            Journal = journal?.Journal ?? (IReplicaJournal)new NullJournal(),
            Verifier = cluster.CreateVerifier(id, sessions, resources.VerifiesInParallel),
            Outgoing = new OutgoingEnvelopes(cluster.SignerOf(id), cluster.Options.Cluster, sessions, network),
            Observer = resources.Observe(machine),
            Wake = resources.Wake,
            RunInBackground = resources.RunInBackground,
            Sessions = sessions,
            Faults = resources.AllowsFaults ? new(id, network, resources.Clock.Time) : null,
            VerifiesInParallel = resources.VerifiesInParallel,
        };
        return network.Host = new(machine, context, resources.Log)
        {
            Cluster = cluster,
            Services = services,
            Ledger = ledger,
            Disk = resources.Disk,
            OnPeerRejected = resources.OnRejected,
        };
    }

    /// <summary>Takes an envelope. Never waits, and never fails.</summary>
    /// <remarks>A grain may still have one that was verified for the last epoch. That proves nothing here.</remarks>
    public void Deliver(in IncomingEnvelope envelope)
    {
        var isOfOtherEpoch =
            envelope.Verified is not null
            && Cluster is not null
            && !EnvelopeEncoding.IsOf(envelope.Bytes.Span, Cluster.Membership.Id);
        Loop.Deliver(isOfOtherEpoch ? envelope with { Verified = null } : envelope);
    }

    /// <summary>Gets the status of this replica.</summary>
    public ReplicaStatusDocument GetStatus()
    {
        var health = Health;
        lock (Loop.Stepping)
        {
            // A halted machine may be inconsistent, so this shows its last known numbers.
            var snapshot = Halted is null ? _machine.Snapshot() : null;
            return new()
            {
                Id = Id.Index,
                State = DiskFullReason is not null
                    ? ReplicaStatusDocument.OutOfSpace
                    : snapshot?.Condition.ToString() ?? ReplicaStatusDocument.Halted,
                View = snapshot?.View.Number ?? _stats.View.Number,
                LastExecuted = snapshot?.LastExecuted.Value ?? _stats.LastExecuted.Value,
                StableCheckpoint = snapshot?.StableCheckpoint.Value ?? _stats.StableCheckpoint.Value,
                StateDigest = snapshot?.StateDigest?.ToHex() ?? "",
                Pending = snapshot?.Pending ?? _stats.Pending,
                InFlight = snapshot?.InFlight ?? _stats.InFlight,
                Sessions = snapshot?.Sessions ?? 0,
                Accusations = _accusations,
                Evidence = _evidence,
                Rejected = _rejects.ByReason(),
                Ignored = IgnoredByReason(),
                RefusedBusy = _refusedBusy,
                HaltedBecause = Halted ?? DiskFullReason,
                Fault = _context.Faults?.Current?.Fault?.ToString(),
                Health = health,
                AgreedTime = snapshot is { AgreedTime.Microseconds: > 0 }
                    ? snapshot.AgreedTime.ToDateTimeOffset()
                    : null,
            };
        }
    }

    /// <inheritdoc cref="Replica.StableState"/>
    public StateSnapshot? StableState
    {
        get
        {
            lock (Loop.Stepping)
                return _machine.StableState;
        }
    }

    /// <summary>
    /// Lets the caller read the <see cref="StableState"/> for as long as it needs. Null if there is none.
    /// </summary>
    public StateLease? LeaseStableState()
    {
        lock (Loop.Stepping)
        {
            if (Halted is not null || _machine.StableState is not { } state)
                return null;
            _machine.Lease(state);
            return new(state, _machine.Stable, () =>
            {
                lock (Loop.Stepping)
                    _machine.Release(state);
            });
        }
    }

    /// <summary>Reads the replica between two iterations.</summary>
    public T Inspect<T>(Func<Replica, T> read)
    {
        lock (Loop.Stepping)
            return read(_machine);
    }

    /// <summary>Reads the leader between two iterations.</summary>
    public T InspectLeader<T>(Func<Leader, T> read) => Inspect(_ => read(Loop.Leader));

    /// <summary>Reads one of the services between two iterations.</summary>
    /// <exception cref="DamagedStateException">
    /// The state is being repaired, so the service may have stopped halfway through a batch. Or this read finds damage.
    /// </exception>
    public TResult InspectService<TService, TResult>(Func<TService, TResult> read) =>
        Inspect(machine =>
            machine.IsStateLost ? throw new DamagedStateException() : read(Services.OfType<TService>().Single())
        );

    /// <summary>Has the replica hand its view over, if it is the primary.</summary>
    public void Resign() => Loop.Post(Input.Resign);

    /// <summary>Tells the replica that the process of a peer is gone.</summary>
    public void OnGone(ReplicaId peer)
    {
        _health.OnGone(peer);
        Loop.Post(Input.Gone(peer));
    }

    /// <summary>Gets the injected fault.</summary>
    public FaultDocument GetFault()
    {
        var fault = _context.Faults?.Current;
        return new()
        {
            Replica = Id.Index,
            Mode = fault?.Fault?.ToString(),
            Acts = fault?.Acts ?? 0,
        };
    }

    /// <summary>Makes the replica faulty from its next iteration on; null ends the fault.</summary>
    /// <exception cref="InvalidOperationException">Fault injection is disabled.</exception>
    public FaultDocument SetFault(Fault? fault)
    {
        if (_context.Faults is null)
            throw new InvalidOperationException(FaultSwitch.Disabled);
        _context.Faults.Set(fault is null ? null : Behaviour.Of(fault, MakeFaultContext()), fault);
        _context.Wake();
        _observer.OnFaultSet(fault?.ToString());
        if (fault is null)
            _log.Healed(Id);
        else
            _log.MadeFaulty(Id, fault);
        return GetFault();
    }

    /// <summary>Erases the session keys. From then on nothing leaves, because the network may serve another epoch.</summary>
    public void Dispose()
    {
        _isDisposed = true;
        _context.Sessions?.Dispose();
    }

    void ILoopObserver.OnVerified(int origin, IReadOnlyList<Input> inputs) => _observer.OnVerified(origin, inputs);

    void ILoopObserver.OnRejected(int origin, RejectReason reason)
    {
        _rejects.Count(reason);
        if (origin is not IncomingEnvelope.FromClients)
            OnPeerRejected?.Invoke(new(origin), reason);
        _observer.OnRejected(origin, reason);
    }

    void ILoopObserver.OnDropped(DropReason reason)
    {
        _rejects.Count(reason);
        _observer.OnDropped(reason);
    }

    void ILoopObserver.OnStepping(in Arrival arrival)
    {
        if (arrival.Input.Kind == InputKind.Health)
            _health.OnHeard(arrival.Input.Health, _machine.View, _machine.LastExecuted);
        _peers.OnInput(arrival.Input);
        _observer.OnStepping(arrival);
        Probe?.OnStepping(arrival);
    }

    void ILoopObserver.OnStepped(Instant now, in Arrival arrival, ReadOnlySpan<Effect> effects) =>
        _observer.OnStepped(now, arrival, effects);

    void ILoopObserver.OnFlushed(Instant began, Instant ended)
    {
        _health.OnFlushed(ended.Since(began));
        _observer.OnFlushed(began, ended);
    }

    string? ILoopObserver.OnPerforming(Instant now, in Effect effect)
    {
        if (effect.Kind == EffectKind.Accuse)
            OnAccused(effect.Evidence);
        else if (effect.Kind == EffectKind.Report)
            OnReported(effect.Event);
        return _observer.OnPerforming(now, effect);
    }

    void ILoopObserver.OnSending(Instant now, ReplicaSet to, in Effect effect) => _observer.OnSending(now, to, effect);

    void ILoopObserver.OnReplying(ReadOnlySpan<Reply> replies) => _observer.OnReplying(replies);

    void ILoopObserver.OnReplied(Instant now, ReadOnlySpan<Reply> replies, ReplyFate fate) =>
        _observer.OnReplied(now, replies, fate);

    void ILoopObserver.OnSpaceChanged(string? reason)
    {
        if (reason is null)
            _log.SpaceAvailable(Id);
        else
            _log.OutOfSpace(Id, reason);
        _observer.OnSpaceChanged(reason);
    }

    void ILoopObserver.OnHalted(Exception reason)
    {
        _log.Halted(Id, reason);
        _observer.OnHalted(reason);
    }

    void ILoopObserver.OnIterated(in IterationCost cost)
    {
        _longestStep.OnIterated(_context.Clock.Now, cost);
        Probe?.OnIterated(cost);
    }

    void ILoopObserver.OnPerformed()
    {
        _stats = new(
            _machine.Condition,
            _machine.View,
            _machine.LastExecuted,
            _machine.StableCheckpoint,
            _machine.Pending,
            _machine.InFlight,
            _machine.Sessions,
            _machine.StateSize,
            _machine.IsStateDamaged,
            _machine.TransferProgress,
            Loop.Leader.Queued
        );
        if (Ledger is { Range: var range } && range.Count != _ledgerDocument?.Count)
        {
            _ledgerDocument = new()
            {
                Count = range.Count,
                First = range.First,
                SizeBytes = Ledger.Size,
                RetentionBytes = _options.LedgerBytes,
            };
        }

        // It leaves with the votes, so whatever holds those up also silences this.
        var progress = new ReplicaProgress(
            _machine.Condition,
            _machine.View,
            _machine.LastExecuted,
            _machine.Pending > 0,
            _machine.AgreedTime
        );
        if (_health.OnProgress(progress) is { } health)
            Loop.Broadcast(health);
        Loop.WakeBy(_health.SendAt);
        if (Primary == Id && _machine.IsActive && _resignedIn != _machine.View && _health.HasSlowDisk)
        {
            _resignedIn = _machine.View;
            Loop.Post(Input.ResignFor(SuspicionCause.SlowDisk));
        }

        _hasStepped = true;
        if (Loop.End is not null)
            OnEnded?.Invoke();
        _observer.OnPerformed();
    }

    private static void Recover(ReplicaId id, Replica machine, RecoveredJournal recovered, ILogger log)
    {
        var directory = recovered.Journal.Directory;
        log.JournalOpened(id, directory, recovered.Journal.FencingToken);
        if (recovered.Torn is { } torn)
            log.TornTailCut(id, torn.File, torn.Offset, torn.Record);
        try
        {
            JournalAccessException.Guard(directory, () => machine.Recover(recovered.Records));
        }
        catch (ArgumentException refused)
        {
            throw new JournalMismatchException(
                $"{id} cannot recover from its journal in {directory}. {refused.Message}"
            );
        }
    }

    // The replica's id is the seed. So a fault does the same again if the messages are the same.
    private BehaviourContext MakeFaultContext() =>
        new(Id, _options.Cluster, Cluster!.FaultSignerOf(Id), new Prng((ulong)Id.Index))
        {
            Timeout = _options.RequestTimeout,
        };

    private StateStorageDocument DescribeStorage()
    {
        var stats = _stats;
        return new()
        {
            SizeBytes = stats.StateSize,
            QuotaBytes = _options.MaxStateBytes,
            Ledger = _ledgerDocument,
            Outbox = Services.OfType<IOutboxCounts>().FirstOrDefault()?.Waiting,
            IsDamaged = stats.IsStateDamaged,
            Repairs = Volatile.Read(ref _repairs),
            TransferredBytes = stats.Transfer?.Done,
            TransferBytes = stats.Transfer?.Total,
        };
    }

    private void OnAccused(Evidence evidence)
    {
        _accusations++;
        _health.OnAccused(evidence.Accused);
        _evidence = [.. _evidence.TakeLast(MaxEvidence - 1), evidence.ToString()];

        // A faulty replica may go on for ever, so the log has only the first accusation, the second, the fourth, the
        // eighth and so on.
        if (System.Numerics.BitOperations.IsPow2(_accusations))
            _log.Accused(Id, evidence);
    }

    private void OnReported(in ProtocolEvent what)
    {
        if (what.Kind == ProtocolEventKind.Ignored)
            _ignored[(int)what.IgnoreReason]++;
        else if (what.Kind == ProtocolEventKind.RefusedBusy)
            _refusedBusy++;
        else if (what.Kind == ProtocolEventKind.StateRepaired)
            _repairs++;
        else if (what.Kind == ProtocolEventKind.StateDiverged)
            _divergence = new() { Sequence = what.Sequence.Value };
        else if (what.Kind == ProtocolEventKind.DifferenceFound)
            _divergence = new() { Sequence = what.Sequence.Value, Names = what.Detail };
    }

    private ImmutableDictionary<string, long> IgnoredByReason()
    {
        var counts = ImmutableDictionary.CreateBuilder<string, long>(StringComparer.Ordinal);
        for (var i = 0; i < _ignored.Length; i++)
        {
            if (_ignored[i] > 0)
                counts.Add(IgnoreNames[i], _ignored[i]);
        }

        return counts.ToImmutable();
    }

    /// <summary>The machine after one iteration of the loop. Readers never see half an update.</summary>
    private sealed record Stats(
        ReplicaCondition Condition = default,
        View View = default,
        SequenceNumber LastExecuted = default,
        SequenceNumber StableCheckpoint = default,
        int Pending = 0,
        int InFlight = 0,
        int Sessions = 0,
        long StateSize = 0,
        bool IsStateDamaged = false,
        (long Done, long Total)? Transfer = null,
        int Queued = 0
    );

    /// <summary>Hands the leader's proposals to its own replica, and all else to the network.</summary>
    /// <remarks>Nobody sends these proposals again, so they must not depend on a queue that may lose them.</remarks>
    private sealed class Loopback(IEnvelopeSink network) : IEnvelopeSink
    {
        public ReplicaHost Host { get; set; } = null!; // nothing is sent before it is made

        public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, string? traceParent)
        {
            if (to == Host.Id)
                Host.Loop.Deliver(new(envelope, to.Index, traceParent));
            else if (!Host._isDisposed)
                network.ToReplica(to, envelope, traceParent);
        }

        public void ToSelf(PrePrepare proposal, string? traceParent) =>
            Host.Loop.Deliver(new(proposal.Envelope, Host.Id.Index, traceParent, proposal));

        public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope)
        {
            if (!Host._isDisposed)
                network.ToClient(to, envelope);
        }
    }
}

using System.Collections.Immutable;
using OrleansPbft.Admin;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Security;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.Server;

/// <summary>Hosts the <see cref="Replica"/> machine, reports its status, and can make it faulty on purpose.</summary>
internal sealed class ReplicaHost : MachineHost
{
    private const int MaxEvidence = 16; // the newest accusations, for the status

    private static readonly string[] IgnoreNames = Enum.GetNames<IgnoreReason>();

    private readonly Replica _machine;
    private readonly ReplicaLoop _loop;
    private readonly ProtocolOptions _options;
    private readonly IFaultSigner _faultSigner;
    private readonly IPeers _peers;
    private readonly ReplicaObserver _observer;
    private readonly HealthTracker _health;
    private readonly long[] _ignored = new long[IgnoreNames.Length];

    // Replaced, never changed, because others read it while the loop runs.
    private ImmutableArray<string> _evidence = [];
    private long _accusations;
    private long _refusedBusy;
    private long _repairs;
    private View? _resignedIn;
    private volatile Stats _stats = new();
    private volatile DivergenceDocument? _divergence;
    private volatile LedgerDocument? _ledgerDocument;
    private volatile bool _hasStarted;

    public ReplicaHost(
        Replica machine,
        ReplicaKeys keys,
        EnvelopeVerifier verifier,
        ProtocolOptions options,
        HostClock clock,
        IReplicaJournal journal,
        IPeers peers,
        LeaderLink leader,
        ReplicaMetrics metrics,
        FaultSwitch? faults,
        ReplicaObserver observer,
        ILogger<ReplicaHost> log
    )
        : base(keys.Signer, clock, faults, observer, log)
    {
        _machine = machine;
        _options = options;
        _faultSigner = keys.FaultSigner;
        _peers = peers;
        _observer = observer;
        _health = new(Id, options, clock);
        Rejects = new(metrics, Id.Index);
        _loop = new(machine, MakeContext(options, journal, keys, verifier, peers), keys.Sessions, leader);
        keys.Sessions?.Attach(new PeerSink(Id, peers));
    }

    public override RejectCounter Rejects { get; }

    /// <summary>The values of the gauges, as of the last turn of the loop.</summary>
    public ReplicaGauges Gauges
    {
        get
        {
            var stats = _stats;
            return new(
                Id.Index,
                Halted is not null ? ReplicaStatusDocument.Halted
                    : Silent is not null ? ReplicaStatusDocument.OutOfSpace
                    : stats.Condition.ToString(),
                stats.View.Number,
                stats.LastExecuted.Value,
                stats.StableCheckpoint.Value,
                stats.Pending,
                stats.InFlight,
                stats.Sessions,
                _loop.Inbound.Waiting,
                _loop.Inbound.Backlog,
                _loop.Outbound.Waiting,
                _observer.Peers
            );
        }
    }

    protected override MachineLoop Loop => _loop;

    /// <summary>The disk of its journal; null if it keeps none.</summary>
    public DiskMonitor? Disk { get; init; }

    /// <summary>Its ledger; null if the cluster keeps none.</summary>
    public LedgerService? Ledger { get; init; }

    /// <summary>True in the first epoch of a cluster whose members have yet to agree on their program.</summary>
    public bool LacksProgram { get; init; }

    /// <summary>
    /// True until it has fetched its state, if it has started without any page. Operators do that on purpose.
    /// </summary>
    public bool LacksState { get; set; }

    /// <summary>Its health. This never waits for the loop or the file system.</summary>
    public ReplicaHealthDocument Health =>
        _health.Describe(
            Halted is { } halted ? $"has halted: {halted.TrimEnd('.')}"
            : Silent is not null ? "has a full disk"
            : _loop.FlushWait is var wait && wait > Doctor.HungFlush
                ? $"has waited for its disk for {wait.TotalSeconds:0} s"
            : LacksProgram ? "waits until a quorum of the members runs the same build"
            : _hasStarted ? null
            : "is executing its journal"
        ) with
        {
            Disk = Disk?.Describe(_health.FlushTime, _loop.FlushWait),
            Divergence = _divergence,
            Storage = _hasStarted ? DescribeStorage() : null,
        };

    /// <summary>Gets the status of this replica.</summary>
    public ReplicaStatusDocument GetStatus()
    {
        var health = Health;
        lock (_loop.Stepping)
        {
            // A halted machine may be inconsistent, so this shows its last known numbers.
            var snapshot = Halted is null ? _machine.Snapshot() : null;
            return new()
            {
                Id = Id.Index,
                State = Silent is not null
                    ? ReplicaStatusDocument.OutOfSpace
                    : snapshot?.Condition.ToString() ?? ReplicaStatusDocument.Halted,
                View = snapshot?.View.Number ?? _stats.View.Number,
                LastExecuted = snapshot?.LastExecuted.Value ?? _stats.LastExecuted.Value,
                StableCheckpoint = snapshot?.StableCheckpoint.Value ?? _stats.StableCheckpoint.Value,
                StateDigest = snapshot?.StateDigest.ToHex() ?? "",
                Pending = snapshot?.Pending ?? _stats.Pending,
                InFlight = snapshot?.InFlight ?? _stats.InFlight,
                Sessions = snapshot?.Sessions ?? 0,
                Accusations = _accusations,
                Evidence = _evidence,
                Rejected = Rejects.ByReason(),
                Ignored = IgnoredByReason(),
                RefusedBusy = _refusedBusy,
                HaltedBecause = Halted ?? Silent,
                Fault = Faults?.Current?.Fault?.ToString(),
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
            lock (_loop.Stepping)
                return _machine.StableState;
        }
    }

    /// <summary>
    /// Lets the caller read the <see cref="StableState"/> for as long as it needs. Null if there is none.
    /// </summary>
    public StateLease? LeaseStableState()
    {
        lock (_loop.Stepping)
        {
            if (Halted is not null || _machine.StableState is not { } state)
                return null;
            _machine.Lease(state);
            return new(state, _machine.Stable, () =>
            {
                lock (_loop.Stepping)
                    _machine.Release(state);
            });
        }
    }

    /// <inheritdoc cref="ReplicaLoop.End"/>
    public EpochEnd? End => _loop.End;

    /// <summary>Is called, perhaps often, once the replica has certified the end of its epoch.</summary>
    public Action? OnEnded { get; init; }

    /// <summary>
    /// True once the machine has executed all that its journal has. That may take more than its first step.
    /// </summary>
    public bool HasStarted => _hasStarted;

    /// <summary>Reads the machine, or the state of a service, between two steps.</summary>
    public T Inspect<T>(Func<Replica, T> read)
    {
        lock (_loop.Stepping)
            return read(_machine);
    }

    /// <summary>True if the queue has room for more messages of a peer.</summary>
    public bool HasRoom(ReplicaId from) => _loop.HasRoom(from);

    /// <summary>Drops the waiting messages of a peer.</summary>
    public void Forget(ReplicaId from) => _loop.Forget(from);

    /// <summary>The primary of the replica's view, as of the last turn of the loop.</summary>
    public ReplicaId Primary => _options.Cluster.PrimaryOf(_stats.View);

    /// <inheritdoc cref="ReplicaLoop.Resign"/>
    public void Resign() => _loop.Resign();

    /// <inheritdoc cref="ReplicaLoop.OnGone"/>
    public void OnGone(ReplicaId peer)
    {
        _health.OnGone(peer);
        _loop.OnGone(peer);
    }

    /// <summary>Gets the fault that the replica has on purpose.</summary>
    public FaultDocument GetFault()
    {
        var fault = Faults?.Current;
        return new()
        {
            Replica = Id.Index,
            Mode = fault?.Fault?.ToString(),
            Acts = fault?.Acts ?? 0,
        };
    }

    /// <summary>Makes the replica faulty from the next turn of its loop on; null ends the fault.</summary>
    /// <exception cref="InvalidOperationException">Faults are not enabled.</exception>
    public FaultDocument SetFault(Fault? fault)
    {
        if (Faults is null)
            throw new InvalidOperationException(FaultInjectionOptions.Disabled);
        Faults.Set(fault is null ? null : Behaviour.Of(fault, MakeFaultContext()), fault);
        _observer.OnFaultSet(fault?.ToString());
        if (fault is null)
            Log.Healed(Id);
        else
            Log.MadeFaulty(Id, fault);
        return GetFault();
    }

    public override void OnRejected(int origin, RejectReason reason)
    {
        base.OnRejected(origin, reason);
        if (origin is not IncomingEnvelope.FromClients)
            _peers.OnRejected(Id, new(origin), reason);
    }

    public override void OnStepping(in Arrival arrival)
    {
        if (arrival.Input.Kind == InputKind.Health)
            _health.OnHeard(arrival.Input.Health, _machine.View, _machine.LastExecuted);
        base.OnStepping(arrival);
    }

    public override void OnFlushed(Instant began, Instant ended)
    {
        _health.OnFlushed(ended.Since(began));
        base.OnFlushed(began, ended);
    }

    public override string? OnPerforming(Instant now, in Effect effect)
    {
        if (effect.Kind == EffectKind.Accuse)
            OnAccused(effect.Evidence);
        else if (effect.Kind == EffectKind.Report)
            OnReported(effect.Event);
        return base.OnPerforming(now, effect);
    }

    public override void OnDrained()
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
            _machine.IsStateDamaged && !LacksState,
            _machine.TransferProgress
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
            _loop.Outbound.Add(Effect.Broadcast(health));
        if (Primary == Id && _machine.IsActive && _resignedIn != _machine.View && _health.HasSlowDisk)
        {
            _resignedIn = _machine.View;
            _loop.Resign(SuspicionCause.SlowDisk);
        }

        _hasStarted |= !_machine.HasBatchLeft;
        if (End is not null)
            OnEnded?.Invoke();
        base.OnDrained();
    }

    protected override void WakeAt(Instant at) => base.WakeAt(Instant.Min(at, _health.SendAt));

    // The replica's id is the seed. So a fault does the same again if the messages are the same.
    private BehaviourContext MakeFaultContext() =>
        new(Id, _options.Cluster, _faultSigner, new Prng((ulong)Id.Index)) { Timeout = _options.RequestTimeout };

    private StateStorageDocument DescribeStorage()
    {
        var stats = _stats;
        return new()
        {
            SizeBytes = stats.StateSize,
            QuotaBytes = _options.MaxStateBytes,
            Ledger = _ledgerDocument,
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
            Log.Accused(Id, evidence);
    }

    private void OnReported(in ProtocolEvent what)
    {
        if (what.Kind == ProtocolEventKind.Ignored)
            _ignored[(int)what.IgnoreReason]++;
        else if (what.Kind == ProtocolEventKind.RefusedBusy)
            _refusedBusy++;
        else if (what.Kind == ProtocolEventKind.StateRepaired)
            (_repairs, LacksState) = (LacksState ? _repairs : _repairs + 1, false);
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
        (long Done, long Total)? Transfer = null
    );
}

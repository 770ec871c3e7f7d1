namespace OrleansPbft.Node;

/// <summary>A replica with its state, journal, keys, event loop and monitor. A host lasts for one epoch.</summary>
/// <remarks>Thread-safe, except for what <see cref="ReplicaLoop"/> reserves for its owner.</remarks>
internal sealed class ReplicaHost : IDisposable
{
    private readonly Replica _machine;
    private readonly IReplicatedService[] _services;
    private readonly ClusterId _epochId;
    private readonly LoopContext _context;
    private readonly ILogger _log;
    private volatile bool _isDisposed;

    /// <summary>Builds a replica, and restores it from its storage. Silos and simulations both use this constructor.</summary>
    /// <exception cref="JournalException">
    /// The journal is damaged, or was written with another service or other options.
    /// </exception>
    public ReplicaHost(
        IReplicaEpoch epoch,
        ReplicaId id,
        IReplicatedService[] services,
        ReplicaStorage storage,
        ReplicaResources resources
    )
    {
        _services = services;
        _epochId = epoch.EpochId;
        _log = resources.Log;
        State = new(epoch.Options, epoch.Id, storage.Rows, resources.StateCacheBytes, services)
        {
            OptionsAt = storage.OptionsAt,
        };
        _machine = new(id, epoch.Options, State);
        storage.Recover(id, _machine, _log);
        State.OnOperationFailed = resources.OnOperationFailed;

        Wire = epoch.Connect(id, new Loopback(this, resources.Network), resources);
        if (Wire.VotingKey is { } key && services.OfType<LedgerService>().SingleOrDefault() is { } ledger)
            ledger.Signer = (epoch.Id, key);
        _context = new()
        {
            Replica = id,
            Options = epoch.Options,
            Clock = resources.Clock,
            Journal = storage.Journal,
            Verifier = Wire.Verifier,
            Outgoing = Wire.Outgoing,
            Sessions = Wire.Sessions,
            Faults = Wire.Faults,
            Observer = Observers,
            Wake = resources.Wake,
            ServiceThread = resources.ServiceThread,
            RunInBackground = resources.RunInBackground,
            RunAtLowPriority = resources.RunAtLowPriority,
            EnvelopesPerIteration = resources.EnvelopesPerIteration,
            VerifiesInParallel = resources.VerifiesInParallel,
        };
        Loop = new(_machine, _context);
        Monitor = new(_machine, Loop, _context, services, resources) { AwaitsProgram = epoch.AwaitsProgram };
        Observers.Add(Monitor);
        Observers.Add(resources.Observe(_machine));
        if (
            FormatVersions.HasJournalPositions(epoch.Options)
            && epoch.Options.Cluster.Replicas > 1
            && Wire.VotingKey is { } votingKey
            && storage.Journal is ReplicaJournal { Positions: var positions }
        )
        {
            positions.BeginRun();
            Observers.Add(
                new PositionExchange(Loop, _context, positions, new(_epochId, id, votingKey), epoch.IsMember)
            );
        }
    }

    public ReplicaId Id => _context.Replica;

    public ReplicaLoop Loop { get; }

    public IReplicaJournal Journal => _context.Journal;

    /// <summary>The replicated state. Read it only while the replica is not processing an input.</summary>
    public ReplicatedState State { get; }

    public ReplicaWire Wire { get; }

    public ReplicaMonitor Monitor { get; }

    public LoopObservers Observers { get; } = new();

    public bool IsDisposed => _isDisposed;

    /// <inheritdoc cref="ReplicaLoop.Halted"/>
    public string? Halted => Loop.Halted;

    /// <inheritdoc cref="ReplicaLoop.DiskFullReason"/>
    public string? DiskFullReason => Loop.DiskFullReason;

    /// <inheritdoc cref="ReplicaMonitor.Gauges"/>
    public ReplicaGauges Gauges => Monitor.Gauges;

    /// <inheritdoc cref="ReplicaMonitor.Health"/>
    public ReplicaHealthDocument Health => Monitor.Health;

    /// <summary>Queues an envelope for the replica. Never waits, and never throws.</summary>
    /// <remarks>
    /// A grain may still hold an envelope that was verified for the previous epoch. That verification is not valid in
    /// this epoch, so the envelope is verified again.
    /// </remarks>
    public void Deliver(in IncomingEnvelope envelope)
    {
        var isOfOtherEpoch = envelope.Verified is not null && !EnvelopeEncoding.IsOf(envelope.Bytes.Span, _epochId);
        Loop.Deliver(isOfOtherEpoch ? envelope with { Verified = null } : envelope);
    }

    /// <summary>
    /// Keeps the stable state readable until the lease is disposed of. Returns null if there is no stable
    /// state, or if the replica has halted.
    /// </summary>
    public StateLease? LeaseStableState()
    {
        lock (Loop.Stepping)
        {
            if (Halted is not null || _machine.StableState is not { } stable)
                return null;
            var state = _machine.Lease(stable);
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

    /// <summary>Reads one of the services between two iterations.</summary>
    /// <exception cref="DamagedStateException">
    /// The state is being repaired, so the service may have stopped halfway through a batch. Or this read finds damage.
    /// </exception>
    public TResult InspectService<TService, TResult>(Func<TService, TResult> read) =>
        Inspect(machine =>
            machine.IsStateLost ? throw new DamagedStateException() : read(_services.OfType<TService>().Single())
        );

    /// <summary>Makes the replica ask for a view change, if it is the primary.</summary>
    public void Resign() => Loop.Post(Input.Resign);

    public void OnGone(ReplicaId peer)
    {
        Monitor.OnGone(peer);
        Loop.Post(Input.Gone(peer));
    }

    public FaultDocument GetFault()
    {
        var fault = _context.Faults?.Current;
        return new(Replica: Id.Index, Mode: fault?.Fault?.ToString(), Acts: fault?.Acts ?? 0);
    }

    /// <summary>Makes the replica faulty from its next iteration on; null ends the fault.</summary>
    /// <exception cref="InvalidOperationException">Fault injection is disabled.</exception>
    public FaultDocument SetFault(Fault? fault)
    {
        if (_context.Faults is null || Wire.VotingKey is not { } votingKey)
            throw new InvalidOperationException(FaultSwitch.Disabled);
        _context.Faults.Set(fault is null ? null : Behaviour.Of(fault, MakeFaultContext(votingKey)), fault);
        _context.Wake();
        Observers.OnFaultSet(fault?.ToString());
        if (fault is null)
            _log.Healed(Id);
        else
            _log.MadeFaulty(Id, fault);
        return GetFault();
    }

    /// <summary>
    /// Erases the keys for MACs. The replica sends nothing afterwards, because the next epoch's replica may already be
    /// using the network.
    /// </summary>
    public void Dispose()
    {
        _isDisposed = true;
        // The database closes next. A job that went on reading would report its failed reads as damage.
        ((IReplicaState)_machine).RunningJob?.Abandon("The replica has stopped.");
        _context.Sessions?.Dispose();
    }

    // The replica's id is the random seed, so a fault behaves the same way whenever the messages are the same.
    private BehaviourContext MakeFaultContext(KeyPair votingKey) =>
        new(Id, _context.Options.Cluster, new FaultSigner(_epochId, Id, votingKey), new Prng((ulong)Id.Index))
        {
            Timeout = _context.Options.RequestTimeout,
        };

    /// <summary>Delivers the primary's own PRE-PREPAREs directly to its loop, and passes all other messages to the network.</summary>
    /// <remarks>
    /// A primary never retransmits to itself, so its own copy must not pass through a network queue that may lose it.
    /// </remarks>
    private sealed class Loopback(ReplicaHost host, IEnvelopeSink network) : IEnvelopeSink
    {
        public void ToReplica(ReplicaId to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
        {
            if (to == host.Id)
                host.Loop.Deliver(new(envelope, to.Index, trace));
            else if (!host._isDisposed)
                network.ToReplica(to, envelope, trace);
        }

        public void ToSelf(PrePrepare proposal, ActivityContext trace) =>
            host.Loop.Deliver(new(proposal.Envelope, host.Id.Index, trace, proposal));

        public void ToBackups(ReplicaSet backups, PrePrepare proposal, ActivityContext trace)
        {
            if (!host._isDisposed)
                network.ToBackups(backups, proposal, trace);
        }

        public void ToClient(ClientId to, ReadOnlyMemory<byte> envelope)
        {
            if (!host._isDisposed)
                network.ToClient(to, envelope);
        }
    }
}

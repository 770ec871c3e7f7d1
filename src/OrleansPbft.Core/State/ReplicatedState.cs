namespace OrleansPbft.Core;

/// <summary>Called when an operation has ended with an exception.</summary>
internal delegate void OperationFailureHandler(ReadOnlySpan<byte> operation, ClientId caller, Exception failure);

/// <summary>
/// Everything that replicas must agree on: the services, the client sessions with their cached replies, and the agreed
/// time. Each service keeps its data in a <see cref="StateTable"/>. This class moves from one batch or checkpoint to the
/// next, and leaves the requests of a batch to its <see cref="BatchExecutor"/>.
/// </summary>
/// <remarks>
/// One replica owns it and calls it synchronously, so execution is part of the state machine
/// (docs/internals/agreement.md#state-machines). Not thread-safe.
/// </remarks>
internal sealed class ReplicatedState
{
    /// <summary>About how much memory the cache of unchanged rows of one table may take by default.</summary>
    public const long DefaultCacheBytes = 64 << 20;

    private readonly IReplicatedService[] _services;
    private readonly IConfigurationService? _configuration; // the last service; null in a local cluster
    private readonly long _cacheBytes;
    private readonly BatchExecutor _batches;
    private StateBuffer _buffer; // the tables after the last batch

    // Reads have their own builder. They differ between replicas, so they must not influence ordered execution.
    private readonly OperationRunner _reads;

    /// <summary>Starts empty, before the first batch.</summary>
    /// <param name="cacheBytes">About how much memory the unchanged rows of one table may take.</param>
    /// <param name="services">
    /// The services, in the same order at every replica. <see cref="ServiceAddress"/> explains how an operation names
    /// its service.
    /// </param>
    public ReplicatedState(
        ProtocolOptions options,
        ClusterId cluster,
        IStateStorage storage,
        long cacheBytes,
        params IReplicatedService[] services
    )
    {
        if (services.Length is 0 or > ServiceAddress.MaxServices)
            throw new ArgumentException($"A cluster has 1 to {ServiceAddress.MaxServices} services.", nameof(services));
        foreach (var service in services)
        {
            if (service.Name.Length == 0 || Encoding.UTF8.GetByteCount(service.Name) > StateHeader.MaxNameBytes)
            {
                throw new ArgumentException(
                    $"The service's name, \"{service.Name}\", must have 1 to {StateHeader.MaxNameBytes} bytes in UTF-8.",
                    nameof(services)
                );
            }
        }

        Options = options;
        _services = services;
        Endorsed = EndorsedServices.Of(services, options);
        _batches = new(this, services);
        Trials = new(this);
        _reads = new(options, services, ReportFailure);
        Clients = services.OfType<IClientList>().SingleOrDefault();
        _configuration = services[^1] as IConfigurationService;
        Ledger = services.OfType<ILedger>().SingleOrDefault();
        QuotaMembers = _configuration?.QuotaMembers;
        SessionTable = new(options);
        // A configuration service keeps the settings in the state itself. They must not enter the digest separately
        // then, because after a change of the settings, the replicas must continue from the same digest.
        Configuration = _configuration is null ? DigestOf(options, cluster) : Digest.Zero;
        Store = new(storage, options.MinHistoryBytes);
        Damage = new(Store);
        _cacheBytes = cacheBytes;
        _buffer = Open(StateSnapshot.Empty(["", .. services.Select(static service => service.Name)], storage));
        Commit(); // a service may start with entries or a header
        _buffer.MoveTo(Initial = ComputeSnapshot());
    }

    /// <summary>Starts empty, and keeps its rows in memory.</summary>
    public ReplicatedState(ProtocolOptions options, ClusterId cluster, params IReplicatedService[] services)
        : this(options, cluster, new MemoryStateStorage(), DefaultCacheBytes, services) { }

    /// <summary>Stores the last certified checkpoint. Execution never writes to the store.</summary>
    public StateStore Store { get; }

    public DamageDetector Damage { get; }

    public TrialFactory Trials { get; private set; }

    /// <summary>The last checkpoint that was computed or restored. The later changes are in memory.</summary>
    public StateSnapshot Checkpoint => _buffer.Checkpoint;

    /// <summary>True from the last batch of a checkpoint interval until <see cref="SealCheckpoint"/>.</summary>
    public bool IsCheckpointDue { get; private set; }

    /// <inheritdoc cref="StateBuffer.Sealed"/>
    public CheckpointBuilder? SealedCheckpoint => _buffer.Sealed;

    /// <summary>The state before the first batch of the cluster.</summary>
    public StateSnapshot Initial { get; }

    /// <inheritdoc cref="DamageDetector.IsLost"/>
    public bool IsLost => Damage.IsLost;

    /// <summary>
    /// The bytes that count against <see cref="ProtocolOptions.MaxStateMiB"/>: those of all services except the
    /// <see cref="ILedger"/>.
    /// </summary>
    public long Size
    {
        get
        {
            var size = 0L;
            for (var i = 0; i < _services.Length; i++)
                size += ReferenceEquals(_services[i], Ledger) ? 0 : _buffer.Tables[i + 1].Size;
            return size;
        }
    }

    /// <summary>Who shares the quota; null outside a federation.</summary>
    public QuotaMembers? QuotaMembers { get; init; }

    /// <summary>The members' shares for the next batch; null outside a federation.</summary>
    public MemberQuota? Quota =>
        QuotaMembers is null ? null : new(QuotaMembers, Clients, SessionTable.Growth, Size, Options);

    public SequenceNumber LastExecuted { get; private set; }

    /// <summary>True when the epoch has ended. <see cref="LastExecuted"/> is then its last checkpoint.</summary>
    public bool HasEnded => !IsLost && _configuration?.HasEnded == true;

    /// <summary>The checkpoint that a client last requested in order to make a backup file; zero for none.</summary>
    public SequenceNumber RequestedCheckpoint =>
        _configuration?.CheckpointRequestedAt.RoundUp(Options.CheckpointInterval) ?? SequenceNumber.Zero;

    /// <summary>
    /// The checkpoint up to which all requests are <see cref="Deferred"/>, because the changes since the last
    /// checkpoint have reached their memory limit; zero for none.
    /// </summary>
    public SequenceNumber DefersUntil =>
        _buffer.ChangedWeight >= Options.MaxChangedWeight
            ? LastExecuted.RoundUp(Options.CheckpointInterval)
            : SequenceNumber.Zero;

    /// <summary>
    /// The agreed time of the last batch that had requests. The <em>agreed time</em> is the clock of the replicated
    /// state. It follows the batches' timestamps, and never goes back.
    /// </summary>
    public Instant LastTimestamp { get; private set; }

    /// <summary>Called with each exception that ends an operation, for logging. The handler must not throw.</summary>
    public OperationFailureHandler? OnOperationFailed { get; set; }

    /// <summary>
    /// Gives the size limits and the format version that apply to a batch. A local cluster has no epochs, and changes
    /// them at a sequence number instead. Null if they are the same for all batches.
    /// </summary>
    public Func<SequenceNumber, ProtocolOptions>? OptionsAt { get; init; }

    public int Sessions => SessionTable.Count;

    public EndorsedServices Endorsed { get; }

    /// <summary>The service whose calls are tried. Ask only if the cluster has such a service.</summary>
    public IEndorsedService EndorsedService => (IEndorsedService)_services[Endorsed.Index!.Value];

    /// <summary>
    /// A hash chain over the outcomes of all grain calls so far. Each batch with outcomes names the digest that the
    /// state had when they were computed.
    /// </summary>
    /// <remarks>A disaster recovery may lack a batch. The chain then shows which later outcomes must not be applied.</remarks>
    public Digest OutcomeChain => SessionTable.OutcomeChain;

    /// <inheritdoc cref="IConfigurationService.IsProgramAgreed"/>
    public bool IsProgramAgreed => _configuration?.IsProgramAgreed != false;

    /// <summary>The services, in the order of the cluster.</summary>
    public IReadOnlyList<IReplicatedService> Services => _services;

    /// <summary>The cache of each service's table, in the order of <see cref="Services"/>.</summary>
    public ImmutableArray<RowCache> Caches => [.. _buffer.Tables.Skip(1).Select(static table => table.Cache)];

    /// <summary>
    /// Computes a digest of the state that is equal at all correct replicas. At a checkpoint, this is the digest that
    /// the replicas sign. Between checkpoints, it covers the later changes only by a checksum, so no rows are read.
    /// </summary>
    public Digest ComputeDigestOfLastBatch()
    {
        if (IsAtCheckpoint)
            return Checkpoint.Digest;
        var changes = _buffer.Tables.Select(static table =>
            $"{table.ChangesChecksum} {Convert.ToHexString(table.Header.AsSpan())}"
        );
        return Digest.Of(
            Encoding.ASCII.GetBytes(
                FormattableString.Invariant(
                    $"{Checkpoint.Digest.ToHex()} {LastExecuted.Value} {LastTimestamp.Microseconds} {string.Join(' ', changes)}"
                )
            )
        );
    }

    /// <summary>
    /// Like <see cref="ComputeDigestOfLastBatch"/>, but first commits any changes that the services have made outside
    /// of a batch.
    /// </summary>
    public Digest ComputeDigest()
    {
        if (!IsLost)
            Commit();
        return ComputeDigestOfLastBatch();
    }

    /// <summary>Returns the state as it is now, also between two checkpoints. Nothing is written.</summary>
    /// <exception cref="DamagedStateException">A range that must be split cannot be read.</exception>
    public StateSnapshot TakeSnapshot()
    {
        Commit();
        return IsAtCheckpoint ? Checkpoint : ComputeSnapshot();
    }

    /// <summary>Replaces the whole state. It reads only the sessions, and what the services read.</summary>
    /// <param name="snapshot">The new state. If it is in another storage, it is copied first.</param>
    /// <returns>False if these services or options cannot have such a state. Nothing has changed then.</returns>
    /// <exception cref="DamagedStateException">A row is unreadable, missing or wrong. The state is lost.</exception>
    public bool Restore(StateSnapshot snapshot)
    {
        var header = snapshot.Header;
        if (
            header.ComputeDigest(Configuration, snapshot.Sequence) != snapshot.Digest
            || !header.HasTablesOf(Initial.Header)
        )
            return false;
        if (snapshot.Storage != Store.Storage)
        {
            snapshot.CopyTo(Store.Storage);
            Store.Reload();
            snapshot = Store.State!;
        }

        try
        {
            if (TryOpen(snapshot))
                return true;
        }
        catch (Exception failure)
        {
            if (Damage.IsCauseOf(failure))
                throw new DamagedStateException(cause: failure);
            throw;
        }

        return Damage.Find() ? throw new DamagedStateException() : false;
    }

    /// <summary>The digest of the settings that must be equal everywhere, but are not part of the state.</summary>
    internal Digest Configuration { get; }

    internal ProtocolOptions Options { get; }

    internal SessionTable SessionTable { get; private set; }

    /// <summary>One of the services; null if all clients are served.</summary>
    internal IClientList? Clients { get; }

    /// <summary>One of the services; null if the cluster keeps no ledger.</summary>
    internal ILedger? Ledger { get; }

    internal long ChangedWeight => _buffer.ChangedWeight;

    internal RequestAdmission Admission => new(this);

    internal TableBuffer EndorsedTable => _buffer.Tables[Endorsed.Index!.Value + 1];

    private bool IsAtCheckpoint => Checkpoint.Sequence == LastExecuted && !_buffer.IsChanged;

    /// <inheritdoc cref="RequestAdmission.Answer"/>
    internal Reply? Answer(Request request, View view, ReplicaId self) => Admission.Answer(request, view, self);

    /// <inheritdoc cref="IReplicatedService.IsBackground"/>
    internal bool IsBackground(ReadOnlyMemory<byte> operation) =>
        FindService(operation)?.IsBackground(ServiceAddress.Remove(operation, _services.Length).Span) == true;

    /// <summary>Returns the client of the cluster file that has allowed a client, or else that client itself.</summary>
    internal ClientId OrganisationOf(ClientId client) =>
        Clients?.AllowedBy(client) is { } allowing && allowing != default ? allowing : client;

    /// <summary>True if the client may use the cluster now.</summary>
    internal bool Allows(ClientId client) => Clients?.Allows(client) != false;

    /// <inheritdoc cref="BatchExecutor.Deferred"/>
    internal IReadOnlySet<RequestId> Deferred => _batches.Deferred;

    /// <summary>
    /// Executes the batch that follows <see cref="LastExecuted"/>, and replies to every request that is not deferred. A
    /// request that was executed before gets its cached reply.
    /// </summary>
    /// <returns>False if the state is lost. The batch then counts as not executed, but its replies are valid.</returns>
    /// <remarks>If the batch ends a checkpoint interval, this also computes the checkpoint.</remarks>
    internal bool Execute(SequenceNumber sequence, Batch batch, View view, ReplicaId self, EffectBuffer output)
    {
        var isExecuted = Execute(sequence, batch, view, self, output, InlineScheduler.Instance);
        return isExecuted && (!IsCheckpointDue || TryCompleteCheckpoint(SealCheckpoint().TryBuild(Checkpoint.Rows)));
    }

    /// <summary>Ends the checkpoint interval, so that the next batch can be executed while a job computes the digest.</summary>
    internal CheckpointBuilder SealCheckpoint()
    {
        Invariant.Require(IsCheckpointDue, "a checkpoint is sealed at the end of its interval");
        IsCheckpointDue = false;
        return _buffer.Seal(LastExecuted, LastTimestamp, Configuration, Options.RangeBytes);
    }

    /// <summary>Takes the result of <see cref="CheckpointBuilder.TryBuild"/>. Returns false if the state is lost.</summary>
    internal bool TryCompleteCheckpoint(StateSnapshot? checkpoint)
    {
        if (checkpoint is null)
            Damage.Report();
        if (IsLost)
            return false;
        _buffer.MoveTo(checkpoint!);
        return true;
    }

    /// <inheritdoc cref="Execute(SequenceNumber, Batch, View, ReplicaId, EffectBuffer)"/>
    /// <remarks>The caller computes the checkpoint: see <see cref="IsCheckpointDue"/>.</remarks>
    internal bool Execute(
        SequenceNumber sequence,
        Batch batch,
        View view,
        ReplicaId self,
        EffectBuffer output,
        IReplicaScheduler scheduler,
        EndorsedTrial? ownTrial = null,
        bool isOwnProposal = false
    )
    {
        Invariant.Require(!IsCheckpointDue, "a checkpoint is sealed before the next batch");
        Invariant.Require(!HasEnded, "nothing is executed after the end of an epoch");
        Invariant.RequireEqual(sequence, LastExecuted.Next, "batches are executed in order, without gaps");

        var before = (LastExecuted, LastTimestamp);
        LastExecuted = sequence;
        _batches.Begin();
        if (OptionsAt is not null)
            Ledger?.Retention = OptionsAt(sequence).LedgerBytes;
        try
        {
            Damage.RequireState(); // another thread may have found damage just now
            if (!batch.Requests.IsEmpty)
            {
                var context = ContextOf(batch, sequence);
                LastTimestamp = context.Timestamp;
                _batches.Execute(batch, context, view, self, output, scheduler, ownTrial, isOwnProposal);
                _batches.End();
                Commit();
            }

            // This batch has ended the epoch, and the next epoch needs a certified checkpoint to start from. Skip to
            // the next checkpoint's sequence number, so that no further batches are needed to get there.
            if (HasEnded)
                LastExecuted = sequence.RoundUp(Options.CheckpointInterval);
            Damage.RequireState();
            IsCheckpointDue = LastExecuted.Value % Options.CheckpointInterval == 0;
            return true;
        }
        catch (Exception failure)
        {
            if (!IsLost && !Damage.IsCauseOf(failure))
                throw;
            (LastExecuted, LastTimestamp) = before;
            return false;
        }
    }

    /// <summary>
    /// Returns the results of a read's operations, all from the state after <see cref="LastExecuted"/>. Null if the
    /// state is lost.
    /// </summary>
    internal byte[]? Query(Read read, out long work) => Query(read.Client, read.Operations, out work);

    /// <inheritdoc cref="Query(Read, out long)"/>
    internal byte[]? Query(ClientId client, ImmutableArray<ReadOnlyMemory<byte>> operations, out long work)
    {
        using var culture = CommonCulture.Enter();
        _reads.Begin(operations.Length);
        foreach (var operation in operations)
            _reads.Run(operation.Span, new() { Client = client }, isRead: true);
        var results = _reads.End(out work);
        return IsLost ? null : results;
    }

    internal void ReportFailure(ReadOnlySpan<byte> operation, ClientId caller, Exception failure) =>
        OnOperationFailed?.Invoke(operation, caller, failure);

    /// <summary>The context of a batch's first operation, if that batch is the next to be executed.</summary>
    internal OperationContext ContextOf(Batch batch, SequenceNumber sequence)
    {
        // The primary's clock may stand still or go back. The agreed time never does.
        var time = Instant.Max(batch.Timestamp, new(LastTimestamp.Microseconds + 1));
        var options = OptionsAt?.Invoke(sequence) ?? Options;
        return new(default, time, sequence, Position: 0, Seed: 0, options.FormatVersion)
        {
            IsStateFull = Size >= options.MaxStateBytes,
            IsStateNearlyFull = Size >= StateQuota.NearLimit(options.MaxStateBytes),
            Quota = Quota,
        };
    }

    private StateBuffer Open(StateSnapshot checkpoint) => new(checkpoint, _cacheBytes, Damage.Report);

    private bool TryOpen(StateSnapshot snapshot)
    {
        var buffer = Open(snapshot);
        if (SessionTable.From(new(buffer.Tables[0]), Options) is not { } sessions)
            return false;
        if (!RestoreServices(buffer))
        {
            RestoreServices(_buffer);
            return false;
        }

        (_buffer, SessionTable) = (buffer, sessions);
        Trials = new(this);
        Damage.OnRestored();
        (LastExecuted, LastTimestamp) = (snapshot.Sequence, snapshot.Header.Timestamp);
        IsCheckpointDue = false;
        return true;
    }

    /// <summary>Moves what has changed in the sessions and the services into the buffer.</summary>
    internal void Commit()
    {
        using var culture = CommonCulture.Enter();
        for (var i = 0; i < _buffer.Tables.Length; i++)
            (i == 0 ? SessionTable.State : _services[i - 1].State).CommitTo(_buffer.Tables[i]);
    }

    private StateSnapshot ComputeSnapshot()
    {
        try
        {
            return _buffer.TakeSnapshot(LastExecuted, LastTimestamp, Configuration, Options.RangeBytes);
        }
        catch (DamagedStateException)
        {
            Damage.Report();
            throw;
        }
    }

    internal IReplicatedService? FindService(ReadOnlyMemory<byte> operation) =>
        (_services.Length == 1 ? 0 : ServiceAddress.Find(operation.Span, _services.Length)) is { } index
            ? _services[index]
            : null;

    /// <summary>
    /// Gives each service its table. Table 0 holds the sessions, and is skipped. Returns false if a service refuses its
    /// table, or has different contents after restoring it.
    /// </summary>
    private bool RestoreServices(StateBuffer buffer)
    {
        using var culture = CommonCulture.Enter();
        return _services
            .Zip(buffer.Tables.Skip(1))
            .All(static pair => pair.First.Restore(new(pair.Second)) && pair.First.State.TryMoveTo(pair.Second));
    }

    /// <summary>
    /// Returns true for a failure that other replicas may not share: this machine ran out of memory or stack, could not
    /// read a row, or has abandoned the call. Inner exceptions count too.
    /// </summary>
    /// <remarks>
    /// Such a failure must not become an operation's result, because this replica would diverge. A read-only query
    /// changes nothing, so there the failure may become the result. Allocating an array beyond .NET's maximum length
    /// counts too, because only the exception's message tells it from a real lack of memory.
    /// </remarks>
    internal static bool IsOfThisMachine(Exception failure)
    {
        for (var cause = failure; cause is not null; cause = cause.InnerException)
        {
            if (
                cause
                is OutOfMemoryException
                    or InsufficientExecutionStackException
                    or DamagedStateException
                    or CallAbandonedException
            )
                return true;
        }

        return false;
    }

    /// <summary>Computes the <see cref="Configuration"/> of a local cluster.</summary>
    internal static Digest DigestOf(ProtocolOptions options, ClusterId cluster)
    {
        // Settings that change how a batch executes must be equal everywhere. A replica with other settings is noticed
        // at the first checkpoint.
        var text = string.Create(
            System.Globalization.CultureInfo.InvariantCulture,
            $"OrleansPbft/1 configuration\0{cluster}\0{options.Cluster.Replicas}\0{options.CheckpointInterval}\0{options.MaxSessions}"
                + $"\0{options.SessionWindow}\0{options.MaxSessionReplyBytes}\0{options.MaxResultBytes}"
        );
        return Digest.Of(Encoding.UTF8.GetBytes(text));
    }
}

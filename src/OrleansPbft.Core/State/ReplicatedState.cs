using System.Collections.Immutable;
using System.Text;

namespace OrleansPbft.Core;

/// <summary>Called when an operation has ended with an exception.</summary>
internal delegate void OperationFailureHandler(ReadOnlySpan<byte> operation, Exception failure);

/// <summary>
/// Everything that replicas must agree on: the services, the client sessions with their cached replies, and the agreed
/// time. Each service keeps its data in a <see cref="StateTable"/>. This class executes the batches.
/// </summary>
/// <remarks>
/// One replica owns it and calls it synchronously, so execution is part of the state machine (ADR 0001). Not
/// thread-safe.
/// </remarks>
internal sealed class ReplicatedState
{
    /// <summary>About how much memory the cache of unchanged rows of one table may take by default.</summary>
    public const long DefaultCacheBytes = 64 << 20;

    private readonly ProtocolOptions _options;
    private readonly IReplicatedService[] _services;
    private readonly IClientList? _clients; // one of the services; null if all clients are served
    private readonly IConfigurationService? _configuration; // the last service; null in a local cluster
    private readonly ILedger? _ledger; // one of the services; null if the cluster keeps none
    private readonly long _cacheBytes;
    private SessionTable _sessions;
    private StateBuffer _buffer; // the tables after the last batch
    private long _repairedDamage; // the storage's RepairedDamage at the last restore
    private long _weightBeforeBatch;
    private long _uncommittedWork;
    private readonly Dictionary<ClientId, long> _workInBatch = [];
    private readonly HashSet<RequestId> _deferred = []; // in the last batch
    private readonly RequestExecutor _executor;
    private readonly GrowthCounters _growth = new(); // in this batch

    // Reads have their own builder. They differ between replicas, so they must not influence ordered execution.
    private readonly OperationRunner _reads;
    private ServiceSandbox? _sandbox;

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

        _options = options;
        _services = services;
        Endorsed = EndorsedServices.Of(services, options);
        _executor = new(options, services, ReportFailure, RequireState);
        _reads = new(options, services, ReportFailure);
        _clients = services.OfType<IClientList>().SingleOrDefault();
        _configuration = services[^1] as IConfigurationService;
        _ledger = services.OfType<ILedger>().SingleOrDefault();
        QuotaMembers = _configuration?.QuotaMembers;
        _sessions = new(options);
        // A configuration service keeps the settings in the state itself. They must not enter the digest separately
        // then, because after a change of the settings, the replicas must continue from the same digest.
        Configuration = _configuration is null ? DigestOf(options, cluster) : Digest.Zero;
        Store = new(storage, options.MinHistoryBytes);
        _cacheBytes = cacheBytes;
        _repairedDamage = storage.RepairedDamage;
        _buffer = Open(StateSnapshot.Empty(["", .. services.Select(static service => service.Name)], storage));
        Commit(); // a service may start with entries or a header
        _buffer.MoveTo(Initial = ComputeSnapshot());
    }

    /// <summary>Starts empty, and keeps its rows in memory.</summary>
    public ReplicatedState(ProtocolOptions options, ClusterId cluster, params IReplicatedService[] services)
        : this(options, cluster, new MemoryStateStorage(), DefaultCacheBytes, services) { }

    /// <summary>Stores the last certified checkpoint. Execution never writes to the store.</summary>
    public StateStore Store { get; }

    /// <summary>The last checkpoint that was computed or restored. The later changes are in memory.</summary>
    public StateSnapshot Checkpoint => _buffer.Checkpoint;

    /// <summary>True from the last batch of a checkpoint interval until <see cref="SealCheckpoint"/>.</summary>
    public bool IsCheckpointDue { get; private set; }

    /// <inheritdoc cref="StateBuffer.Sealed"/>
    public CheckpointBuilder? SealedCheckpoint => _buffer.Sealed;

    /// <summary>The state before the first batch of the cluster.</summary>
    public StateSnapshot Initial { get; }

    /// <summary>
    /// True from the moment that the storage is found damaged, until a repaired state is restored. The services may
    /// have stopped halfway, so nothing is executed or read meanwhile.
    /// </summary>
    public bool IsLost => Store.Storage.Damage != _repairedDamage;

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
                size += ReferenceEquals(_services[i], _ledger) ? 0 : _buffer.Tables[i + 1].Size;
            return size;
        }
    }

    /// <summary>Who shares the quota; null outside a federation.</summary>
    public QuotaMembers? QuotaMembers { get; init; }

    /// <summary>The members' shares for the next batch; null outside a federation.</summary>
    public MemberQuota? Quota =>
        QuotaMembers is null ? null : new(QuotaMembers, _clients, _sessions.Growth, Size, _options);

    public SequenceNumber LastExecuted { get; private set; }

    /// <summary>True when the epoch has ended. <see cref="LastExecuted"/> is then its last checkpoint.</summary>
    public bool HasEnded => !IsLost && _configuration?.HasEnded == true;

    /// <summary>The checkpoint that a client last requested in order to make a backup file; zero for none.</summary>
    public SequenceNumber RequestedCheckpoint =>
        _configuration?.CheckpointRequestedAt.RoundUp(_options.CheckpointInterval) ?? SequenceNumber.Zero;

    /// <summary>
    /// The checkpoint up to which all requests are <see cref="Deferred"/>, because the changes since the last
    /// checkpoint have reached their memory limit; zero for none.
    /// </summary>
    public SequenceNumber DefersUntil =>
        _buffer.ChangedWeight >= _options.MaxChangedWeight
            ? LastExecuted.RoundUp(_options.CheckpointInterval)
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

    public int Sessions => _sessions.Count;

    public EndorsedServices Endorsed { get; }

    /// <summary>The service whose calls are tried. Ask only if the cluster has such a service.</summary>
    public IEndorsedService EndorsedService => (IEndorsedService)_services[Endorsed.Index!.Value];

    /// <summary>
    /// A hash chain over the outcomes of all grain calls so far. Each batch with outcomes names the digest that the
    /// state had when they were computed.
    /// </summary>
    /// <remarks>
    /// A disaster recovery may lack a batch. The chain then shows which later outcomes must not be applied.
    /// </remarks>
    public Digest OutcomeChain => _sessions.OutcomeChain;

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
            if (IsCausedByDamage(failure))
                throw new DamagedStateException(cause: failure);
            throw;
        }

        return FindDamage() ? throw new DamagedStateException() : false;
    }

    /// <summary>
    /// Compares all stored rows with their certified checksums. Returns true if they differ: the state is then lost.
    /// </summary>
    /// <remarks>
    /// A missing or wrong row can make a service fail in any way, so call this method before reporting a failure as a
    /// bug of the application. It reads the whole state, so use it only for failures that would otherwise stop the
    /// replica.
    /// </remarks>
    internal bool FindDamage()
    {
        if (!NeedsRepair && Store.State is not null && !Store.HasSoundRanges())
            ReportDamage();
        return NeedsRepair;
    }

    /// <summary>The digest of the settings that must be equal everywhere, but are not part of the state.</summary>
    internal Digest Configuration { get; }

    internal ProtocolOptions Options => _options;

    private bool NeedsRepair => Store.Storage.Damage != Store.Storage.RepairedDamage;

    private bool IsAtCheckpoint => Checkpoint.Sequence == LastExecuted && !_buffer.IsChanged;

    /// <summary>The size of the application's services, with this batch's changes. The others have limits of their own.</summary>
    private long ApplicationSize =>
        _services.Sum(static service =>
            service is ILedger or IClientList or IConfigurationService ? 0 : service.State.Size
        );

    private RequestAdmission Admission => new(this, _sessions, _clients);

    private TableBuffer EndorsedTable => _buffer.Tables[Endorsed.Index!.Value + 1];

    /// <inheritdoc cref="RequestAdmission.Answer"/>
    internal Reply? Answer(Request request, View view, ReplicaId self) => Admission.Answer(request, view, self);

    /// <inheritdoc cref="IReplicatedService.IsBackground"/>
    internal bool IsBackground(ReadOnlyMemory<byte> operation) =>
        FindService(operation)?.IsBackground(ServiceAddress.Remove(operation, _services.Length).Span) == true;

    /// <summary>Returns the client of the cluster file that has allowed a client, or else that client itself.</summary>
    internal ClientId OrganisationOf(ClientId client) =>
        _clients?.AllowedBy(client) is { } allowing && allowing != default ? allowing : client;

    /// <summary>True if the client may use the cluster now.</summary>
    internal bool Allows(ClientId client) => _clients?.Allows(client) != false;

    /// <summary>
    /// The <em>deferred</em> requests of the last batch: they were not executed, and must be ordered again. Either
    /// their client had reached its work limit, or the changes since the last checkpoint had reached their memory
    /// limit.
    /// </summary>
    internal IReadOnlySet<RequestId> Deferred => _deferred;

    /// <summary>
    /// Executes the batch that follows <see cref="LastExecuted"/>, and replies to every request that is not deferred. A
    /// request that was executed before gets its cached reply.
    /// </summary>
    /// <returns>False if the state is lost. The batch then counts as not executed, but its replies are valid.</returns>
    /// <remarks>If the batch ends a checkpoint interval, this also computes the checkpoint.</remarks>
    internal bool Execute(SequenceNumber sequence, Batch batch, View view, ReplicaId self, EffectBuffer output)
    {
        var isExecuted = Execute(
            sequence,
            batch,
            view,
            self,
            output,
            InlineScheduler.Instance,
            ownTrial: null,
            isOwnProposal: false
        );
        return isExecuted && (!IsCheckpointDue || TryCompleteCheckpoint(SealCheckpoint().TryBuild(Checkpoint.Rows)));
    }

    /// <summary>Ends the checkpoint interval, so that the next batch can be executed while a job computes the digest.</summary>
    internal CheckpointBuilder SealCheckpoint()
    {
        Invariant.Require(IsCheckpointDue, "a checkpoint is sealed at the end of its interval");
        IsCheckpointDue = false;
        return _buffer.Seal(LastExecuted, LastTimestamp, Configuration, _options.RangeBytes);
    }

    /// <summary>Takes the result of <see cref="CheckpointBuilder.TryBuild"/>. Returns false if the state is lost.</summary>
    internal bool TryCompleteCheckpoint(StateSnapshot? checkpoint)
    {
        if (checkpoint is null)
            ReportDamage();
        if (IsLost)
            return false;
        _buffer.MoveTo(checkpoint!);
        return true;
    }

    /// <inheritdoc cref="Execute(SequenceNumber, Batch, View, ReplicaId, EffectBuffer)"/>
    /// <remarks>The caller computes the checkpoint: see <see cref="IsCheckpointDue"/>.</remarks>
    /// <param name="isOwnProposal">
    /// True if this replica has chosen the requests. It affects only whether clients are charged for the time spent on
    /// requests that are not executed.
    /// </param>
    internal bool Execute(
        SequenceNumber sequence,
        Batch batch,
        View view,
        ReplicaId self,
        EffectBuffer output,
        IReplicaScheduler scheduler,
        EndorsedTrial? ownTrial,
        bool isOwnProposal
    )
    {
        Invariant.Require(!IsCheckpointDue, "a checkpoint is sealed before the next batch");
        Invariant.Require(!HasEnded, "nothing is executed after the end of an epoch");
        Invariant.RequireEqual(sequence, LastExecuted.Next, "batches are executed in order, without gaps");

        var before = (LastExecuted, LastTimestamp);
        LastExecuted = sequence;
        _workInBatch.Clear();
        _deferred.Clear();
        _growth.Clear();
        if (OptionsAt is not null)
            _ledger?.Retention = OptionsAt(sequence).LedgerBytes;
        (_weightBeforeBatch, _uncommittedWork) = (_buffer.ChangedWeight, 0);
        try
        {
            RequireState(); // another thread may have found damage just now
            if (!batch.Requests.IsEmpty)
            {
                ExecuteRequests(batch, view, self, output, scheduler, ownTrial, isOwnProposal);
                foreach (var service in _services)
                {
                    service.EndBatch();
                    service.Growth?.MoveTo(_growth);
                }

                if (QuotaMembers is not null)
                    _sessions.SetGrowth(_growth.AddTo(_sessions.Growth, ApplicationSize));
                Commit();
            }

            // This batch has ended the epoch, and the next epoch needs a certified checkpoint to start from. Skip to
            // the next checkpoint's sequence number, so that no further batches are needed to get there.
            if (HasEnded)
                LastExecuted = sequence.RoundUp(_options.CheckpointInterval);
            RequireState();
            IsCheckpointDue = LastExecuted.Value % _options.CheckpointInterval == 0;
            return true;
        }
        catch (Exception failure)
        {
            if (!IsLost && !IsCausedByDamage(failure))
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
    private byte[]? Query(ClientId client, ImmutableArray<ReadOnlyMemory<byte>> operations, out long work)
    {
        using var culture = CommonCulture.Enter();
        _reads.Begin(operations.Length);
        foreach (var operation in operations)
            _reads.Run(operation.Span, new() { Client = client }, isRead: true);
        var results = _reads.End(out work);
        return IsLost ? null : results;
    }

    /// <summary>Runs one operation as a request or read of its own, without a session. For tests.</summary>
    internal byte[] RunAlone(ReadOnlySpan<byte> operation, in OperationContext context, bool isRead)
    {
        if (Endorsed.Includes(operation))
        {
            return isRead
                ? ReadAlone(operation, context.Client).Results ?? throw new CallAbandonedException()
                : ApplyAlone(operation, context, TryAlone(operation, context).Outcome);
        }

        using var culture = CommonCulture.Enter();
        _reads.Begin(operations: 1);
        _reads.Run(operation, context, isRead);
        Commit();
        return _reads.End(out _);
    }

    /// <summary>Answers one read-only call of the endorsed service on this thread. For tests.</summary>
    internal ReadAnswer ReadAlone(ReadOnlySpan<byte> operation, ClientId client)
    {
        Commit();
        var job = new ReadJob(OpenSandbox(), [new(client, 1, [operation.ToArray()], default)]);
        job.Run(monitor: null);
        return job.Answers.Single();
    }

    /// <summary>Tries one call on this thread. It has no outcome if it cannot be finished. For tests.</summary>
    internal TriedCall TryAlone(ReadOnlySpan<byte> operation, OperationContext context)
    {
        Commit();
        var draft = BatchEncoding.Encode(context.Timestamp, [RequestOf(operation, context.Client)]);
        var trial = new Trial(OpenSandbox(), draft, [true], context, default) { SeedAt = _ => context.Seed };
        trial.Run(monitor: null);
        return trial.Endorse(default).Calls.Span is [var tried] ? tried : TriedCall.Skipped;
    }

    /// <summary>Applies an outcome of <see cref="TryAlone"/> as a batch of its own, and returns the results.</summary>
    /// <param name="outcome">Empty to fail the operation as <see cref="ExecutionStatus.NotAgreed"/>.</param>
    internal byte[] ApplyAlone(ReadOnlySpan<byte> operation, in OperationContext context, ReadOnlyMemory<byte> outcome)
    {
        using var culture = CommonCulture.Enter();
        var request = RequestOf(operation, context.Client);
        _executor.Begin(request, ledger: null);
        var calls = new SettledCalls(outcome.IsEmpty ? [] : [outcome], ExecutionStatus.NotAgreed, Own: default);
        _executor.Apply(request, context with { Position = 0 }, calls, EndorsedService.Applier, EndorsedTable);
        EndorsedService.EndBatch();
        Commit();
        return _executor.End(out _);
    }

    /// <summary>Returns the sandbox for the next job.</summary>
    internal ServiceSandbox OpenSandbox()
    {
        if (_sandbox is not { Problem: null })
            _sandbox = new(_options, EndorsedService, Endorsed, EndorsedTable, ReportFailure);
        return _sandbox;
    }

    /// <summary>
    /// Prepares the trial of a draft for the next sequence number; null if the state is not ready for that.
    /// </summary>
    internal Trial? TryCreateTrial(Batch draft)
    {
        if (HasEnded || IsCheckpointDue)
            return null;
        try
        {
            var context = ContextOf(draft, LastExecuted.Next);
            var admitted =
                _buffer.ChangedWeight < _options.MaxChangedWeight
                    ? Admission.Predict(draft, context.Timestamp)
                    : new bool[Endorsed.TriedRequests(draft).Count()];
            return new(OpenSandbox(), draft, admitted, context, OutcomeChain);
        }
        catch (DamagedStateException)
        {
            ReportDamage();
            return null;
        }
    }

    /// <summary>Names the first few operations of a request or read of an endorsed service, for people.</summary>
    internal string Describe(ImmutableArray<ReadOnlyMemory<byte>> operations)
    {
        const int MaxNamed = 3;
        var names = operations
            .Take(MaxNamed)
            .Select(operation => EndorsedService.Describe(ServiceAddress.Remove(operation, _services.Length).Span));
        return string.Join(", ", names)
            + (operations.Length > MaxNamed ? $" and {operations.Length - MaxNamed} more" : "");
    }

    /// <summary>Names the operations of a read for an event, with the cause of their problem.</summary>
    internal CallReport ReportOf(ImmutableArray<ReadOnlyMemory<byte>> operations, string? cause = null) =>
        new(operations.Length > 1 ? $"one of {Describe(operations)}" : Describe(operations), cause);

    /// <summary>Names a tried call of a batch for an event, with the cause of its problem.</summary>
    internal CallReport ReportOf(Batch batch, int position, string? cause = null)
    {
        var (request, index) = batch.Locate(position)!.Value;
        return ReportOf([request.Operations[index]], cause);
    }

    private static Request RequestOf(ReadOnlySpan<byte> operation, ClientId client) =>
        new(new(client, default, 1), [operation.ToArray()], default);

    private void ReportFailure(ReadOnlySpan<byte> operation, Exception failure) =>
        OnOperationFailed?.Invoke(operation, failure);

    /// <summary>The context of a batch's first operation, if that batch is the next to be executed.</summary>
    private OperationContext ContextOf(Batch batch, SequenceNumber sequence)
    {
        // The primary's clock may stand still or go back. The agreed time never does.
        var time = Instant.Max(batch.Timestamp, new(LastTimestamp.Microseconds + 1));
        var quota = (OptionsAt?.Invoke(sequence) ?? _options).MaxStateBytes;
        return new(default, time, sequence, Position: 0, Seed: 0) { IsStateFull = Size >= quota, Quota = Quota };
    }

    private void ExecuteRequests(
        Batch batch,
        View view,
        ReplicaId self,
        EffectBuffer output,
        IReplicaScheduler scheduler,
        EndorsedTrial? ownTrial,
        bool isOwnProposal
    )
    {
        using var culture = CommonCulture.Enter();

        var context = ContextOf(batch, LastExecuted);
        LastTimestamp = context.Timestamp;
        _sessions.Expire(LastTimestamp);
        var agreed = batch.Outcome?.Base == OutcomeChain ? batch.Outcome : null;
        var calls = agreed is null ? SettledCalls.None : Settle(batch, agreed, ownTrial);
        foreach (var request in batch.Requests)
        {
            // A client that is charged much processing time is throttled. A faulty primary could cause that by
            // proposing a correct client's request again and again. So only the replica that proposed the batch charges
            // the client for a request that is not executed.
            using var measured = new WorkloadScope(scheduler, WorkloadOf(request), isOwnProposal ? request : null);
            context = context with { Client = request.Id.Client };
            var reply = Admission.FindAnswer(request, LastTimestamp, view, self);
            if (reply is not null && calls.IsSettled(context.Position))
            {
                // The request was admitted when it was tried, but is not admitted now. Only a disaster recovery that
                // left out requests can cause that. Later outcomes rely on this request's writes, or on the work that
                // its failure has postponed, so they are dropped too.
                _sessions.OutcomeChain = BatchOutcome.ChainOf(agreed!.Base, agreed.Outcomes.Take(context.Position));
                (agreed, calls) = (null, SettledCalls.None);
            }

            if (reply is null && (Endorsed.Includes(request) ? calls.IsSettled(context.Position) : HasRoomFor(request)))
            {
                using var executing = new WorkloadScope(scheduler, WorkloadOf(request), request);
                var end = context.Position + request.Operations.Length;
                if (agreed is not null && Endorsed.Includes(request))
                    scheduler.OnApplying(agreed.SumBytes(context.Position, end));
                reply = RequestAdmission.ReplyOf(request, Execute(batch, request, context, calls), view, self);
            }

            if (reply is not null)
                output.Add(Effect.Answer(reply));
            else
                _deferred.Add(request.Id);
            context = context with { Position = context.Position + request.Operations.Length };
        }

        // A call that has failed also extends the chain, because postponing scheduled work changes rows.
        if (agreed is not null)
            _sessions.OutcomeChain = agreed.FailsNext ? Endorsement.Extend(agreed.Chain, [1]) : agreed.Chain;
    }

    private SettledCalls Settle(Batch batch, BatchOutcome agreed, EndorsedTrial? own)
    {
        // Every endorsement ends after the tried calls, so a faulty primary can "prove" that the next operation fails.
        var hasFailed = agreed.FailsNext && agreed.Outcomes.Length < Endorsed.CountTried(batch);
        return new(
            agreed.Outcomes,
            hasFailed ? agreed.StatusOfFailure(_options) : null,
            own?.IsOf(LastExecuted, batch.DraftDigest) == true ? own.Calls[..own.CountEqual(agreed)] : default
        );
    }

    private StateBuffer Open(StateSnapshot checkpoint) => new(checkpoint, _cacheBytes, ReportDamage);

    private bool TryOpen(StateSnapshot snapshot)
    {
        var buffer = Open(snapshot);
        if (SessionTable.From(new(buffer.Tables[0]), _options) is not { } sessions)
            return false;
        if (!RestoreServices(buffer))
        {
            RestoreServices(_buffer);
            return false;
        }

        (_buffer, _sessions) = (buffer, sessions);
        _sandbox = null;
        _repairedDamage = Store.Storage.RepairedDamage;
        (LastExecuted, LastTimestamp) = (snapshot.Sequence, snapshot.Header.Timestamp);
        IsCheckpointDue = false;
        return true;
    }

    /// <summary>
    /// Starts a repair, unless one is due or under way. Reads of the lost state keep failing until the repair has
    /// replaced that state. If they counted as new damage, each would make the repair start again.
    /// </summary>
    internal void ReportDamage()
    {
        if (!NeedsRepair)
            Store.Storage.ReportDamage();
    }

    private bool IsCausedByDamage(Exception failure)
    {
        if (failure is DamagedStateException)
            ReportDamage();
        return IsOfThisMachine(failure) ? NeedsRepair : FindDamage();
    }

    /// <summary>Moves what has changed in the sessions and the services into the buffer.</summary>
    private void Commit()
    {
        using var culture = CommonCulture.Enter();
        for (var i = 0; i < _buffer.Tables.Length; i++)
            (i == 0 ? _sessions.State : _services[i - 1].State).CommitTo(_buffer.Tables[i]);
    }

    private StateSnapshot ComputeSnapshot()
    {
        try
        {
            return _buffer.TakeSnapshot(LastExecuted, LastTimestamp, Configuration, _options.RangeBytes);
        }
        catch (DamagedStateException)
        {
            ReportDamage();
            throw;
        }
    }

    /// <summary>
    /// Throws if the state is lost. A service may have swallowed the exception of a failed read, and its result would
    /// then differ from that of the other replicas.
    /// </summary>
    private void RequireState()
    {
        if (IsLost)
            throw new DamagedStateException();
    }

    /// <summary>Returns false if a request of a built-in service must be deferred.</summary>
    /// <remarks>
    /// The work limit is for each client separately. With a shared limit, a faulty primary could censor a request by
    /// putting costly requests before it. The one shared limit within a batch is MaxChangedWeightInBatch, which is
    /// needed to bound the memory whatever the batch contains.
    /// </remarks>
    private bool HasRoomFor(Request request) =>
        _workInBatch.GetValueOrDefault(request.Id.Client) < _options.MaxClientWork
        && _weightBeforeBatch < _options.MaxChangedWeight
        && _buffer.ChangedWeight < _options.MaxChangedWeightInBatch;

    /// <summary>Executes a request that is admitted, and records it in its session and in the ledger.</summary>
    private CachedReply Execute(Batch batch, Request request, OperationContext context, SettledCalls calls)
    {
        var sessionWork = _sessions.WorkDone;
        var session = _sessions.Find(request.Id) ?? _sessions.TryOpen(request.Id, _clients)!;
        if (_ledger?.DependsOnProgram(request) == true)
            return ExecuteAsRead(request, session);
        _executor.Begin(request, _ledger);
        if (Endorsed.Includes(request))
        {
            _executor.Apply(request, context, calls, EndorsedService.Applier, EndorsedTable);
        }
        else
        {
            var (member, size) = (context.Quota?.MemberOf(context.Client), ApplicationSize);
            _executor.Run(batch, request, context with { Member = member });
            _growth.Add(member, ApplicationSize - size);
        }

        var results = _executor.End(out var work);
        var reply = new CachedReply(request.Id.Number, context.Sequence, request.ComputeDigest(), results);
        _sessions.Record(session, reply);
        work += _sessions.WorkDone - sessionWork;
        _workInBatch[request.Id.Client] = _workInBatch.GetValueOrDefault(request.Id.Client) + work;
        if ((_uncommittedWork += work) > _options.MaxClientWork / 16)
        {
            Commit(); // so that ChangedWeight includes these changes when the next request is checked
            _uncommittedWork = 0;
        }

        return reply;
    }

    /// <summary>
    /// Answers an ordered read whose results depend on the application's build. A replay may use another build, so
    /// neither the results nor their cost enter the state: the session keeps no results, the ledger gets no entry, and
    /// the request uses up its client's work in this batch.
    /// </summary>
    private CachedReply ExecuteAsRead(Request request, Session session)
    {
        var results = Query(request.Id.Client, request.Operations, out _) ?? throw new DamagedStateException();
        var reply = new CachedReply(request.Id.Number, LastExecuted, request.ComputeDigest(), Results: null);
        _sessions.Record(session, reply);
        _workInBatch[request.Id.Client] = _options.MaxClientWork;
        return reply with { Results = results };
    }

    private WorkloadKind WorkloadOf(Request request) =>
        IsPoll(request.Operations[0]) && request.Operations.All(IsPoll)
            ? WorkloadKind.ScheduledWork
            : WorkloadKind.Request;

    private bool IsPoll(ReadOnlyMemory<byte> operation) =>
        FindService(operation)?.IsPoll(ServiceAddress.Remove(operation, _services.Length).Span) == true;

    private IReplicatedService? FindService(ReadOnlyMemory<byte> operation) =>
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

    private static Digest DigestOf(ProtocolOptions options, ClusterId cluster)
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

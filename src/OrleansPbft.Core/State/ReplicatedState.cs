using System.Buffers.Binary;
using System.Text;

namespace OrleansPbft.Core;

/// <summary>Called when an operation has ended with an exception.</summary>
internal delegate void OperationFailureHandler(ReadOnlySpan<byte> operation, Exception failure);

/// <summary>
/// Everything that replicas must agree on: the services, the client sessions with their cached replies, and the agreed
/// time, which follows the batches' timestamps. Each service keeps its data in a table of rows (key-value entries).
/// This class executes the batches.
/// </summary>
/// <remarks>
/// One replica owns it and calls it synchronously, so execution is part of the state machine (ADR 0001). Not
/// thread-safe.
/// </remarks>
internal sealed class ReplicatedState
{
    /// <summary>About how much memory the cache of unchanged rows of one table may take by default.</summary>
    public const long DefaultCacheBytes = 16 << 20;

    private readonly ProtocolOptions _options;
    private readonly IStateMachine[] _services;
    private readonly ICountedService[] _counted; // the services that count their steps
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
    private readonly OperationResultsBuilder _results = new();

    // Reads have their own builder. They differ between replicas, so they must not influence ordered execution.
    private readonly OperationResultsBuilder _readResults = new();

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
        params IStateMachine[] services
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
        _counted = [.. services.OfType<ICountedService>()];
        _clients = services.OfType<IClientList>().SingleOrDefault();
        _configuration = services[^1] as IConfigurationService;
        _ledger = services.OfType<ILedger>().SingleOrDefault();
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
    public ReplicatedState(ProtocolOptions options, ClusterId cluster, params IStateMachine[] services)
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

    public SequenceNumber LastExecuted { get; private set; }

    /// <summary>
    /// True when the epoch, the period with the current cluster configuration, has ended. <see cref="LastExecuted"/> is
    /// then its last checkpoint.
    /// </summary>
    public bool HasEnded => !IsLost && _configuration?.HasEnded == true;

    /// <summary>
    /// The checkpoint that a client last requested in order to take a backup of the state; zero for none.
    /// </summary>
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

    /// <summary>The agreed time of the last batch that had requests.</summary>
    public Instant LastTimestamp { get; private set; }

    /// <summary>Called with each exception that ends an operation, for logging. The handler must not throw.</summary>
    public OperationFailureHandler? OnOperationFailed { get; set; }

    public int Sessions => _sessions.Count;

    /// <summary>The services, in the order of the cluster.</summary>
    public IReadOnlyList<IStateMachine> Services => _services;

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

    /// <summary>
    /// Returns the reply to a request that was executed or never will be. Null if it may still be executed.
    /// </summary>
    /// <remarks>
    /// These replies need no ordering, even at a replica that lags behind. An executed request stays executed, and
    /// session windows and the agreed time only move forward.
    /// </remarks>
    /// <exception cref="DamagedStateException">The row of the reply is damaged.</exception>
    internal Reply? Answer(Request request, View view, ReplicaId self)
    {
        var session = _sessions.Find(request.Id);
        switch (session?.StateOf(request.Id.Number))
        {
            case RequestState.Executed:
                return ReplyOf(request, session.ReplyOf(request.Id.Number), view, self);
            case RequestState.BelowWindow:
                return Reply.Refuse(request, view, ReplyStatus.BelowWindow, default, self);
        }

        var expiry = request.Id.Session.Expiry;
        if (expiry > LastTimestamp)
            return null;
        var status =
            session is null && expiry <= _sessions.RemovedUpTo
                ? ReplyStatus.SessionUnknown
                : ReplyStatus.SessionExpired;
        return Reply.Refuse(request, view, status, AgreedTimeEncoding.Encode(LastTimestamp, _options), self);
    }

    /// <summary>True if the client may use the cluster now.</summary>
    internal bool Allows(ClientId client) => _clients?.Allows(client) != false;

    /// <summary>
    /// The requests of the last batch that were not executed and must be ordered again. Either their client had reached
    /// its work limit, or the changes since the last checkpoint had reached their memory limit.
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
        var isExecuted = Execute(sequence, batch, view, self, output, InlineScheduler.Instance, isOwnProposal: false);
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
        (_weightBeforeBatch, _uncommittedWork) = (_buffer.ChangedWeight, 0);
        try
        {
            RequireState(); // another thread may have found damage just now
            if (!batch.Requests.IsEmpty)
            {
                ExecuteRequests(batch, view, self, output, scheduler, isOwnProposal);
                foreach (var service in _services)
                    service.EndBatch();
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
    internal byte[]? Query(Read read, out long work)
    {
        using var culture = CommonCulture.Enter();
        Begin(_readResults, read.Operations.Length);
        foreach (var operation in read.Operations)
            Run(operation.Span, default(OperationContext) with { Client = read.Client }, _readResults, isRead: true);
        var results = End(_readResults, out work);
        return IsLost ? null : results;
    }

    /// <summary>Runs one operation as a request or read of its own, without a session. For tests.</summary>
    internal byte[] RunAlone(ReadOnlySpan<byte> operation, in OperationContext context, bool isRead, out long work)
    {
        using var culture = CommonCulture.Enter();
        Begin(_results, operations: 1);
        Run(operation, context, _results, isRead);
        var results = End(_results, out work);
        Commit();
        return results;
    }

    private void ExecuteRequests(
        Batch batch,
        View view,
        ReplicaId self,
        EffectBuffer output,
        IReplicaScheduler scheduler,
        bool isOwnProposal
    )
    {
        using var culture = CommonCulture.Enter();

        // The primary's clock may stand still or go back. The agreed time never does.
        var next = new Instant(LastTimestamp.Microseconds + 1);
        LastTimestamp = batch.Timestamp > next ? batch.Timestamp : next;
        _sessions.Expire(LastTimestamp);

        var context = new OperationContext(default, LastTimestamp, LastExecuted, position: 0, seed: 0)
        {
            IsStateFull = Size >= _options.MaxStateBytes,
        };
        foreach (var request in batch.Requests)
        {
            // A client that is charged much processing time gets throttled. A faulty primary could cause that by
            // proposing a correct client's request again and again. So only the replica that proposed the batch charges
            // the client for a request that is not executed.
            using var measured = new WorkloadScope(scheduler, WorkloadKind.Request, isOwnProposal ? request : null);
            if (
                Execute(batch, request, context with { Client = request.Id.Client }, view, self, scheduler) is { } reply
            )
                output.Add(Effect.Answer(reply));
            else
                _deferred.Add(request.Id);
            context = context with { Position = context.Position + request.Operations.Length };
        }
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

    private void Begin(OperationResultsBuilder results, int operations)
    {
        results.Start(operations, _options.MaxResultBytes - (_ledger is null ? 0 : OperationResults.LedgerIndexBytes));
        foreach (var service in _counted)
            service.BeginRequest();
    }

    /// <summary>
    /// Returns the encoded results, and the <see cref="Work"/> that they took. A result that did not fit is charged as
    /// a result of the maximum size.
    /// </summary>
    private byte[] End(OperationResultsBuilder results, out long work)
    {
        var bytes = results.ToArray();
        work =
            bytes.Length
            + ((long)results.Oversized * _options.MaxResultBytes)
            + ((long)results.Failures * Work.OfFailure);
        foreach (var service in _counted)
            work += service.Steps;
        return bytes;
    }

    /// <summary>Returns the reply, or null if the request is deferred.</summary>
    private Reply? Execute(
        Batch batch,
        Request request,
        OperationContext context,
        View view,
        ReplicaId self,
        IReplicaScheduler scheduler
    )
    {
        // A request can be ordered twice: after a retransmission, after a view change, or by a faulty primary. The
        // sessions are replicated state, so all correct replicas skip the same duplicates.
        if (Answer(request, view, self) is { } known)
            return known;
        if (!Allows(request.Id.Client))
            return Reply.Refuse(request, view, ReplyStatus.NotListed, default, self);
        if (request.Id.Session.Expiry > LastTimestamp.Plus(_options.MaxSessionLifetime))
        {
            var agreedTime = AgreedTimeEncoding.Encode(LastTimestamp, _options);
            return Reply.Refuse(request, view, ReplyStatus.ExpiryTooFar, agreedTime, self);
        }

        var session = _sessions.Find(request.Id);
        if (request.Id.Number - (session?.Highest ?? 0) > _options.SessionWindow)
            return Reply.Refuse(request, view, ReplyStatus.AboveWindow, default, self);

        // The work limit is for each client separately. With a shared limit, a faulty primary could censor a request by
        // putting costly requests before it. The one shared limit within a batch is MaxChangedWeightInBatch, which is
        // needed to bound the memory whatever the batch contains.
        var before = _workInBatch.GetValueOrDefault(request.Id.Client);
        if (
            before >= _options.MaxClientWork
            || _weightBeforeBatch >= _options.MaxChangedWeight
            || _buffer.ChangedWeight >= _options.MaxChangedWeightInBatch
        )
            return null;
        var sessionWork = _sessions.WorkDone;
        var mayRun = _configuration?.IsProgramAgreed != false || request.Operations.All(IsForConfiguration);
        session = mayRun ? session ?? _sessions.TryOpen(request.Id, _clients) : null;
        if (session is null)
            return Reply.Refuse(request, view, ReplyStatus.Busy, RetryHint.Encode(_options.RequestTimeout / 2), self);

        using var executing = new WorkloadScope(scheduler, WorkloadKind.Request, request);
        Begin(_results, request.Operations.Length);
        var firstIndex = _ledger?.Begin(request);
        foreach (var operation in request.Operations)
        {
            using var measured = IsPoll(operation.Span)
                ? new WorkloadScope(scheduler, WorkloadKind.ScheduledWork, request)
                : default;
            var seeded = context with { Seed = SeedOf(batch.Digest, context.Position) };
            Run(operation.Span, seeded, _results, isRead: false);
            RequireState();
            if (_ledger?.TryAppend(context, operation.Span, _results.Last, WasPrivileged(operation.Span)) == false)
                _results.MarkLastUnrecorded();
            context = context with { Position = context.Position + 1 };
        }

        if (firstIndex is { } index)
            _results.WriteLedgerIndex(index);
        var results = End(_results, out var work);
        var reply = new CachedReply(request.Id.Number, context.Sequence, request.ComputeDigest(), results);
        _sessions.Record(session, reply);
        work += _sessions.WorkDone - sessionWork;
        _workInBatch[request.Id.Client] = before + work;
        if ((_uncommittedWork += work) > _options.MaxClientWork / 16)
        {
            Commit(); // so that ChangedWeight includes these changes when the next request is checked
            _uncommittedWork = 0;
        }

        return ReplyOf(request, reply, view, self);
    }

    private bool WasPrivileged(ReadOnlySpan<byte> lastOperation) =>
        _results.Last.Status == OperationStatus.Done
        && _services[ServiceAddress.Take(ref lastOperation, _services.Length)].WasLastPrivileged;

    private bool IsPoll(ReadOnlySpan<byte> operation) =>
        _services is [var only]
            ? only.IsPoll(operation)
            : ServiceAddress.Find(operation, _services.Length) is { } service
                && _services[service].IsPoll(operation[1..]);

    private bool IsForConfiguration(ReadOnlyMemory<byte> operation) =>
        ServiceAddress.IsFor(operation.Span, _services.Length - 1);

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

    private static void ApplyWithoutGrowth(
        IStateMachine service,
        ReadOnlySpan<byte> operation,
        in OperationContext context,
        OperationResultsBuilder results
    )
    {
        var before = service.State.Fork();
        service.Apply(operation, context, results);
        var (sizeBefore, size) = (before.Size, service.State.Size);
        if (size > sizeBefore)
            Invariant.Require(service.Restore(before), "a service can restore the state that it has just had");
        StateQuota.Require(context, sizeBefore, size);
    }

    /// <summary>Runs one operation and adds its result.</summary>
    private void Run(
        ReadOnlySpan<byte> operation,
        in OperationContext context,
        OperationResultsBuilder results,
        bool isRead
    )
    {
        results.StartResult();
        if (results.IsFull)
        {
            results.EndResult(OperationStatus.ResultTooLarge);
            return;
        }

        try
        {
            var service = _services[ServiceAddress.Take(ref operation, _services.Length)];
            if (_configuration?.IsProgramAgreed == false && service != _configuration)
                throw new OperationRejectedException("The replicas have yet to agree on their program.");
            if (isRead)
                service.Query(operation, context.Client, results);
            else if (context.IsStateFull && !service.ChecksQuota)
                ApplyWithoutGrowth(service, operation, context, results);
            else
                service.Apply(operation, context, results);
            results.EndResult(OperationStatus.Done);
        }
        catch (OperationRejectedException rejection)
        {
            OnOperationFailed?.Invoke(operation, rejection);
            results.EndResult(OperationStatus.Rejected, Encoding.UTF8.GetBytes(rejection.Message));
        }
        catch (ResultTooLargeException tooLarge)
        {
            results.EndTooLarge(tooLarge.Sizes);
        }
        catch (Exception failure) when (isRead || !IsOfThisMachine(failure))
        {
            // Every replica runs the same code on the same state, so every replica gets here. The exception's text may
            // differ between runtimes, so the result holds none of it.
            OnOperationFailed?.Invoke(operation, failure);
            results.EndResult(OperationStatus.Failed, default);
        }
    }

    /// <summary>
    /// Returns true for a failure that other replicas may not share: this machine ran out of memory or stack, or could
    /// not read a row. Inner exceptions count too.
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
            if (cause is OutOfMemoryException or InsufficientExecutionStackException or DamagedStateException)
                return true;
        }

        return false;
    }

    private static Reply ReplyOf(Request request, CachedReply cached, View view, ReplicaId self) =>
        new(
            view,
            request.Id,
            cached.Sequence,
            cached.Results is null ? ReplyStatus.ResultDropped : ReplyStatus.Executed,
            cached.Results.GetValueOrDefault(),
            self
        )
        {
            RequestDigest = cached.Request,
            KeyGeneration = request.KeyGeneration,
        };

    private static ulong SeedOf(Digest batch, int position)
    {
        // The finaliser of SplitMix64, over the batch's digest and the operation's index in the batch.
        Span<byte> bytes = stackalloc byte[Digest.Bytes];
        batch.CopyTo(bytes);
        var z = BinaryPrimitives.ReadUInt64LittleEndian(bytes) + ((ulong)(position + 1) * 0x9E3779B97F4A7C15);
        z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9;
        z = (z ^ (z >> 27)) * 0x94D049BB133111EB;
        return z ^ (z >> 31);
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

using System.Buffers.Binary;
using System.Text;

namespace OrleansPbft.Core;

/// <summary>Is told that an operation ended with an exception.</summary>
internal delegate void OperationFailureHandler(ReadOnlySpan<byte> operation, Exception failure);

/// <summary>
/// Everything that replicas must agree on: the services, the sessions with their replies, and the agreed time. Executes
/// batches.
/// </summary>
/// <remarks>
/// One replica owns it and calls it in its own steps, so execution is part of the state machine (ADR 0001). Not
/// thread-safe.
/// </remarks>
internal sealed class ReplicatedState
{
    private const int MaxUnsavedLedgerBytes = 1 << 20;

    private readonly ProtocolOptions _options;
    private readonly IStateMachine[] _services;
    private readonly ICountedService[] _counted; // some of the services
    private readonly IClientList? _clients; // one of the services; null if all clients are served
    private readonly IConfigurationService? _configuration; // the last service; null in a local cluster
    private readonly ILedger? _ledger; // one of the services; null if the cluster keeps none
    private readonly TreeUpdater _updater;
    private SessionTable _sessions;
    private StateTree[] _trees; // as the last batch has left them, in the order of the header
    private long _failedLoads; // as of the last restore
    private readonly Dictionary<ClientId, long> _workInBatch = [];
    private readonly HashSet<RequestId> _deferred = []; // in the last batch
    private readonly OperationResultsBuilder _results = new();

    // Separate, so that no read can influence what is executed.
    private readonly OperationResultsBuilder _readResults = new();

    /// <summary>Starts empty, before the first batch.</summary>
    /// <param name="services">
    /// The services, in the same order at every replica. <see cref="ServiceAddress"/> says how operations find theirs.
    /// </param>
    public ReplicatedState(ProtocolOptions options, ClusterId cluster, PageStore pages, params IStateMachine[] services)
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
        // That service has the configuration in the state itself, whose digest must be the same in the next epoch.
        Configuration = _configuration is null ? DigestOf(options, cluster) : Digest.Zero;
        (Pages, _updater) = (pages, new(pages, options.LeafBytes));
        _trees = [new(pages), .. services.Select(_ => new StateTree(pages))];
        Initial = TakeSnapshot();
    }

    /// <summary>Starts empty, and keeps its pages in memory.</summary>
    public ReplicatedState(ProtocolOptions options, ClusterId cluster, params IStateMachine[] services)
        : this(options, cluster, new PageStore(new MemoryPageStorage()), services) { }

    public PageStore Pages { get; }

    /// <summary>The state before the first batch of the cluster.</summary>
    public StateSnapshot Initial { get; }

    /// <summary>
    /// True from the moment that a service could not read a page, until a state is restored. The services may have
    /// stopped halfway, so nothing is executed or read meanwhile.
    /// </summary>
    public bool IsLost => Pages.FailedLoads != _failedLoads;

    /// <summary>The bytes that count against the quota: those of all services but the ledger.</summary>
    public long Size
    {
        get
        {
            var size = 0L;
            for (var i = 0; i < _services.Length; i++)
                size += ReferenceEquals(_services[i], _ledger) ? 0 : _trees[i + 1].Size;
            return size;
        }
    }

    public SequenceNumber LastExecuted { get; private set; }

    /// <summary>True when the epoch has ended. <see cref="LastExecuted"/> is then its last checkpoint.</summary>
    public bool HasEnded => !IsLost && _configuration?.HasEnded == true;

    /// <summary>The checkpoint that a backup has last asked for; zero for none.</summary>
    public SequenceNumber RequestedCheckpoint =>
        _configuration?.CheckpointRequestedAt.RoundUp(_options.CheckpointInterval) ?? SequenceNumber.Zero;

    /// <summary>The agreed time of the last batch that had requests.</summary>
    public Instant LastTimestamp { get; private set; }

    /// <summary>Is told each exception with which an operation ends, for the log. It must not throw.</summary>
    public OperationFailureHandler? OnOperationFailed { get; set; }

    public int Sessions => _sessions.Count;

    /// <summary>The services, in the order of the cluster.</summary>
    public IReadOnlyList<IStateMachine> Services => _services;

    /// <summary>
    /// Computes the digest of service states, sessions, agreed time and configuration. The cost depends on what changed
    /// since the last time.
    /// </summary>
    public Digest ComputeDigest() => ComputeHeader().ComputeDigest(Configuration, LastExecuted);

    /// <summary>Returns the state as it is now, for others to fetch. Call it at a checkpoint.</summary>
    /// <remarks>It writes the pages that have changed since the last one.</remarks>
    public StateSnapshot TakeSnapshot()
    {
        var header = ComputeHeader();
        Save();
        return new(LastExecuted, header.ComputeDigest(Configuration, LastExecuted), header, Pages.Storage);
    }

    /// <summary>Replaces the whole state. It reads only the sessions and the roots.</summary>
    /// <returns>False if these services or options cannot have such a state. Nothing has changed then.</returns>
    /// <exception cref="DamagedPageException">A page cannot be read.</exception>
    public bool Restore(StateSnapshot snapshot)
    {
        var (header, failedLoads) = (snapshot.Header, Pages.FailedLoads);
        if (
            header.ComputeDigest(Configuration, snapshot.Sequence) != snapshot.Digest
            || !header.HasTreesOf(Initial.Header)
        )
            return false;
        var trees = Pages.Import(snapshot).OpenTrees(Pages);
        if (SessionTable.From(trees[0].Fork(), _options) is not { } sessions)
            return false;
        if (!RestoreServices(trees))
        {
            RestoreServices(_trees);
            return false;
        }

        (_trees, _sessions, _failedLoads) = (trees, sessions, failedLoads);
        (LastExecuted, LastTimestamp) = (snapshot.Sequence, header.Timestamp);
        return true;
    }

    /// <summary>The digest of the settings that must be equal everywhere, but are not part of the state.</summary>
    internal Digest Configuration { get; }

    internal ProtocolOptions Options => _options;

    internal StateHeader ComputeHeader()
    {
        if (!IsLost)
            Commit(); // for what a service has from its start
        return new(
            LastTimestamp,
            [.. _trees.Select((tree, i) => StateHeader.Tree.Of(i == 0 ? "" : _services[i - 1].Name, tree))]
        );
    }

    /// <summary>
    /// Returns the reply to a request that was executed or never will be. Null if it may still be executed.
    /// </summary>
    /// <remarks>Every answer given here stays true, even at a replica that lags behind.</remarks>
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
    /// Requests of the last batch whose client had caused enough work there. They have to be ordered again.
    /// </summary>
    internal IReadOnlySet<RequestId> Deferred => _deferred;

    /// <summary>
    /// Executes the batch at n = last executed + 1, each request at most once, and replies to all that are not
    /// deferred.
    /// </summary>
    /// <returns>False if the state is lost. The batch then counts as not executed, but its replies are valid.</returns>
    internal bool Execute(SequenceNumber sequence, Batch batch, View view, ReplicaId self, Outbox outbox)
    {
        Invariant.Require(!HasEnded && !IsLost, "nothing is executed after the end of an epoch, or without a state");
        Invariant.RequireEqual(sequence, LastExecuted.Next, "batches are executed in order, without gaps");

        var before = (LastExecuted, LastTimestamp);
        LastExecuted = sequence;
        _workInBatch.Clear();
        _deferred.Clear();
        if (batch.Requests.IsEmpty)
            return true;
        try
        {
            ExecuteRequests(batch, view, self, outbox);
            _ledger?.Prune();
            Commit();
        }
        catch (Exception) when (IsLost) // a service may have wrapped the exception, or thrown another for it
        {
            (LastExecuted, LastTimestamp) = before;
            return false;
        }

        LimitUnsavedPages();
        // The sequence numbers up to the next checkpoint are skipped, so that no batches are needed to get there.
        if (HasEnded)
            LastExecuted = sequence.RoundUp(_options.CheckpointInterval);
        return true;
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

    private void ExecuteRequests(Batch batch, View view, ReplicaId self, Outbox outbox)
    {
        using var culture = CommonCulture.Enter();

        // The primary's clock may stand still or go back. The agreed time never does.
        var next = new Instant(LastTimestamp.Microseconds + 1);
        LastTimestamp = batch.Timestamp > next ? batch.Timestamp : next;
        _sessions.Expire(LastTimestamp);

        var context = new OperationContext(default, LastTimestamp, LastExecuted, Position: 0, Seed: 0)
        {
            IsStateFull = Size >= _options.MaxStateBytes,
        };
        foreach (var request in batch.Requests)
        {
            if (Execute(batch, request, context with { Client = request.Id.Client }, view, self) is { } reply)
                outbox.AddExecuted(reply);
            else
                _deferred.Add(request.Id);
            context = context with { Position = context.Position + request.Operations.Length };
        }
    }

    /// <summary>Moves what has changed in the sessions and the services into their pages.</summary>
    private void Commit()
    {
        using var culture = CommonCulture.Enter();
        var trees = new StateTree[_trees.Length];
        for (var i = 0; i < trees.Length; i++)
            trees[i] = _trees[i].Commit(i == 0 ? _sessions.State : _services[i - 1].State, _updater, LastExecuted);
        RequireState();
        _trees = trees;
    }

    private void LimitUnsavedPages()
    {
        // The ledger's full blocks never change again. Left for the checkpoint, they would stall it.
        if (
            _ledger is IStateMachine ledger
            && _trees[1 + Array.IndexOf(_services, ledger)] is { UnsavedBytes: > MaxUnsavedLedgerBytes } blocks
        )
            blocks.SaveLeaves();
        if (UnsavedBytes() <= Pages.MaxUnsavedBytes)
            return;
        foreach (var tree in _trees)
            tree.SaveLeaves();
        if (UnsavedBytes() > Pages.MaxUnsavedBytes / 8 * 7)
            Save();

        long UnsavedBytes() => _trees.Sum(static tree => tree.UnsavedBytes);
    }

    private void Save()
    {
        foreach (var tree in _trees)
            tree.Save();
    }

    /// <summary>Throws if a service has caught the exception of a page.</summary>
    private void RequireState()
    {
        if (IsLost)
            throw new DamagedPageException();
    }

    private void Begin(OperationResultsBuilder results, int operations)
    {
        results.Start(operations, _options.MaxResultBytes - (_ledger is null ? 0 : OperationResults.LedgerIndexBytes));
        foreach (var service in _counted)
            service.BeginRequest();
    }

    /// <summary>
    /// Returns the results, and the <see cref="Work"/> that they took. One that did not fit counts as one of the
    /// largest size.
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
    private Reply? Execute(Batch batch, Request request, OperationContext context, View view, ReplicaId self)
    {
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

        // Only its own client's work can defer a request. Otherwise a faulty primary could censor it by what it puts
        // before it.
        var before = _workInBatch.GetValueOrDefault(request.Id.Client);
        if (before >= _options.MaxClientWork)
            return null;
        var mayRun = _configuration?.IsProgramAgreed != false || request.Operations.All(IsForConfiguration);
        session = mayRun ? session ?? _sessions.TryOpen(request.Id, _clients) : null;
        if (session is null)
            return Reply.Refuse(request, view, ReplyStatus.Busy, RetryHint.Encode(_options.RequestTimeout / 2), self);

        Begin(_results, request.Operations.Length);
        var firstIndex = _ledger?.Begin(request);
        foreach (var operation in request.Operations)
        {
            var seeded = context with { Seed = SeedOf(batch.Digest, context.Position) };
            Run(operation.Span, seeded, _results, isRead: false);
            RequireState();
            _ledger?.Append(context, operation.Span, _results.Last);
            context = context with { Position = context.Position + 1 };
        }

        if (firstIndex is { } index)
            _results.WriteLedgerIndex(index);
        var results = End(_results, out var work);
        _workInBatch[request.Id.Client] = before + work;
        var reply = new CachedReply(request.Id.Number, context.Sequence, request.ComputeDigest(), results);
        _sessions.Record(session, reply);
        return ReplyOf(request, reply, view, self);
    }

    private bool IsForConfiguration(ReadOnlyMemory<byte> operation) =>
        ServiceAddress.IsFor(operation.Span, _services.Length - 1);

    /// <summary>
    /// Gives each service its tree; the first one is that of the sessions. False if a service refuses its tree, or
    /// makes something else of it.
    /// </summary>
    private bool RestoreServices(StateTree[] trees)
    {
        using var culture = CommonCulture.Enter();
        return _services
            .Zip(trees.Skip(1))
            .All(static one => one.First.Restore(one.Second.Fork()) && one.Second.HasContentOf(one.First.State));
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
    /// Returns true when this machine ran out of memory or stack, or could not read a page, even if another exception
    /// wraps that. The others may not have.
    /// </summary>
    /// <remarks>
    /// Such a replica must not go on: it would execute differently from the others. A read changes nothing, so it stops
    /// nobody. An array that is longer than .NET allows counts too, because only the message of its exception differs.
    /// </remarks>
    internal static bool IsOfThisMachine(Exception failure)
    {
        for (var cause = failure; cause is not null; cause = cause.InnerException)
        {
            if (cause is OutOfMemoryException or InsufficientExecutionStackException or DamagedPageException)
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
            cached.Results,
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

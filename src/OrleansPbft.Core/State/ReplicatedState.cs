using System.Buffers.Binary;
using System.Text;

namespace OrleansPbft.Core;

/// <summary>Is told that an operation ended with an exception.</summary>
/// <param name="operation">The operation, as its service got it.</param>
/// <param name="failure">The exception.</param>
internal delegate void OperationFailureHandler(ReadOnlySpan<byte> operation, Exception failure);

/// <summary>Everything that replicas must agree on: the services, the sessions with their replies, and the agreed time. Executes batches.</summary>
/// <remarks>One replica owns it and calls it in its own steps, so execution is part of the state machine (ADR 0001). Not thread-safe.</remarks>
internal sealed class ReplicatedState
{
    private readonly ProtocolOptions _options;
    private readonly IStateMachine[] _services;
    private readonly ICountedService[] _counted; // some of the services
    private readonly IClientList? _clients; // one of the services; null if all clients are served
    private SessionTable _sessions;
    private readonly Dictionary<ClientId, long> _workInBatch = [];
    private readonly HashSet<RequestId> _putOff = []; // in the last batch
    private readonly OperationResultsBuilder _results = new();
    private readonly OperationResultsBuilder _readResults = new(); // separate, so that no read can influence what is executed

    /// <summary>Starts empty, before the first batch.</summary>
    /// <param name="options">n, and the limits.</param>
    /// <param name="cluster">The id of the cluster.</param>
    /// <param name="services">The services, in the same order at every replica. <see cref="ServiceAddress"/> says how operations find theirs.</param>
    public ReplicatedState(ProtocolOptions options, ClusterId cluster, params IStateMachine[] services)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(services);
        if (services.Length is 0 or > ServiceAddress.ServicesMax) throw new ArgumentException($"A cluster has 1 to {ServiceAddress.ServicesMax} services.", nameof(services));
        foreach (var service in services)
        {
            if (service.Name.Length == 0 || Encoding.UTF8.GetByteCount(service.Name) > StateHeader.NameBytesMax)
            {
                throw new ArgumentException($"The service's name, \"{service.Name}\", must have 1 to {StateHeader.NameBytesMax} bytes in UTF-8.", nameof(services));
            }
        }

        _options = options;
        _services = services;
        _counted = [.. services.OfType<ICountedService>()];
        _clients = services.OfType<IClientList>().SingleOrDefault();
        _sessions = new(options);
        Configuration = DigestOf(options, cluster);
    }

    /// <summary>The last sequence number executed.</summary>
    public SequenceNumber LastExecuted { get; private set; }

    /// <summary>The agreed time of the last batch that had requests.</summary>
    public Instant LastTimestamp { get; private set; }

    /// <summary>The <see cref="Work"/> of all requests that were executed here. It is not part of the state.</summary>
    public long WorkDone { get; private set; }

    /// <summary>Is told each exception with which an operation ends, for the log. It must not throw.</summary>
    public OperationFailureHandler? OnOperationFailed { get; set; }

    /// <summary>How many sessions there are.</summary>
    public int Sessions => _sessions.Count;

    /// <summary>The services, in the order of the cluster.</summary>
    public IReadOnlyList<IStateMachine> Services => _services;

    /// <summary>Computes the digest of service states, sessions, agreed time and configuration. The cost depends on what changed
    /// since the last time (K-2).</summary>
    public Digest ComputeDigest() => ComputeHeader().ComputeDigest(Configuration, LastExecuted);

    /// <summary>Returns the state as it is now, for others to fetch (rule ST-1). Call it at a checkpoint.</summary>
    /// <remarks>The snapshot shares whatever does not change later. So it costs what changed since the last one, and what changes next.</remarks>
    public StateSnapshot TakeSnapshot() => new(LastExecuted, ComputeDigest(), ComputeHeader(), ForkTrees());

    /// <summary>Replaces the state by the one that <paramref name="download"/> fetched: service, sessions, agreed time and last executed at once.</summary>
    /// <returns>
    /// True if it did. Otherwise nothing changed. Everything is digested once more first. If a part that was taken from the local state turns out to
    /// be damaged, the download is no longer complete, and wants that part as well (rule K-3). If a complete download cannot be restored, this
    /// service or these options cannot have such a state.
    /// </returns>
    public bool Restore(StateDownload download)
    {
        ArgumentNullException.ThrowIfNull(download);
        return download.Verify(out var header) && Become(header, download.Trees, download.Sequence, download.Digest);
    }

    /// <summary>Restores a snapshot of this cluster. Returns false, and changes nothing, if it does not match its digest.</summary>
    internal bool RestoreSnapshot(StateSnapshot snapshot) =>
        snapshot.Header.ComputeDigest(Configuration, snapshot.Sequence) == snapshot.Digest && Become(snapshot.Header, snapshot.Trees, snapshot.Sequence, snapshot.Digest);

    /// <summary>Forgets every cached digest, so that the next one is computed from the bytes as they are now (rule K-3). Costs the whole state.</summary>
    /// <remarks>A replica whose digest differs from its peers' calls this before it compares. Damaged memory would otherwise show
    /// the digest it once had.</remarks>
    public void Rehash()
    {
        foreach (var service in _services) service.Rehash();
        _sessions.Rehash();
    }

    /// <summary>The digest of the settings that must be equal everywhere, but are not part of the state.</summary>
    internal Digest Configuration { get; }

    internal ProtocolOptions Options => _options;

    /// <summary>The sessions as a tree.</summary>
    internal StateTree SessionState => _sessions.State;

    internal StateHeader ComputeHeader() => HeaderOf(LastTimestamp, _sessions);

    /// <summary>Forks the trees as they are now, in the order of the header.</summary>
    internal StateTree[] ForkTrees() => [_sessions.State.Fork(), .. _services.Select(static service => service.State.Fork())];

    /// <summary>Returns the reply to a request that needs no execution (any more), or null if it may still be executed.</summary>
    /// <remarks>Every answer given here stays true. A replica that lags behind never says "unknown" about a session that it has yet to see opened.</remarks>
    internal Reply? Answer(Request request, View view, ReplicaId self)
    {
        var session = _sessions.Find(request.Id);
        if (session is null)
        {
            return _sessions.IsGone(request.Id) || IsOldOpening(request.Id) ? Refusal(request, ReplyStatus.SessionUnknown, view, self) : null;
        }

        if (request.OpensSession) return Opened(request, session, view, self);
        return session.StateOf(request.Id.Number) switch
        {
            RequestState.Executed => Kept(request, session, view, self),
            RequestState.BelowWindow => Refusal(request, ReplyStatus.BelowWindow, view, self),
            _ => null,
        };
    }

    /// <summary>True if the client may use the cluster now.</summary>
    internal bool Allows(ClientId client) => _clients?.Allows(client) != false;

    /// <summary>Tells a client that its opening finds no room, and the agreed time.</summary>
    internal Reply RefuseOpening(Request request, View view, ReplicaId self) => Refusal(request, ReplyStatus.SessionUnknown, view, self);

    /// <summary>Requests of the last batch whose client had caused enough work there. They have to be ordered again (C-11).</summary>
    internal IReadOnlySet<RequestId> PutOff => _putOff;

    /// <summary>Returns true when a request names a session that is not open yet.</summary>
    internal bool IsYetToOpen(RequestId id) => id.Session.Value > _sessions.LastOpened.Value;

    /// <summary>Returns true when an opening would open a session now: it has not done so, is not too old, and finds room.</summary>
    internal bool WouldOpen(RequestId opening) => _sessions.Find(opening) is null && !IsOldOpening(opening) && _sessions.Admits(opening, LastTimestamp);

    /// <summary>Returns true when a request would open a session, and is so old that somebody probably repeats it.</summary>
    private bool IsOldOpening(RequestId id) => id.Session == SessionId.None && SessionNonce.IsOld(id.Number, LastTimestamp);

    /// <summary>Executes the batch at n = last executed + 1, each request at most once, and replies to all that are not put off.</summary>
    internal void Execute(SequenceNumber sequence, Batch batch, View view, ReplicaId self, Outbox outbox)
    {
        if (sequence != LastExecuted.Next)
        {
            throw new InvalidOperationException($"Batch {sequence} cannot follow {LastExecuted} (rule ST-3).");
        }

        LastExecuted = sequence;
        _workInBatch.Clear();
        _putOff.Clear();
        if (batch.Requests.IsEmpty) return;
        using var culture = CommonCulture.Enter();

        // The primary's clock may stand still or go back. The agreed time never does (S-1).
        var next = new Instant(LastTimestamp.Microseconds + 1);
        LastTimestamp = batch.Timestamp > next ? batch.Timestamp : next;

        var position = 0;
        foreach (var request in batch.Requests)
        {
            if (Execute(sequence, batch, request, position, view, self) is { } reply) outbox.AddExecuted(reply);
            else _putOff.Add(request.Id);
            position += request.Operations.Length;
        }
    }

    /// <summary>Returns the results of a read's operations, all from the state after <see cref="LastExecuted"/> (rule C-7).</summary>
    /// <param name="read">The read.</param>
    /// <param name="work">What it cost.</param>
    internal byte[] Query(Read read, out long work)
    {
        using var culture = CommonCulture.Enter();
        Begin(_readResults, read.Operations.Length);
        foreach (var operation in read.Operations) Run(operation.Span, default, _readResults, isRead: true);
        return End(_readResults, out work);
    }

    private void Begin(OperationResultsBuilder results, int operations)
    {
        results.Start(operations, _options.ResultBytesMax);
        foreach (var service in _counted) service.BeginRequest();
    }

    /// <summary>Returns the results, and the <see cref="Work"/> that they took. One that did not fit counts as one of the largest size.</summary>
    private byte[] End(OperationResultsBuilder results, out long work)
    {
        var bytes = results.ToArray();
        work = bytes.Length + ((long)results.Misfits * _options.ResultBytesMax) + ((long)results.Failures * Work.OfFailure);
        foreach (var service in _counted) work += service.Steps;
        return bytes;
    }

    /// <summary>Returns the reply, or null if the request is put off.</summary>
    private Reply? Execute(SequenceNumber sequence, Batch batch, Request request, int position, View view, ReplicaId self)
    {
        if (!Allows(request.Id.Client))
        {
            // It came before its client was removed, or a faulty primary proposes it. The client is told that this is final, so the session must not go on
            // when the client is allowed again.
            if (_sessions.Find(request.Id) is { } former) _sessions.End(former);
            return Refusal(request, ReplyStatus.SessionUnknown, view, self);
        }

        var session = _sessions.Find(request.Id) ?? (request.OpensSession ? _sessions.Open(request.Id, sequence, LastTimestamp) : null);
        if (session is null) return Refusal(request, ReplyStatus.SessionUnknown, view, self);
        if (request.OpensSession) return Opened(request, session, view, self);

        switch (session.StateOf(request.Id.Number))
        {
            case RequestState.Executed: return Kept(request, session, view, self);
            case RequestState.BelowWindow: return Refusal(request, ReplyStatus.BelowWindow, view, self);
            case RequestState.AboveWindow:
                // No correct client sends it. If the session went on, nothing would record that this request is settled, and its copies
                // would be ordered again and again.
                _sessions.End(session);
                return Refusal(request, ReplyStatus.AboveWindow, view, self);
        }

        // Only its own client's work can put a request off (C-11). Otherwise a faulty primary could censor it by what it puts before it.
        var before = _workInBatch.GetValueOrDefault(request.Id.Client);
        if (before >= _options.ClientWorkMax) return null;

        Begin(_results, request.Operations.Length);
        foreach (var operation in request.Operations)
        {
            Run(operation.Span, new(request.Id.Client, LastTimestamp, sequence, position, SeedOf(batch.Digest, position)), _results, isRead: false);
            position++;
        }

        var results = End(_results, out var work);
        _workInBatch[request.Id.Client] = before + work;
        WorkDone += work;
        var digest = request.ComputeDigest();
        _sessions.Keep(session, request.Id.Number, sequence, digest, results);
        return Reply.To(request, view, session.Id, sequence, ReplyStatus.Executed, results, self, digest);
    }

    private bool Become(in StateHeader header, StateTree[] trees, SequenceNumber sequence, in Digest digest)
    {
        if (!header.HasTreesOf(ComputeHeader()) || SessionTable.From(trees[0].Fork(), _options) is not { } sessions) return false;

        var before = ForkTrees();
        if (!RestoreServices(trees) || HeaderOf(header.Timestamp, sessions).ComputeDigest(Configuration, sequence) != digest)
        {
            RestoreServices(before);
            return false;
        }

        _sessions = sessions;
        LastExecuted = sequence;
        LastTimestamp = header.Timestamp;
        return true;
    }

    /// <summary>Gives each service its tree; the first one is that of the sessions. False if a service refuses its tree.</summary>
    private bool RestoreServices(StateTree[] trees)
    {
        for (var i = 0; i < _services.Length; i++)
        {
            if (!_services[i].Restore(trees[i + 1].Fork())) return false;
        }

        return true;
    }

    private StateHeader HeaderOf(Instant timestamp, SessionTable sessions) =>
        new(timestamp, [StateHeader.Tree.Of(name: "", sessions.State), .. _services.Select(static service => StateHeader.Tree.Of(service.Name, service.State))]);

    /// <summary>Runs one operation and adds its result.</summary>
    private void Run(ReadOnlySpan<byte> operation, in OperationContext context, OperationResultsBuilder results, bool isRead)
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
            if (isRead) service.Query(operation, results);
            else service.Apply(operation, context, results);
            results.EndResult(OperationStatus.Done);
        }
        catch (OperationRejectedException rejection)
        {
            OnOperationFailed?.Invoke(operation, rejection);
            results.EndResult(OperationStatus.Rejected, Encoding.UTF8.GetBytes(rejection.Message));
        }
        catch (ResultTooLargeException)
        {
            results.EndMisfit();
        }
        catch (Exception failure) when (isRead || !IsOfThisMachine(failure))
        {
            // Every replica runs the same code on the same state, so every replica gets here. The exception's text may differ between runtimes, so
            // the result holds none of it (S-3).
            OnOperationFailed?.Invoke(operation, failure);
            results.EndResult(OperationStatus.Failed, default);
        }
    }

    /// <summary>Returns true when this machine ran out of memory or stack, even if another exception wraps that. The others may not have.</summary>
    /// <remarks>Such a replica must stop: it would execute differently from the others. A read changes nothing, so it stops nobody. .NET also throws an
    /// OutOfMemoryException for a text or an array that is longer than any may be. That happens at every replica.</remarks>
    internal static bool IsOfThisMachine(Exception failure)
    {
        for (var cause = failure; cause is not null; cause = cause.InnerException)
        {
            var isTooLong = cause is OutOfMemoryException && cause.Message.Contains("exceeded supported range", StringComparison.Ordinal);
            if (!isTooLong && cause is (OutOfMemoryException or InsufficientExecutionStackException)) return true;
        }

        return false;
    }

    private static Reply Opened(Request request, Session session, View view, ReplicaId self) =>
        Reply.To(request, view, session.Id, session.OpenedAt, ReplyStatus.SessionOpened, default, self);

    private static Reply Kept(Request request, Session session, View view, ReplicaId self)
    {
        var kept = session.ReplyOf(request.Id.Number);
        return Reply.To(
            request, view, session.Id, kept.Sequence, kept.Results is null ? ReplyStatus.ResultDropped : ReplyStatus.Executed, kept.Results, self, kept.Request);
    }

    private Reply Refusal(Request request, ReplyStatus status, View view, ReplicaId self) =>
        Reply.To(request, view, request.Id.Session, SequenceNumber.Zero, status, request.OpensSession ? SessionNonce.EncodeTime(LastTimestamp) : default, self);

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
        // Settings that change how a batch executes must be equal everywhere. A replica with other settings is noticed at the first checkpoint.
        var text = string.Create(
            System.Globalization.CultureInfo.InvariantCulture,
            $"OrleansPbft/1 configuration\0{cluster}\0{options.Cluster.Replicas}\0{options.CheckpointInterval}\0{options.SessionsMax}"
            + $"\0{options.SessionWindow}\0{options.SessionReplyBytesMax}\0{options.ResultBytesMax}");
        return Digest.Of(Encoding.UTF8.GetBytes(text));
    }
}

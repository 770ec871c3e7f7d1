namespace OrleansPbft.Core;

/// <summary>
/// All <see cref="Session"/>s, as part of the replicated state. With them, each request executes at most once
/// (docs/internals/requests.md#sessions).
/// </summary>
/// <remarks>
/// <para>A session begins with its first executed request. It is never removed before its expiry, and executes nothing
/// after its expiry. So a replayed request can neither execute twice nor evict another session.</para>
/// <para>A session is <i>held</i> until half of <see cref="ProtocolOptions.MaxSessionLifetime"/> after its expiry, so
/// that its client can still learn whether a request was executed. A held session counts against its client's share of
/// the table, so one client cannot push out the sessions of others. Afterwards the session is <i>released</i>, and is
/// removed when its space is needed.</para>
/// </remarks>
internal sealed class SessionTable(ProtocolOptions options)
{
    /// <summary>The limit of all cached results together, as a multiple of the limit for one session.</summary>
    private const int FullSessions = 32;

    /// <summary>How many sessions one batch releases. It is more than a batch of the default size can open.</summary>
    private const int ReleasedPerBatch = 1024;

    private const int HeaderBytes = (2 * sizeof(long)) + ClientId.Bytes + Digest.Bytes;

    private static readonly Comparer<Session> ByExpiry = Comparer<Session>.Create(
        static (left, right) => (left.Id.Value, left.Client.Value).CompareTo((right.Id.Value, right.Client.Value))
    );

    private readonly Dictionary<(ClientId, SessionId), Session> _sessions = [];
    private readonly SortedSet<Session> _held = new(ByExpiry);
    private readonly SortedSet<Session> _removable = new(ByExpiry);
    private readonly Dictionary<ClientId, int> _heldByClient = [];
    private readonly Dictionary<ClientId, int> _heldByAllowedBy = [];
    private readonly Dictionary<ClientId, Owner> _owners = []; // the clients that have sessions with large results
    private readonly SortedSet<Owner> _largestFirst = new(Owner.LargestFirst);
    private StateTable _rows = new();
    private (long Session, UInt128 Client) _lastReleased; // the sessions up to this one are removable
    private long _resultBytes;

    /// <summary>The key of the one row that belongs to no session. It stores <see cref="Growth"/>.</summary>
    public static ReadOnlySpan<byte> GrowthKey => [0];

    public int Count => _sessions.Count;

    /// <inheritdoc cref="MemberQuota.Growth"/>
    public ImmutableSortedDictionary<string, long> Growth { get; private set; } =
        ImmutableSortedDictionary.Create<string, long>(StringComparer.Ordinal);

    /// <summary>
    /// The total <see cref="Work"/> spent on removing replies and dropping results. It grows by the same amounts at
    /// every replica.
    /// </summary>
    public long WorkDone { get; private set; }

    /// <summary>
    /// The latest expiry of any removed session. If a session with a later expiry is not in the table, it has never
    /// executed a request.
    /// </summary>
    public Instant RemovedUpTo { get; private set; }

    /// <inheritdoc cref="ReplicatedState.OutcomeChain"/>
    public Digest OutcomeChain { get; set; }

    /// <summary>All sessions as rows, with <see cref="RemovedUpTo"/> and the last released session as its header.</summary>
    public StateTable State
    {
        get
        {
            Span<byte> header = stackalloc byte[HeaderBytes];
            var writer = new WireWriter(header);
            writer.WriteInt64(RemovedUpTo.Microseconds);
            writer.WriteInt64(_lastReleased.Session);
            writer.WriteIdentifier(_lastReleased.Client);
            writer.WriteDigest(OutcomeChain);
            _rows.SetHeader(header);
            return _rows;
        }
    }

    /// <summary>Restores the table from its <see cref="State"/>, and takes over the rows. Null if they are not valid.</summary>
    public static SessionTable? From(StateTable rows, ProtocolOptions options)
    {
        var header = new WireReader(rows.Header.ToArray());
        if (
            !header.TryReadInt64(out var removedUpTo)
            || !header.TryReadInt64(out var lastSession)
            || !header.TryReadIdentifier(out var lastClient)
            || !header.TryReadDigest(out var chain)
            || header.Remaining > 0
            || Session.ReadAll(rows, options.SessionWindow) is not { } sessions
            || sessions.Count > options.MaxSessions
        )
            return null;
        var result = new SessionTable(options)
        {
            _rows = rows,
            OutcomeChain = chain,
            RemovedUpTo = new(removedUpTo),
        };
        foreach (var session in sessions)
        {
            result.Add(session);
            if ((session.Id.Value, session.Client.Value).CompareTo((lastSession, lastClient)) <= 0)
                result.Release(session);
        }

        for (var row = new WireReader(rows.Get(GrowthKey)?.Value ?? default); row.Remaining > 0; )
        {
            if (
                !row.TryReadByte(out var length)
                || !row.TryReadBytes(length, out var member)
                || !row.TryReadInt64(out var bytes)
            )
                return null;
            result.Growth = result.Growth.SetItem(Encoding.UTF8.GetString(member.Span), bytes);
        }

        result._lastReleased = (lastSession, lastClient);
        return result;
    }

    /// <summary>Replaces the counters. Their row is (length (u8) ‖ member ‖ bytes (i64))*.</summary>
    public void SetGrowth(ImmutableSortedDictionary<string, long> growth)
    {
        if (growth == Growth)
            return;
        var row = new byte[growth.Keys.Sum(static member => 1 + Encoding.UTF8.GetByteCount(member) + sizeof(long))];
        var writer = new WireWriter(row);
        foreach (var (member, bytes) in Growth = growth)
        {
            var name = Encoding.UTF8.GetBytes(member);
            writer.WriteByte((byte)name.Length);
            writer.WriteBytes(name);
            writer.WriteInt64(bytes);
        }

        _rows.Set(GrowthKey, row);
    }

    public Session? Find(RequestId id) => _sessions.GetValueOrDefault((id.Client, id.Session));

    /// <summary>
    /// Releases and removes old sessions, given the agreed time of the next batch. Call it before
    /// <see cref="TryOpen"/>.
    /// </summary>
    /// <remarks>
    /// A nearly empty table keeps its sessions however old they are, so that clients can learn the outcome of their
    /// requests after an outage. Many sessions may expire at once, so the work in each batch is limited.
    /// </remarks>
    public void Expire(Instant time)
    {
        var retention = options.MaxSessionLifetime / 2;
        for (var left = ReleasedPerBatch; left > 0 && _held.Min?.Id.Expiry.Plus(retention) <= time; left--)
            Release(_held.Min!);

        var limit = WorkDone + Work.OfSessionRemovalInBatch;
        while (WorkDone < limit && Count > options.MaxSessions / 32 && _removable.Min is { } oldest)
            Remove(oldest);
    }

    /// <summary>Opens a session. Returns null if there is no room for this client.</summary>
    /// <remarks>
    /// Each client that the cluster's configuration names has an equal share of the table. Without an access list, the
    /// whole table is one share. Any single client may use a quarter of a share. All clients that a share's owner has
    /// added to the list may together use the other three quarters. So with a list, no organisation can lock another
    /// out, however many keys it makes.
    /// </remarks>
    public Session? TryOpen(RequestId id, IClientList? clients = null)
    {
        if (!HasRoom(id, clients))
            return null;
        if (Count >= options.MaxSessions)
            Remove(_removable.Min!);
        return Add(new(_rows, id.Session, id.Client, options.SessionWindow, clients?.AllowedBy(id.Client) ?? default));
    }

    /// <summary>
    /// Returns true if <see cref="TryOpen"/> would succeed, even if <paramref name="opening"/> other sessions, of any
    /// clients, were opened first.
    /// </summary>
    public bool HasRoom(RequestId id, IClientList? clients, int opening = 0)
    {
        var share = Math.Max(1, options.MaxSessions / Math.Max(1, clients?.PermanentClients ?? 1));
        var quarter = (share + 3) / 4;
        var allowedBy = clients?.AllowedBy(id.Client) ?? default;
        var isFull =
            _held.Count + opening >= options.MaxSessions
            || _heldByClient.GetValueOrDefault(id.Client) + opening >= quarter
            || (
                allowedBy != default
                && _heldByAllowedBy.GetValueOrDefault(allowedBy) + opening >= Math.Max(1, share - quarter)
            );
        return !isFull;
    }

    /// <summary>Records that a request was executed, with its results.</summary>
    /// <remarks>
    /// If all cached results together exceed their limit, results are dropped. The victim is the oldest session of the
    /// client with the most bytes, where a client is also charged for the clients that it has added to the access list.
    /// Each session may always keep a small amount of results.
    /// </remarks>
    public void Record(Session session, CachedReply reply)
    {
        Uncount(session);
        session.Record(reply, options.MaxSessionReplyBytes);
        Recount(session);
        while (_resultBytes > MaxResultBytes && _largestFirst.Min?.Sessions.Min is { } oldest)
        {
            Uncount(oldest);
            oldest.DropResults(SmallResultBytes);
            Recount(oldest);
        }
    }

    private long MaxResultBytes => (long)FullSessions * options.MaxSessionReplyBytes;

    private int SmallResultBytes => (int)Math.Min(int.MaxValue, MaxResultBytes / 2 / options.MaxSessions);

    private Session Add(Session session)
    {
        _sessions.Add((session.Client, session.Id), session);
        _held.Add(session);
        _heldByClient[session.Client] = _heldByClient.GetValueOrDefault(session.Client) + 1;
        _heldByAllowedBy[session.AllowedBy] = _heldByAllowedBy.GetValueOrDefault(session.AllowedBy) + 1;
        Recount(session);
        Invariant.RequireAtMost(Count, options.MaxSessions, "the table has at most MaxSessions");
        return session;
    }

    private void Remove(Session expired)
    {
        var wasRemovable = _removable.Remove(expired);
        Invariant.Require(wasRemovable, "a session is removed only after its expiry and retention");
        _sessions.Remove((expired.Client, expired.Id));
        Uncount(expired);
        expired.Clear();
        Recount(expired);
        RemovedUpTo = Instant.Max(RemovedUpTo, expired.Id.Expiry);
    }

    /// <summary>Ends the retention of the oldest held session, which then no longer counts against its client's share.</summary>
    private void Release(Session session)
    {
        _held.Remove(session);
        _removable.Add(session);
        if (--_heldByClient[session.Client] == 0)
            _heldByClient.Remove(session.Client);
        _heldByAllowedBy[session.AllowedBy]--;
        _lastReleased = (session.Id.Value, session.Client.Value);
    }

    /// <summary>Takes a session out of the totals, before its replies change.</summary>
    private void Uncount(Session session) => AddToTotals(session, sign: -1);

    private void Recount(Session session) => AddToTotals(session, sign: 1);

    private void AddToTotals(Session session, int sign)
    {
        WorkDone += sign * session.WorkDone;
        _resultBytes += sign * session.ResultBytes;
        if (session.ResultBytes <= SmallResultBytes)
            return;

        var client = session.AllowedBy == default ? session.Client : session.AllowedBy;
        if (_owners.Remove(client, out var owner))
            _largestFirst.Remove(owner);
        owner ??= new(client);
        owner.ResultBytes += sign * session.ResultBytes;
        if (sign > 0)
            owner.Sessions.Add(session);
        else
            owner.Sessions.Remove(session);
        if (owner.Sessions.Count == 0)
            return;
        _owners.Add(client, owner);
        _largestFirst.Add(owner);
    }

    /// <summary>
    /// The sessions with large results that belong to one client, or to the clients that it has added to the access
    /// list.
    /// </summary>
    private sealed class Owner(ClientId client)
    {
        public static Comparer<Owner> LargestFirst { get; } =
            Comparer<Owner>.Create(
                static (left, right) =>
                    (-left.ResultBytes, left.Client.Value).CompareTo((-right.ResultBytes, right.Client.Value))
            );

        public ClientId Client => client;

        public long ResultBytes { get; set; }

        public SortedSet<Session> Sessions { get; } = new(ByExpiry);
    }
}

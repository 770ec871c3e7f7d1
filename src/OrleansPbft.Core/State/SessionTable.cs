using System.Buffers.Binary;

namespace OrleansPbft.Core;

/// <summary>
/// All sessions, as part of the replicated state. They make each request execute at most once (ADR 0044).
/// </summary>
/// <remarks>
/// A session begins with its first executed request. Nothing executes in it after its expiry, and it is never removed
/// before that, so a replay can neither execute twice nor evict anything. An expired session is held for another
/// half of <see cref="ProtocolOptions.MaxSessionLifetime"/>, so that its client can still learn whether a request was
/// executed. It counts against its client's share for all that time, so nobody can shorten this for others.
/// </remarks>
internal sealed class SessionTable(ProtocolOptions options)
{
    /// <summary>The results of all sessions together may take as much as those of this many full ones.</summary>
    private const int FullSessions = 512;

    private static readonly Comparer<Session> ByExpiry = Comparer<Session>.Create(
        static (left, right) => (left.Id.Value, left.Client.Value).CompareTo((right.Id.Value, right.Client.Value))
    );

    private readonly Dictionary<(ClientId, SessionId), Session> _sessions = [];
    private readonly SortedSet<Session> _held = new(ByExpiry);
    private readonly SortedSet<Session> _removable = new(ByExpiry);
    private readonly Dictionary<ClientId, int> _heldByClient = [];
    private readonly Dictionary<ClientId, int> _heldByAllowedBy = [];
    private StateTable _rows = new();
    private long _resultBytes;

    public int Count => _sessions.Count;

    /// <summary>
    /// The latest expiry of a removed session. A later session that is not in the table has never existed.
    /// </summary>
    public Instant RemovedUpTo { get; private set; }

    /// <summary>
    /// All sessions as rows, with <see cref="RemovedUpTo"/> as its header.
    /// </summary>
    public StateTable State
    {
        get
        {
            Span<byte> header = stackalloc byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(header, RemovedUpTo.Microseconds);
            _rows.SetHeader(header);
            return _rows;
        }
    }

    /// <summary>
    /// Restores the table from its <see cref="State"/>, and takes over the rows. Null if they are not valid.
    /// </summary>
    public static SessionTable? From(StateTable rows, ProtocolOptions options)
    {
        if (
            rows.Header.Length != sizeof(long)
            || Session.ReadAll(rows, options.SessionWindow) is not { } sessions
            || sessions.Count > options.MaxSessions
        )
            return null;
        var result = new SessionTable(options)
        {
            _rows = rows,
            RemovedUpTo = new(BinaryPrimitives.ReadInt64LittleEndian(rows.Header)),
        };
        foreach (var session in sessions)
            result.Add(session);
        return result;
    }

    public Session? Find(RequestId id) => _sessions.GetValueOrDefault((id.Client, id.Session));

    /// <summary>Moves on to the agreed time of the next batch. Call it before <see cref="TryOpen"/>.</summary>
    /// <remarks>
    /// A nearly empty table keeps its sessions however old they are, so that their outcomes outlast an outage.
    /// </remarks>
    public void Expire(Instant time)
    {
        var retention = options.MaxSessionLifetime / 2;
        while (_held.Min is { } session && session.Id.Expiry.Plus(retention) <= time)
        {
            _held.Remove(session);
            _removable.Add(session);
            if (--_heldByClient[session.Client] == 0)
                _heldByClient.Remove(session.Client);
            _heldByAllowedBy[session.AllowedBy]--;
        }

        while (Count > options.MaxSessions / 32 && _removable.Min is { } oldest)
            Remove(oldest);
    }

    /// <summary>Opens a session. Returns null if there is no room for this client.</summary>
    /// <remarks>
    /// Each client in the cluster file has an equal share of the table; without a list, the table is one share. One
    /// client may use a quarter of a share. The clients that another has allowed may together use the three quarters
    /// that it does not need itself. So no organisation can keep another out, however many keys it makes.
    /// </remarks>
    public Session? TryOpen(RequestId id, IClientList? clients = null)
    {
        var share = Math.Max(1, options.MaxSessions / Math.Max(1, clients?.PermanentClients ?? 1));
        var quarter = (share + 3) / 4;
        var allowedBy = clients?.AllowedBy(id.Client) ?? default;
        if (
            _held.Count >= options.MaxSessions
            || _heldByClient.GetValueOrDefault(id.Client) >= quarter
            || (allowedBy != default && _heldByAllowedBy.GetValueOrDefault(allowedBy) >= Math.Max(1, share - quarter))
        )
            return null;
        if (Count >= options.MaxSessions)
            Remove(_removable.Min!);
        return Add(new(_rows, id.Session, id.Client, options.SessionWindow, allowedBy));
    }

    /// <summary>Records that a request was executed, with its results.</summary>
    public void Record(Session session, CachedReply reply)
    {
        _resultBytes -= session.ResultBytes;
        session.Record(reply, options.MaxSessionReplyBytes);
        _resultBytes += session.ResultBytes;
        if (_resultBytes > (long)FullSessions * options.MaxSessionReplyBytes)
            DropLargeResults();
    }

    private Session Add(Session session)
    {
        _sessions.Add((session.Client, session.Id), session);
        _held.Add(session);
        _heldByClient[session.Client] = _heldByClient.GetValueOrDefault(session.Client) + 1;
        _heldByAllowedBy[session.AllowedBy] = _heldByAllowedBy.GetValueOrDefault(session.AllowedBy) + 1;
        _resultBytes += session.ResultBytes;
        Invariant.RequireAtMost(Count, options.MaxSessions, "the table has at most MaxSessions");
        return session;
    }

    private void Remove(Session expired)
    {
        var wasRemovable = _removable.Remove(expired);
        Invariant.Require(wasRemovable, "a session is removed only after its expiry and retention");
        _sessions.Remove((expired.Client, expired.Id));
        _resultBytes -= expired.ResultBytes;
        expired.Clear();
        RemovedUpTo = Instant.Max(RemovedUpTo, expired.Id.Expiry);
    }

    /// <summary>
    /// Frees a quarter of the room for results. It begins with the client that has the most, counting the keys that it
    /// has allowed, and there with the oldest sessions. Small results always stay.
    /// </summary>
    private void DropLargeResults()
    {
        var limit = (long)FullSessions * options.MaxSessionReplyBytes;
        var small = (int)Math.Min(int.MaxValue, limit / 2 / options.MaxSessions);
        foreach (
            var session in _removable
                .Concat(_held)
                .Where(one => one.ResultBytes > small)
                .GroupBy(static one => one.AllowedBy == default ? one.Client : one.AllowedBy)
                .OrderByDescending(static owner => owner.Sum(static one => (long)one.ResultBytes))
                .SelectMany(static owner => owner)
                .TakeWhile(_ => _resultBytes > limit / 4 * 3)
        )
        {
            _resultBytes -= session.ResultBytes;
            session.DropResults(small);
            _resultBytes += session.ResultBytes;
        }
    }
}

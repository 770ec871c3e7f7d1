using System.Buffers.Binary;

namespace OrleansPbft.Core;

/// <summary>All sessions. Their number is limited: when it is reached, opening one ends another (rule C-2; ADR 0015). Part of the replicated state.</summary>
internal sealed class SessionTable
{
    private const int HeaderBytes = 2 * sizeof(long);

    /// <summary>A client has "many" sessions if it has more than 1/64 of all. At most 64 clients can, so searching them is cheap.</summary>
    private const int Many = 64;

    private readonly ProtocolOptions _options;
    private readonly Dictionary<SessionId, Session> _sessions = [];
    private readonly Dictionary<(ClientId Client, long Nonce), Session> _byNonce = [];
    private readonly Dictionary<ClientId, SessionOrder> _byClient = [];
    private readonly SessionOrder _all = new();
    private readonly HashSet<SessionOrder> _withMany = []; // of the clients that have many
    private readonly List<Session> _dirty = [];
    private readonly List<SessionId> _ended = [];
    private StateTree _tree = new();
    private long _uses;

    public SessionTable(ProtocolOptions options) => _options = options;

    /// <summary>The number of the session last opened; numbers are never used again.</summary>
    public SessionId LastOpened { get; private set; } = SessionId.None;

    public int Count => _sessions.Count;

    /// <summary>The session that <paramref name="id"/> names, or null if the client has no such session.</summary>
    public Session? Find(RequestId id)
    {
        if (id.Session == SessionId.None) return _byNonce.GetValueOrDefault((id.Client, id.Number));
        return _sessions.TryGetValue(id.Session, out var session) && session.Client == id.Client ? session : null;
    }

    /// <summary>Returns true when <paramref name="id"/> names a session that will never be its client's: it has ended, or belongs to another client.</summary>
    public bool IsGone(RequestId id) => id.Session != SessionId.None && id.Session.Value <= LastOpened.Value && Find(id) is null;

    /// <summary>Returns true when a session can be opened, even if another one must end for it.</summary>
    public bool Admits(RequestId opening, Instant time) => _sessions.Count < _options.SessionsMax || NextToEnd(opening, time) is not null;

    /// <summary>Opens a session. If there is no room, another one ends (<see cref="NextToEnd"/>). Returns null if that would have to be this one.</summary>
    public Session? Open(RequestId id, SequenceNumber sequence, Instant time)
    {
        if (_sessions.Count >= _options.SessionsMax)
        {
            if (NextToEnd(id, time) is not { } next) return null;
            End(next);
        }

        LastOpened = new(LastOpened.Value + 1);
        var session = new Session(LastOpened, id.Client, id.Number, sequence, _options.SessionWindow);
        _sessions.Add(session.Id, session);
        _byNonce.Add((id.Client, id.Number), session);
        _dirty.Add(session);
        Append(session);
        return session;
    }

    /// <summary>Keeps the results of an executed request; the session becomes the most recently used.</summary>
    public void Keep(Session session, long number, SequenceNumber sequence, Digest request, byte[] results)
    {
        if (!session.IsDirty) _dirty.Add(session);
        session.Keep(number, sequence, request, results, _options.SessionReplyBytesMax);
        SessionOrder.Remove(session);
        Append(session);
    }

    /// <summary>Ends a session for good. Requests that name it are answered that it is gone.</summary>
    public void End(Session session)
    {
        SessionOrder.Remove(session);
        _sessions.Remove(session.Id);
        _byNonce.Remove((session.Client, session.Nonce));
        var own = _byClient[session.Client];
        if (own.Count == 0) _byClient.Remove(session.Client);
        if (own.Count <= PartOfAll(Many)) _withMany.Remove(own);
        _ended.Add(session.Id);
    }

    /// <summary>All sessions as a tree, with the counters for the next ones in its header. The cost depends on what changed (K-2).</summary>
    public StateTree State
    {
        get
        {
            foreach (var id in _ended) _tree.Map.Remove(SessionImage.KeyOf(id));
            foreach (var session in _dirty)
            {
                if (!_sessions.ContainsKey(session.Id)) continue; // ended after it changed
                _tree.Map.Set(session.ToImage());
                session.IsDirty = false;
            }

            _ended.Clear();
            _dirty.Clear();
            Span<byte> header = stackalloc byte[HeaderBytes];
            BinaryPrimitives.WriteInt64LittleEndian(header, LastOpened.Value);
            BinaryPrimitives.WriteInt64LittleEndian(header[sizeof(long)..], _uses);
            _tree.SetHeader(header);
            return _tree;
        }
    }

    /// <summary>Restores the table from its <see cref="State"/>, and takes over <paramref name="tree"/>. Null if that is no valid table.</summary>
    public static SessionTable? From(StateTree tree, ProtocolOptions options)
    {
        if (tree.Header.Length != HeaderBytes || tree.Count > options.SessionsMax) return null;
        var table = new SessionTable(options) { LastOpened = new(BinaryPrimitives.ReadInt64LittleEndian(tree.Header)) };
        var images = tree.Map.LeavesAt(0, default).Cast<SessionImage>().OrderBy(static image => image.LastUse);
        foreach (var image in images)
        {
            if (image.LastUse <= table._uses || image.Id.Value > table.LastOpened.Value) return null;
            var session = Session.From(image, options.SessionWindow);
            if (!table._byNonce.TryAdd((image.Client, image.Nonce), session)) return null;
            table._sessions.Add(session.Id, session);
            table._uses = image.LastUse - 1; // its value before this session's last use
            table.Append(session);
        }

        var uses = BinaryPrimitives.ReadInt64LittleEndian(tree.Header[sizeof(long)..]);
        if (uses < table._uses) return null;
        table._uses = uses;
        table._tree = tree;
        return table;
    }

    /// <summary>Forgets every cached digest, so that the next <see cref="State"/> is computed from the sessions as they are now (rule K-3).</summary>
    public void Rehash()
    {
        _tree = new();
        _dirty.Clear();
        foreach (var session in _sessions.Values)
        {
            session.ForgetDigests();
            session.IsDirty = true;
            _dirty.Add(session);
        }
    }

    /// <summary>Chooses the session that ends so that another one can open. It is the one used longest ago: of the client with the
    /// most sessions if that has more than an eighth of all, otherwise of all clients. Returns null if the new one finds no room.</summary>
    /// <remarks>Otherwise a few clients that keep opening sessions would end those of everybody who pauses. If more than an eighth of all sessions
    /// were never used, such sessions end first: the opener's own, or else those of a client that has many of them. A faulty replica can open sessions
    /// by repeating requests. Nobody uses these, so they may only end other unused ones. If the opener has several, the one ends whose opening was
    /// drawn furthest from the agreed time, even if that is the new one. So an old opening ends no newer session.</remarks>
    private Session? NextToEnd(RequestId opening, Instant time)
    {
        var areUnused = _all.CountOf(unused: true) > PartOfAll(8);
        if (areUnused)
        {
            if (!SessionNonce.IsTimely(opening.Number, time)) return null;
            if (_byClient.GetValueOrDefault(opening.Client)?.FurthestFrom(time) is { } own) return SessionNonce.IsFurther(own.Nonce, opening.Number, time) ? own : null;
        }

        if (WhoHasMost(ofUnused: false, above: PartOfAll(8)) is { } greedy) return greedy.NextToEnd(ofUnused: false)!;
        if (!areUnused) return _all.NextToEnd(ofUnused: false)!;
        return WhoHasMost(ofUnused: true, above: PartOfAll(Many))?.FurthestFrom(time) ?? _all.NextToEnd(ofUnused: true);
    }

    /// <summary>The sessions of the client that has the most, if it has more than <paramref name="above"/>. If two have equally many, the one whose
    /// oldest session was used longest ago counts.</summary>
    private SessionOrder? WhoHasMost(bool ofUnused, int above)
    {
        SessionOrder? most = null;
        foreach (var one in _withMany)
        {
            var more = one.CountOf(ofUnused) - (most?.CountOf(ofUnused) ?? above);
            if (more > 0 || (more == 0 && most is not null && one.NextToEnd(ofUnused)!.LastUse < most.NextToEnd(ofUnused)!.LastUse)) most = one;
        }

        return most;
    }

    private int PartOfAll(int parts) => Math.Max(1, _options.SessionsMax / parts);

    private void Append(Session session)
    {
        session.LastUse = ++_uses;
        if (!_byClient.TryGetValue(session.Client, out var own)) _byClient.Add(session.Client, own = new());
        _all.Add(session.PlaceOfAll);
        own.Add(session.PlaceOfClient);
        if (own.Count > PartOfAll(Many)) _withMany.Add(own);
    }
}

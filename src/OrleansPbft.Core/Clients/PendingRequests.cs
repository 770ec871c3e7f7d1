namespace OrleansPbft.Core;

/// <summary>The requests that a replica has received and not executed, each with its own timer. Their number is limited and shared fairly
/// (rules C-5, C-6; ADR 0015).</summary>
/// <remarks>All timers run equally long, so they expire in the order in which they were started.</remarks>
internal sealed class PendingRequests(ProtocolOptions options)
{
    private readonly Dictionary<RequestId, PendingRequest> _byId = [];
    private readonly Dictionary<ClientId, PendingClient> _byClient = [];
    private readonly LinkedList<PendingClient> _unserved = []; // all clients; the one that waits longest for its turn comes first
    private TimeSpan _timeout = options.RequestTimeout;
    private long _proposals;
    private bool _isPaused;
    private Instant _heldAt = Instant.Never; // when the timers were paused because nothing can be proposed
    private readonly Room[] _ofBackups = new Room[options.Cluster.Replicas]; // what a primary has accepted because backups wait for it
    private Room _own;
    private PendingRequest? _first;
    private PendingRequest? _last;

    public int Count => _byId.Count;

    /// <summary>How many wait longer than a correct primary would let them.</summary>
    public int Blamed { get; private set; }

    /// <summary>When the next timer expires.</summary>
    public Instant NextDue => _isPaused || _first is null ? Instant.Never : _first.Due;

    /// <summary>The request whose timer was started first. Null if none waits, or no timer runs.</summary>
    public PendingRequest? Oldest => _isPaused ? null : _first;

    /// <summary>When the client that has waited longest for its turn began to wait. <see cref="Instant.Never"/> if nobody waits, if no timer runs, or if no
    /// proposal could have included its request and did not.</summary>
    /// <remarks>Before the primary hears of a request, it has proposed at most a pipeline of batches. The next batch has a turn for each client,
    /// unless there are more clients than a batch holds.</remarks>
    public Instant UnservedSince =>
        _isPaused || _unserved.First is not { } first || _proposals - first.Value.ProposalsBefore <= options.Pipeline + (_byClient.Count / options.BatchMax)
            ? Instant.Never
            : first.Value.WaitsSince;

    public bool Contains(RequestId id) => _byId.ContainsKey(id);

    public Request? Find(RequestId id) => _byId.GetValueOrDefault(id)?.Request;

    /// <inheritdoc cref="PendingRequest.OpenedBy"/>
    public SequenceNumber? OpenedBy(RequestId id) => _byId[id].OpenedBy;

    /// <summary>Returns true when there is room for one more request of a client.</summary>
    /// <remarks>A client may have as many requests waiting as there are free places. Each of its sessions may have as many as the client may still
    /// add. So one client that floods gets half of the room, and two get a third each.</remarks>
    public bool Admits(RequestId id, int bytes)
    {
        var places = options.PendingMax - _own.Count;
        var room = options.PendingBytesMax - _own.Bytes;
        if (places < 1 || room < bytes) return false;
        if (!_byClient.TryGetValue(id.Client, out var client)) return true;
        if (client.Count >= places || client.Bytes + bytes > room) return false;

        var ofSession = client.Sessions.GetValueOrDefault(id.Session);
        return ofSession == 0 || ofSession < places - client.Count;
    }

    /// <summary>Returns true when a primary has room for one more request that a backup passes on. That is as much room as the backup has itself.</summary>
    public bool HasRoomFor(ReplicaId backup, int bytes) =>
        _ofBackups[backup.Index].Count < options.PendingMax && _ofBackups[backup.Index].Bytes + bytes <= options.PendingBytesMax;

    /// <summary>Notes that a backup passed on a request that waits here. Returns true if it has done so before.</summary>
    public bool NotePassedOn(RequestId id, ReplicaId backup)
    {
        var pending = _byId[id];
        var isRepeated = pending.PassedOnBy.Contains(backup);
        pending.PassedOnBy = pending.PassedOnBy.With(backup);
        return isRepeated;
    }

    /// <summary>Notes that a backup waits for this opening. It holds only one of each client, so it no longer waits for the others.</summary>
    public void NoteOnlyOpening(RequestId id, ReplicaId backup)
    {
        if (!HasOpeningOf(id.Client)) return;
        foreach (var other in _byClient[id.Client].Waiting)
        {
            if (other.Request.OpensSession && other.Request.Id != id) other.PassedOnBy = other.PassedOnBy.Without(backup);
        }
    }

    /// <summary>Returns true when a backup has passed on a request that waits here.</summary>
    public bool WasPassedOn(RequestId id) => _byId.GetValueOrDefault(id)?.PassedOnBy.Count > 0;

    /// <summary>Notes that a request waits on although it was in a batch. Returns false if it has done so before.</summary>
    public bool KeepOnce(RequestId id) => !_byId[id].WasKept && (_byId[id].WasKept = true);

    /// <summary>Finds the request that makes room for the first one of a client, which is always admitted: the last request of the client with the
    /// most. If all have one each, the client that has waited longest is spared, because its wait exposes a primary that censors it.</summary>
    /// <remarks>A waiting request that opens a session does not count. A faulty primary can repeat an old one, and then the client's real request
    /// would not be its first.</remarks>
    /// <returns>Null if the client has something waiting, or nobody has more than it asks for.</returns>
    public Request? InTheWayOf(RequestId id, int bytes)
    {
        if (_byClient.TryGetValue(id.Client, out var own)) return id.Session == SessionId.None || !OnlyOpens(id.Client) ? null : LastOf(own);
        var isFull = _own.Count >= options.PendingMax;
        var first = _unserved.First?.Value;
        var most = _unserved.Reverse().Where(client => isFull ? client.Count > 1 : client.Bytes > bytes && (client.Count > 1 || client != first))
            .MaxBy(client => isFull ? client.Count : client.Bytes);
        return most is null ? null : LastOf(most);
    }

    /// <summary>The client's last request that may make way. What a backup waits for does not.</summary>
    private static Request? LastOf(PendingClient client)
    {
        var last = client.Waiting.Last;
        while (last is not null && (last.Value.RoomOf is not null || last.Value.PassedOnBy.Count > 0)) last = last.Previous;
        return last?.Value.Request;
    }

    /// <summary>Adds a request that has room, and starts its timer.</summary>
    /// <param name="request">The request.</param>
    /// <param name="now">The time.</param>
    /// <param name="idle">The primary's idle time so far, in microseconds.</param>
    /// <param name="openedBy">See <see cref="PendingRequest.OpenedBy"/>.</param>
    /// <param name="roomOf">The backup whose room it takes; null for this replica's own.</param>
    public void Add(Request request, Instant now, long idle, SequenceNumber? openedBy = null, ReplicaId? roomOf = null)
    {
        if (!_byClient.TryGetValue(request.Id.Client, out var client))
        {
            _byClient.Add(request.Id.Client, client = new() { WaitsSince = now, ProposalsBefore = _proposals });
            _unserved.AddLast(client.Place);
        }

        client.Sessions[request.Id.Session] = client.Sessions.GetValueOrDefault(request.Id.Session) + 1;
        var pending = new PendingRequest(request, client, now, now.Plus(_timeout))
        {
            IdleBefore = idle,
            OpenedBy = openedBy,
            RoomOf = roomOf,
            PassedOnBy = roomOf is { } backup ? ReplicaSet.Empty.With(backup) : ReplicaSet.Empty,
        };
        _byId.Add(request.Id, pending);
        pending.Place = client.Waiting.AddLast(pending);
        Use(pending, 1);
        Append(pending);
    }

    /// <summary>Removes a request that was executed, or never will be.</summary>
    /// <returns>False if it did not wait.</returns>
    public bool Remove(RequestId id)
    {
        if (!_byId.Remove(id, out var pending)) return false;
        Unlink(pending);
        Blame(pending, isBlamed: false);
        var client = pending.Client;
        client.Waiting.Remove(pending.Place!);
        Use(pending, -1);
        var ofSession = client.Sessions[id.Session] - 1;
        if (ofSession == 0) client.Sessions.Remove(id.Session);
        else client.Sessions[id.Session] = ofSession;
        if (client.Count > 0) return true;
        _byClient.Remove(id.Client);
        _unserved.Remove(client.Place);
        return true;
    }

    /// <summary>Empties the rooms for backups. They pass these requests on to the new primary themselves.</summary>
    /// <remarks>A backup with more would blame the primary for what that one need not take, and would have no room for the victim of a censor.</remarks>
    public void BecomeBackup()
    {
        foreach (var pending in _byId.Values.ToArray())
        {
            pending.PassedOnBy = ReplicaSet.Empty;
            if (pending.RoomOf is not null) Remove(pending.Request.Id);
        }
    }

    /// <summary>Returns true when everything that a client has waiting opens sessions.</summary>
    public bool OnlyOpens(ClientId id) => _byClient.TryGetValue(id, out var client) && client.Sessions.GetValueOrDefault(SessionId.None) == client.Count;

    /// <summary>Returns true when a client waits for a session.</summary>
    public bool HasOpeningOf(ClientId id) => _byClient.TryGetValue(id, out var client) && client.Sessions.ContainsKey(SessionId.None);

    /// <summary>Notes that a batch was proposed.</summary>
    public void CountProposal() => _proposals++;

    /// <summary>Notes that a request of the client was proposed. The client has had its turn, and waits for the next one.</summary>
    public void Serve(ClientId id, Instant now, SequenceNumber batch = default)
    {
        if (!_byClient.TryGetValue(id, out var client)) return;
        if (batch > client.LastTurn) (client.Turns, client.LastTurn) = (client.Turns + 1, batch);
        client.ServedAt = client.WaitsSince = now;
        client.WasHeld = false;
        client.ProposalsBefore = _proposals;
        _unserved.Remove(client.Place);
        _unserved.AddLast(client.Place);
    }

    /// <summary>The next request whose timer has expired, or null. Call <see cref="StartAgain"/> or <see cref="Remove"/> next.</summary>
    public PendingRequest? FindExpired(Instant now) => _isPaused || _first is not { } pending || pending.Due > now ? null : pending;

    /// <summary>Restarts a timer that has expired, and notes whether that was the primary's fault.</summary>
    public void StartAgain(PendingRequest pending, Instant now, bool isBlamed)
    {
        Unlink(pending);
        Blame(pending, isBlamed);
        pending.Expiries++;
        pending.Started = now;
        pending.WasHeld = false;
        if (pending.Place!.Previous is null) (pending.HurriedAt, pending.ExpiriesAsFirst) = (pending.HurriedAt ?? pending.Client.Turns, pending.ExpiriesAsFirst + 1);
        pending.Due = now.Plus(_timeout);
        Append(pending);
    }

    /// <summary>Stops all timers while no view is active: nobody can be blamed for the wait.</summary>
    public void Pause() => (_isPaused, _heldAt) = (true, Instant.Never);

    /// <summary>Pauses all timers until <see cref="GoOn"/>, because nothing can be proposed.</summary>
    public void Hold(Instant now)
    {
        if (!_isPaused) (_isPaused, _heldAt) = (true, now);
    }

    /// <summary>Ends the pause, and returns how long it was. Every request and client that waits is given that much more time, but only once.</summary>
    /// <remarks>If timers were restarted instead, a faulty primary could censor somebody for ever by filling its window often.</remarks>
    public TimeSpan GoOn(Instant now)
    {
        if (_heldAt == Instant.Never) return TimeSpan.Zero;
        var stoodStill = now.Since(_heldAt);
        (_isPaused, _heldAt) = (false, Instant.Never);
        for (var pending = _first; pending is not null; pending = pending.Later)
        {
            if (pending.WasHeld) continue;
            pending.WasHeld = true;
            pending.Due = pending.Due.Plus(Later(pending.Started).Since(pending.Started));
            pending.Started = Later(pending.Started);
            pending.Since = Later(pending.Since);
        }

        foreach (var client in _unserved)
        {
            if (client.WasHeld) continue;
            (client.WaitsSince, client.ServedAt, client.WasHeld) = (Later(client.WaitsSince), Later(client.ServedAt), true);
        }

        return stoodStill;

        Instant Later(Instant noted) => now < noted.Plus(stoodStill) ? now : noted.Plus(stoodStill);
    }

    /// <summary>Restarts all timers with <paramref name="timeout"/>, because a view begins (VC-6) or a state was fetched.</summary>
    /// <param name="now">The time.</param>
    /// <param name="timeout">How long timers run from now on.</param>
    /// <param name="idle">The primary's idle time so far, in microseconds.</param>
    /// <param name="isOnce">True to restart each timer at most once until the next view: a faulty primary chooses when a state has to be fetched.</param>
    public void Restart(Instant now, TimeSpan timeout, long idle, bool isOnce = false)
    {
        (_isPaused, _heldAt) = (false, Instant.Never);
        _timeout = timeout;
        for (var pending = _first; pending is not null; pending = pending.Later)
        {
            if (isOnce && pending.WasFetchedFor) continue;
            pending.WasFetchedFor = isOnce;
            pending.Since = pending.Started = now;
            pending.Due = now.Plus(timeout);
            pending.Expiries = pending.ExpiriesAsFirst = 0;
            pending.WasHeld = false;
            Blame(pending, isBlamed: false);
            pending.IdleBefore = idle;
            pending.HurriedAt = null;
        }

        foreach (var client in _unserved) (client.WaitsSince, client.ProposalsBefore, client.WasHeld) = (now, _proposals, false);
    }

    /// <summary>Notes that the view works: from now on no timer runs longer than <paramref name="timeout"/>.</summary>
    public void Relax(Instant now, TimeSpan timeout)
    {
        if (_timeout <= timeout) return;
        _timeout = timeout;
        var latest = now.Plus(_timeout);
        for (var pending = _first; pending is not null; pending = pending.Later)
        {
            if (pending.Due > latest) pending.Due = latest;
        }
    }

    /// <summary>Adds up to <paramref name="most"/> waiting requests, in the order in which their timers were started.</summary>
    public void CopyTo(List<Request> requests, int most)
    {
        for (var pending = _first; pending is not null && requests.Count < most; pending = pending.Later) requests.Add(pending.Request);
    }

    private void Use(PendingRequest pending, int count)
    {
        var bytes = count * pending.Request.Envelope.Length;
        ref var room = ref pending.RoomOf is { } backup ? ref _ofBackups[backup.Index] : ref _own;
        room = new(room.Count + count, room.Bytes + bytes);
        pending.Client.Bytes += bytes;
    }

    private void Blame(PendingRequest pending, bool isBlamed)
    {
        if (pending.IsBlamed == isBlamed) return;
        pending.IsBlamed = isBlamed;
        Blamed += isBlamed ? 1 : -1;
    }

    private void Append(PendingRequest pending)
    {
        pending.Earlier = _last;
        pending.Later = null;
        if (_last is null) _first = pending;
        else _last.Later = pending;
        _last = pending;
    }

    private void Unlink(PendingRequest pending)
    {
        if (pending.Earlier is null) _first = pending.Later;
        else pending.Earlier.Later = pending.Later;
        if (pending.Later is null) _last = pending.Earlier;
        else pending.Later.Earlier = pending.Earlier;
        pending.Earlier = pending.Later = null;
    }

    /// <summary>How much of a room is taken.</summary>
    private readonly record struct Room(int Count, long Bytes);
}

namespace OrleansPbft.Core;

/// <summary>The requests that a replica has received and not executed. Their number is limited and shared fairly (rules C-5, C-6; ADR 0015).</summary>
/// <remarks>Each has its own timer, or stands in the <see cref="Line"/> of a backup. All timers run equally long, so they expire in the order in which they were started.</remarks>
internal sealed class PendingRequests(ProtocolOptions options)
{
    private readonly Dictionary<RequestId, PendingRequest> _byId = [];
    private readonly Dictionary<ClientId, PendingClient> _byClient = [];
    private TimeSpan _timeout = options.RequestTimeout;
    private bool _isPaused;
    private Instant _heldAt = Instant.Never; // when the timers were paused because nothing can be proposed
    private long _bytes;
    private PendingRequest? _first; // of those with a timer
    private PendingRequest? _last;

    public int Count => _byId.Count;

    /// <summary>At a backup: which of them it demands of the primary, and which are next.</summary>
    public DemandLine Line { get; } = new(options);

    /// <summary>True unless all stand in line.</summary>
    public bool HasTimers => _first is not null;

    /// <summary>How many wait longer than a correct primary would let them.</summary>
    public int Blamed { get; private set; }

    /// <summary>When the next timer expires.</summary>
    public Instant NextDue => _isPaused || _first is null ? Instant.Never : _first.Due;

    /// <summary>The request whose timer was started first. Null if none waits, or no timer runs.</summary>
    public PendingRequest? Oldest => _isPaused ? null : _first;

    public bool Contains(RequestId id) => _byId.ContainsKey(id);

    /// <inheritdoc cref="PendingRequest.OpenedBy"/>
    public SequenceNumber? OpenedBy(RequestId id) => _byId.GetValueOrDefault(id)?.OpenedBy;

    /// <summary>Returns true when there is room for one more request of a client.</summary>
    /// <remarks>A client may have as many requests waiting as there are free places. Each of its sessions may have as many as the client may still
    /// add. So one client that floods gets half of the room, and two get a third each.</remarks>
    public bool Admits(RequestId id, int bytes)
    {
        var places = options.PendingMax - Count;
        var room = options.PendingBytesMax - _bytes;
        if (places < 1 || room < bytes) return false;
        if (!_byClient.TryGetValue(id.Client, out var client)) return true;
        if (client.Count >= places || client.Bytes + bytes > room) return false;

        var ofSession = client.Sessions.GetValueOrDefault(id.Session);
        return ofSession == 0 || ofSession < places - client.Count;
    }

    /// <summary>Finds the request that makes room for the first one of a client, which is always admitted: the last request of the client with the
    /// most. A client's only request is spared once it is demanded, because its wait exposes a primary that censors it.</summary>
    /// <remarks>Waiting requests that open a session do not count. A faulty primary can repeat old ones, and then the client's real request
    /// would not be its first.</remarks>
    /// <returns>Null if the client has something waiting, or nobody has more than it asks for.</returns>
    public Request? InTheWayOf(RequestId id, int bytes)
    {
        if (_byClient.TryGetValue(id.Client, out var own))
        {
            if (own.Sessions.GetValueOrDefault(SessionId.None) < own.Count) return null;
            if (id.Session != SessionId.None) return own.Waiting.Last!.Value.Request;
            if (own.Count > Round.OpeningsMax) return null;
        }

        var (count, size) = ((own?.Count ?? 0) + 1, (own?.Bytes ?? 0) + bytes);
        var lacksPlaces = Count >= options.PendingMax || _bytes + size <= options.PendingBytesMax;
        var most = _byClient.Values
            .Where(client => lacksPlaces ? client.Count > count : client.Bytes > size && (client.Count > 1 || !Line.Demanded.Contains(client.Waiting.Last!.Value)))
            .MaxBy(client => (lacksPlaces ? client.Count : client.Bytes, client.Waiting.Last!.Value.Arrived));
        return most?.Waiting.Last!.Value.Request;
    }

    /// <summary>Adds a request that has room. Start its timer next, or put it in line.</summary>
    /// <param name="request">The request.</param>
    /// <param name="now">The time.</param>
    /// <param name="openedBy">See <see cref="PendingRequest.OpenedBy"/>.</param>
    public PendingRequest Add(Request request, Instant now, SequenceNumber? openedBy = null)
    {
        if (!_byClient.TryGetValue(request.Id.Client, out var client)) _byClient.Add(request.Id.Client, client = new());
        client.Sessions[request.Id.Session] = client.Sessions.GetValueOrDefault(request.Id.Session) + 1;
        var pending = new PendingRequest(request, client, now) { OpenedBy = openedBy };
        _byId.Add(request.Id, pending);
        pending.Place = client.Waiting.AddLast(pending);
        _bytes += request.Envelope.Length;
        client.Bytes += request.Envelope.Length;
        return pending;
    }

    /// <summary>Starts the timer of a request that has none.</summary>
    /// <param name="pending">The request.</param>
    /// <param name="now">The time.</param>
    /// <param name="idle">The primary's idle time so far, in microseconds.</param>
    public void StartTimer(PendingRequest pending, Instant now, long idle)
    {
        pending.WasFetchedFor = false;
        Reset(pending, now, idle);
        Append(pending);
    }

    /// <summary>Ends all timers and empties the line, because there is another primary.</summary>
    public void StopTimers()
    {
        while (_first is { } pending) StopTimer(pending);
        Line.Clear();
    }

    /// <summary>The request that waits under this id, or null.</summary>
    public Request? Find(RequestId id) => _byId.GetValueOrDefault(id)?.Request;

    /// <summary>Ends a backup's demand, and puts its request before the others of its client in the line. Does nothing if that may not be demanded.</summary>
    public void PutBack(RequestId id)
    {
        if (_byId.GetValueOrDefault(id) is not { OpenedBy: null } pending) return;
        StopTimer(pending);
        Line.Remove(pending);
        Line.Add(pending, goesFirst: true);
    }

    /// <summary>Removes a request that was executed, or never will be.</summary>
    /// <returns>False if it did not wait.</returns>
    public bool Remove(RequestId id)
    {
        if (!_byId.Remove(id, out var pending)) return false;
        StopTimer(pending);
        Line.Remove(pending);
        var client = pending.Client;
        client.Waiting.Remove(pending.Place!);
        _bytes -= pending.Request.Envelope.Length;
        client.Bytes -= pending.Request.Envelope.Length;
        var ofSession = client.Sessions[id.Session] - 1;
        if (ofSession == 0) client.Sessions.Remove(id.Session);
        else client.Sessions[id.Session] = ofSession;
        if (client.Count == 0) _byClient.Remove(id.Client);
        return true;
    }

    /// <summary>The next request whose timer has expired, or null. Call <see cref="StartAgain"/> or <see cref="Remove"/> next.</summary>
    public PendingRequest? FindExpired(Instant now) => _isPaused || _first is not { } pending || pending.Due > now ? null : pending;

    /// <summary>Restarts a timer that has expired, and notes whether that was the primary's fault.</summary>
    public void StartAgain(PendingRequest pending, Instant now, bool isBlamed)
    {
        Unlink(pending);
        Blame(pending, isBlamed);
        pending.Started = now;
        pending.WasHeld = false;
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

    /// <summary>Ends the pause, and returns how long it was. Every request that has a timer is given that much more time, but only once.</summary>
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
            Reset(pending, now, idle);
        }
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

    /// <summary>Adds up to <paramref name="most"/> requests that have timers, in the order in which those were started.</summary>
    public void CopyTo(List<Request> requests, int most)
    {
        for (var pending = _first; pending is not null && requests.Count < most; pending = pending.Later) requests.Add(pending.Request);
    }

    /// <summary>Returns all that wait. Those of each client are in the order in which they arrived.</summary>
    public PendingRequest[] ToArray() => [.. _byClient.Values.SelectMany(static client => client.Waiting)];

    private void Reset(PendingRequest pending, Instant now, long idle)
    {
        (pending.Since, pending.Started, pending.Due, pending.IdleBefore) = (now, now, now.Plus(_timeout), idle);
        (pending.WasHeld, pending.WasRepeated, pending.PassedOver) = (false, false, 0);
        Blame(pending, isBlamed: false);
    }

    private void StopTimer(PendingRequest pending)
    {
        if (pending.Due == Instant.Never) return;
        pending.Due = Instant.Never;
        Unlink(pending);
        Blame(pending, isBlamed: false);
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
}

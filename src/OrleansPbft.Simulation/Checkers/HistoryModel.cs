using OrleansPbft.Core;

namespace OrleansPbft.Simulation.Checkers;

/// <summary>A model of sessions and store as the rules describe them (C-2, C-3, C-11), with the simplest data structures.</summary>
/// <remarks>It does not count work. In a simulation, either every request reaches its client's limit for a batch, or none does.</remarks>
internal sealed class HistoryModel(ProtocolOptions options)
{
    private const int MinutesMax = 10;

    private readonly HashSet<ClientId> _served = []; // in the current batch
    private readonly List<ModelSession> _sessions = []; // least recently used first
    private readonly HashSet<(RequestId Request, SessionId Session, long Sequence)> _openings = [];
    private readonly Dictionary<RequestId, (long Sequence, IReadOnlyList<ModelResult> Results)> _outcomes = [];
    private readonly HashSet<SessionId> _evicted = [];
    private readonly HashSet<RequestId> _refused = []; // openings
    private readonly ModelStore _store = new();
    private long _opened;
    private long _time; // agreed, in microseconds

    /// <summary>How often a request was not executed, because its client had had enough of that batch.</summary>
    public int PutOff { get; private set; }

    /// <summary>True if the request opened this session at this place. If it is ordered again after
    /// the session was evicted, it opens another one.</summary>
    public bool Opened(RequestId request, SessionId session, long sequence) => _openings.Contains((request, session, sequence));

    public (long Sequence, IReadOnlyList<ModelResult> Results)? OutcomeOf(RequestId request) =>
        _outcomes.TryGetValue(request, out var outcome) ? outcome : null;

    /// <summary>True if the request's session was evicted, or if the request was to open one and found no room or was too old.</summary>
    public bool WasEvicted(RequestId request) =>
        _evicted.Contains(request.Session) || _refused.Contains(request) || (request.Session == SessionId.None && MinutesSince(request) > MinutesMax);

    /// <summary>The current entry in the store.</summary>
    public ModelResult Read(string key) => _store.Apply(Workload.Encode(new(WorkloadOperationKind.Get, key)));

    public void Execute(long sequence, Batch batch)
    {
        if (!batch.Requests.IsEmpty) _time = Math.Max(batch.Timestamp.Microseconds, _time + 1);
        _served.Clear();
        foreach (var request in batch.Requests)
        {
            if (request.OpensSession) Open(sequence, request.Id);
            else Execute(sequence, request);
        }
    }

    /// <summary>Notes whether an opening would find no room now. Replicas may then refuse it without ordering it (C-9).</summary>
    public void Offer(RequestId opening)
    {
        if (_sessions.Count == options.SessionsMax && NextToEnd(opening) is null) _refused.Add(opening);
    }

    private void Open(long sequence, RequestId request)
    {
        if (_sessions.Exists(session => session.OpenedBy == request)) return;
        if (_sessions.Count == options.SessionsMax)
        {
            if (NextToEnd(request) is not { } next)
            {
                _refused.Add(request);
                return;
            }

            End(next);
        }

        var id = new SessionId(++_opened);
        _sessions.Add(new(id, request));
        _openings.Add((request, id, sequence));
    }

    private void Execute(long sequence, Request request)
    {
        var session = _sessions.Find(candidate => candidate.Id == request.Id.Session && candidate.OpenedBy.Client == request.Id.Client);
        if (session is null || session.Executed.Contains(request.Id.Number)) return;

        var highest = session.Executed.Count == 0 ? 0 : session.Executed.Max();
        if (request.Id.Number <= highest - options.SessionWindow) return;
        if (request.Id.Number > highest + options.SessionWindow)
        {
            End(session);
            return;
        }

        if (!_served.Add(request.Id.Client) && options.ClientWorkMax == 1)
        {
            PutOff++;
            return;
        }

        session.Executed.Add(request.Id.Number);
        _sessions.Remove(session);
        _sessions.Add(session);
        _outcomes.Add(request.Id, (sequence, [.. request.Operations.Select(operation => _store.Apply(operation.Span))]));
    }

    /// <summary>Chooses the session to evict for a new one. Sessions are in the order of their last use. So if several clients have equally many, the
    /// one whose first session was used longest ago comes first.</summary>
    private ModelSession? NextToEnd(RequestId opening)
    {
        var unused = _sessions.FindAll(static session => session.Executed.Count == 0);
        var areUnused = unused.Count > Math.Max(1, options.SessionsMax / 8);
        if (areUnused && Math.Abs(MinutesSince(opening)) > MinutesMax) return null;
        var own = areUnused ? Furthest(unused.Where(session => session.OpenedBy.Client == opening.Client)) : null;
        if (own is not null) return IsFurther(own.OpenedBy, opening) ? own : null;
        if (OfWhoHasMost(_sessions, unused: 0, above: options.SessionsMax / 8) is { } greedy) return greedy[0];
        if (!areUnused) return _sessions[0];
        return OfWhoHasMost(unused, unused: 1, above: options.SessionsMax / 64) is { } many ? Furthest(many) : unused[0];
    }

    /// <summary>Of sessions that nobody used, the one that was opened furthest from the agreed time.</summary>
    private ModelSession? Furthest(IEnumerable<ModelSession> sessions) =>
        sessions.OrderByDescending(session => Math.Abs(MinutesSince(session.OpenedBy))).ThenBy(static session => session.OpenedBy.Number).FirstOrDefault();

    private bool IsFurther(RequestId one, RequestId other) =>
        (Math.Abs(MinutesSince(one)), -one.Number).CompareTo((Math.Abs(MinutesSince(other)), -other.Number)) > 0;

    /// <summary>How long ago an opening was drawn: its number begins with the minute.</summary>
    private long MinutesSince(RequestId opening) => (_time / 60_000_000) - (opening.Number >> 37);

    /// <summary>The sessions of the client that has the most, if it has more than <paramref name="above"/>. A session in which nothing was executed
    /// counts as <paramref name="unused"/>.</summary>
    private static List<ModelSession>? OfWhoHasMost(List<ModelSession> sessions, int unused, int above) =>
        sessions.GroupBy(static session => session.OpenedBy.Client)
            .Select(own => (Count: own.Sum(session => session.Executed.Count == 0 ? unused : 1), Sessions: own.ToList()))
            .Where(own => own.Count > Math.Max(1, above)).OrderByDescending(static own => own.Count).FirstOrDefault().Sessions;

    private void End(ModelSession session)
    {
        _evicted.Add(session.Id);
        _sessions.Remove(session);
    }

    private sealed class ModelSession(SessionId id, RequestId openedBy)
    {
        public SessionId Id { get; } = id;

        public RequestId OpenedBy { get; } = openedBy;

        public SortedSet<long> Executed { get; } = [];
    }
}

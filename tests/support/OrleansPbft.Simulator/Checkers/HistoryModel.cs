using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Checkers;

/// <summary>A reference model of client sessions and the key-value store, with the simplest data structures.</summary>
/// <remarks>
/// The model does not measure the work of requests. In a simulation, <c>MaxClientWork</c> is either 1, which allows
/// each client one request in a batch, or so high that no client reaches it.
/// </remarks>
internal sealed class HistoryModel(ProtocolOptions options)
{
    private readonly HashSet<ClientId> _served = []; // the clients served in the current batch

    // The highest executed request number of each session. Sessions are never removed.
    private readonly Dictionary<(ClientId Client, SessionId Id), long> _highest = [];
    private readonly Dictionary<RequestId, (long Sequence, IReadOnlyList<ModelResult> Results)> _outcomes = [];
    private readonly HashSet<RequestId> _tooEarly = [];
    private readonly ModelStore _store = new();
    private long _time; // the agreed time, in microseconds

    /// <summary>How often a request was deferred because its client had reached its work limit for the batch.</summary>
    public int Deferred { get; private set; }

    public (long Sequence, IReadOnlyList<ModelResult> Results)? OutcomeOf(RequestId request) =>
        _outcomes.TryGetValue(request, out var outcome) ? outcome : null;

    public bool HasExpired(RequestId request) => request.Session.Expiry.Microseconds <= _time;

    /// <summary>True if the request was ordered when its session's expiry was too far ahead.</summary>
    public bool WasTooEarly(RequestId request) => _tooEarly.Contains(request);

    /// <summary>The current entry in the store.</summary>
    public ModelResult Read(string key) => _store.Apply(Workload.Encode(new(WorkloadOperationKind.Get, key)));

    public void Execute(long sequence, Batch batch)
    {
        if (!batch.Requests.IsEmpty)
            _time = Math.Max(batch.Timestamp.Microseconds, _time + 1);
        _served.Clear();
        foreach (var request in batch.Requests)
            Execute(sequence, request);
    }

    private void Execute(long sequence, Request request)
    {
        var (client, session, number) = request.Id;
        var highest = _highest.GetValueOrDefault((client, session));
        if (_outcomes.ContainsKey(request.Id) || HasExpired(request.Id) || number <= highest - options.SessionWindow)
            return;
        if (session.Expiry > new Instant(_time).Plus(options.MaxSessionLifetime))
        {
            _tooEarly.Add(request.Id);
            return;
        }

        if (number > highest + options.SessionWindow)
            return;
        if (_served.Contains(client) && options.MaxClientWork == 1)
        {
            Deferred++;
            return;
        }

        if (highest == 0 && !HasRoomFor(client))
            return;
        _served.Add(client);
        _highest[(client, session)] = Math.Max(highest, number);
        _outcomes.Add(
            request.Id,
            (sequence, [.. request.Operations.Select(operation => _store.Apply(operation.Span))])
        );
    }

    private bool HasRoomFor(ClientId client)
    {
        var retention = options.MaxSessionLifetime / 2;
        var held = _highest.Keys.Where(session => session.Id.Expiry.Plus(retention).Microseconds > _time).ToArray();
        return held.Length < options.MaxSessions
            && held.Count(session => session.Client == client) < Math.Ceiling(options.MaxSessions / 4.0);
    }
}

namespace OrleansPbft.Client;

/// <summary>
/// One session and its requests in flight. The lock of the owning <see cref="RequestDispatcher"/> guards this object.
/// </summary>
internal sealed class ActiveSession(ClientSession machine)
{
    private readonly List<OpenRequest> _shared = []; // the shareable requests in flight, in ascending order

    public ClientSession Machine => machine;

    public Dictionary<long, OpenRequest> InFlight { get; } = [];

    /// <summary>When the oldest and the newest unanswered shareable requests began. Ask only if there is such a request.</summary>
    public (Instant Oldest, Instant Newest) Began => (_shared[0].Calls[0].TakenAt, _shared[^1].Calls[0].TakenAt);

    /// <summary>True if another request may begin.</summary>
    /// <param name="window">
    /// Limits how far the new request's number may be ahead of the oldest unanswered shareable request. A request is
    /// shareable if several calls may be combined in it.
    /// </param>
    public bool HasRoom(int window) =>
        machine.CanBegin && (_shared is not [var oldest, ..] || machine.NextNumber - oldest.Number < window);

    public void Add(OpenRequest request, bool isShared)
    {
        foreach (var call in request.Calls)
            call.Request = request;
        InFlight.Add(request.Number, request);
        if (isShared)
            _shared.Add(request);
    }

    public void Remove(OpenRequest request)
    {
        InFlight.Remove(request.Number);
        _shared.Remove(request);
        request.Waiting = 0;
        foreach (var call in request.Calls)
            call.Request = null;
    }
}

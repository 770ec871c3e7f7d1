using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>
/// One session and its requests in flight. The lock of its <see cref="RequestDispatcher"/> guards it.
/// </summary>
internal sealed class SessionInUse(ClientSession machine)
{
    // How far the numbers may run ahead of an unanswered request that calls could share. Replicas keep the largest
    // results of that many, so no caller loses its result because of other callers.
    private const int SharedWindow = 2;

    private readonly List<long> _shared = []; // the numbers of the requests in flight that calls could share, in order

    public ClientSession Machine => machine;

    public Dictionary<long, OpenRequest> InFlight { get; } = [];

    /// <summary>True if another request may begin.</summary>
    public bool HasRoom =>
        machine.CanBegin && (_shared is not [var oldest, ..] || machine.NextNumber - oldest < SharedWindow);

    public void Add(OpenRequest request, bool isShared)
    {
        foreach (var call in request.Calls)
            call.Request = request;
        InFlight.Add(request.Number, request);
        if (isShared)
            _shared.Add(request.Number);
    }

    public void Remove(OpenRequest request)
    {
        InFlight.Remove(request.Number);
        _shared.Remove(request.Number);
        request.Waiting = 0;
        foreach (var call in request.Calls)
            call.Request = null;
    }
}

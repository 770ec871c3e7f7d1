using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>Sorts the requests of a leader's drafts, so that a request on which replicas disagree delays few others.</summary>
/// <remarks>The requests after such a request are deferred, because each replica has tried them on another state.</remarks>
internal sealed class DraftOrder
{
    private const int MaxClients = 1024;

    private readonly HashSet<ClientId> _notAgreed = [];
    private RequestId? _undecided;

    /// <summary>
    /// Puts the requests that need endorsements first, and among those the clients last whose requests were not agreed
    /// lately. A request that was neither accepted nor failed leads the draft, where any 2f + 1 endorsements settle it.
    /// </summary>
    public ImmutableArray<Request> Sort(ImmutableArray<Request> requests, EndorsedServices services) =>
        [
            .. requests.OrderBy(request =>
                (!services.Includes(request), request.Id != _undecided, _notAgreed.Contains(request.Id.Client))
            ),
        ];

    public void OnEndorsed(Batch batch, EndorsedServices services)
    {
        if (
            batch.Outcome is not { Outcomes.Length: var accepted, FailsNext: var hasFailed }
            || accepted == services.CountTried(batch)
        )
            return;
        if (_notAgreed.Count == MaxClients)
            _notAgreed.Clear();
        _notAgreed.Add(batch.Requests[accepted].Id.Client);
        if (!hasFailed)
            _undecided = batch.Requests[accepted].Id;
    }
}

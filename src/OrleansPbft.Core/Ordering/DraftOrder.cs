using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>
/// Sorts the requests of a draft (a batch that replicas try before ordering), so that a request on which the replicas
/// disagree delays few other requests.
/// </summary>
/// <remarks>All requests after such a request are deferred, because each replica tried them on another state.</remarks>
internal sealed class DraftOrder
{
    private const int MaxClients = 1024;

    private readonly Dictionary<ClientId, long> _lastDisagreement = []; // the value of _disagreements at that time
    private long _disagreements;
    private RequestId? _undecided;

    /// <summary>
    /// Puts the requests that need endorsements first. The more recently a client has caused a disagreement, the later
    /// its requests come, so a client that always does so cannot starve a client that did so once. A request that was
    /// neither accepted nor failed leads the draft, where any 2f + 1 endorsements settle it.
    /// </summary>
    public ImmutableArray<Request> Sort(ImmutableArray<Request> requests, EndorsedServices services) =>
        [
            .. requests.OrderBy(request =>
                (
                    !services.Includes(request),
                    request.Id != _undecided,
                    _lastDisagreement.GetValueOrDefault(request.Id.Client)
                )
            ),
        ];

    /// <summary>Notes the first request of a batch that was tried but not accepted, if any.</summary>
    public void OnEndorsed(Batch batch, EndorsedServices services)
    {
        if (
            batch.Outcome is not { Outcomes.Length: var accepted, FailsNext: var hasFailed }
            || accepted == services.CountTried(batch)
        )
            return;
        if (_lastDisagreement.Count == MaxClients)
            _lastDisagreement.Clear();
        _lastDisagreement[batch.Requests[accepted].Id.Client] = ++_disagreements;
        if (!hasFailed)
            _undecided = batch.Requests[accepted].Id;
    }
}

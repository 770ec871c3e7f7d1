namespace OrleansPbft.Core;

/// <summary>Sorts the requests of a draft, so that a request on which the replicas disagree delays few other requests.</summary>
/// <remarks>All requests after such a request are deferred, because each replica ran them on another state.</remarks>
internal sealed class DraftOrder
{
    private const int MaxEntries = 1024;

    /// <summary>Smaller outcomes of a request are unlikely to be the reason why a batch has no more room.</summary>
    private const int LargeOutcomeBytes = 4096;

    private readonly Dictionary<ClientId, long> _lastDeferral = []; // the value of _deferrals at that time
    private readonly Dictionary<RequestId, long> _undecided = []; // the value of _deferrals when first undecided
    private long _deferrals;

    /// <summary>
    /// Puts the requests that need endorsements first. The more recently a client has caused a deferral, the later
    /// its requests come, so a client that always does so cannot starve a client that did so once. Requests that were
    /// neither accepted nor failed lead the draft, the oldest first. Any 2f + 1 endorsements settle the first call.
    /// </summary>
    public ImmutableArray<Request> Sort(ImmutableArray<Request> requests, EndorsedServices services) =>
        [
            .. requests.OrderBy(request =>
                (
                    !services.Includes(request),
                    _undecided.GetValueOrDefault(request.Id, long.MaxValue),
                    _lastDeferral.GetValueOrDefault(request.Id.Client)
                )
            ),
        ];

    /// <summary>Notes the request, if any, because of which the rest of a batch is deferred.</summary>
    public void OnEndorsed(Batch batch, EndorsedServices services)
    {
        if (batch.Outcome is not { Outcomes: var outcomes, FailsNext: var hasFailed })
            return;
        _undecided.Remove(batch.Requests[0].Id);
        if (outcomes.Length < services.CountTried(batch))
        {
            var (disputed, call) = batch.Locate(outcomes.Length)!.Value;
            Demote(disputed.Id.Client);
            if (!hasFailed && call == 0) // a later call comes again as the first of a new request
                _undecided.TryAdd(disputed.Id, _deferrals);
        }
        else if (batch.OutcomeBytesByRequest() is [.., 0] sizes)
        {
            // The trial has skipped the last requests. Either the largest outcomes have used up the batch's room, or the
            // last request that ran has used up the trial's time.
            var (index, bytes) = sizes
                .Index()
                .MaxBy(static size => (size.Item / LargeOutcomeBytes, size.Item > 0, size.Index));
            if (bytes > 0)
                Demote(batch.Requests[index].Id.Client);
        }
    }

    private void Demote(ClientId client)
    {
        if (_lastDeferral.Count == MaxEntries)
            _lastDeferral.Clear();
        if (_undecided.Count == MaxEntries)
            _undecided.Clear();
        _lastDeferral[client] = ++_deferrals;
    }
}

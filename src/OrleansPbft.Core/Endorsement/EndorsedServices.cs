namespace OrleansPbft.Core;

/// <summary>Determines which operations are calls of the cluster's <see cref="IEndorsedService"/>.</summary>
/// <param name="Index">The index of that service; null if the cluster has none.</param>
/// <param name="Count">How many services the cluster has.</param>
/// <param name="MaxCalls">See <see cref="ProtocolOptions.MaxDraftCalls"/>.</param>
internal readonly record struct EndorsedServices(int? Index, int Count, int MaxCalls)
{
    public static readonly BuiltInError MixedRequest = new("mixed-request");

    public static EndorsedServices Of(IReplicatedService[] services, ProtocolOptions options) =>
        new(
            services.OfType<IEndorsedService>().SingleOrDefault() is { } endorsed
                ? Array.IndexOf(services, endorsed)
                : null,
            services.Length,
            options.MaxDraftCalls
        );

    public bool Includes(ReadOnlySpan<byte> operation) =>
        Index is { } index && (Count == 1 || ServiceAddress.IsFor(operation, index));

    /// <summary>Returns true if a request needs endorsements. Its first operation decides.</summary>
    public bool Includes(Request request) => Index is not null && Includes(request.Operations[0].Span);

    /// <summary>Returns the leading requests that need endorsements, as far as their calls fit into an endorsement.</summary>
    public IEnumerable<Request> TriedRequests(Batch draft)
    {
        var calls = 0;
        foreach (var request in draft.Requests)
        {
            calls += request.Operations.Length;
            if (calls > MaxCalls || !Includes(request))
                yield break;
            yield return request;
        }
    }

    /// <summary>True for a draft that first goes to only f + 1 replicas, because it has many calls or many bytes.</summary>
    public bool IsLarge(Batch draft, ProtocolOptions options) =>
        CountTried(draft) >= options.LargeDraftCalls || draft.Encoding.Length >= 96 << 10;

    /// <summary>Counts the calls that replicas try before a batch is proposed.</summary>
    public int CountTried(Batch draft) => TriedRequests(draft).Sum(static request => request.Operations.Length);
}

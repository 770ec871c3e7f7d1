namespace OrleansPbft.Server;

/// <summary>
/// Adds <c>ledgerIndex</c> to the response of an ordered operation. With <c>?receipt=true</c> it also adds the
/// <see cref="Receipt"/>. Errors include both too. Each HTTP request stores its own instance in its features.
/// </summary>
internal sealed class ReceiptFilter(bool isWanted)
{
    public const string Parameter = "receipt";

    private readonly bool _isWanted = isWanted;
    private ReceiptClient? _client;

    public long? LedgerIndex => _client?.LedgerIndex;

    public string? Receipt { get; private set; }

    /// <summary>Why the requested receipt is missing. A missing receipt does not mean that the operation has failed.</summary>
    public string? ReceiptProblem { get; private set; }

    /// <summary>Adds the filter to endpoints, whose handlers then use <see cref="Track"/>.</summary>
    public static TBuilder AddTo<TBuilder>(TBuilder endpoints)
        where TBuilder : IEndpointConventionBuilder =>
        endpoints
            .AddEndpointFilter(InvokeAsync)
            .WithMetadata(
                new HttpInput(Parameter, typeof(bool), "true: add a receipt to the answer. A read is then ordered.")
            );

    /// <summary>
    /// Wraps a client so that the filter learns the operation's ledger index. The handler must submit its operation
    /// through the returned client.
    /// </summary>
    public static IPbftClient Track(HttpContext http, IPbftClient client)
    {
        var filter = http.Features.Get<ReceiptFilter>()!;
        return filter._client = new(client, ordersReads: filter._isWanted);
    }

    private static async ValueTask<object?> InvokeAsync(
        EndpointFilterInvocationContext invocation,
        EndpointFilterDelegate next
    )
    {
        var (http, isWanted) = (invocation.HttpContext, false);
        if (http.Request.Query.TryGetValue(Parameter, out var text) && !bool.TryParse(text, out isWanted))
            throw new BadHttpRequestException($"{Parameter} must be true or false.");
        if (isWanted && LedgerApi.RefuseWithoutLedger(http) is { } refusal)
            return refusal;
        var filter = new ReceiptFilter(isWanted);
        http.Features.Set(filter);
        object? result;
        try
        {
            result = await next(invocation);
        }
        finally
        {
            await filter.FetchAsync(http.RequestAborted);
        }

        if (result is IValueHttpResult { Value: Agreed answer })
        {
            answer.LedgerIndex = filter.LedgerIndex;
            answer.Receipt = filter.Receipt;
            answer.ReceiptProblem = filter.ReceiptProblem;
        }
        return result;
    }

    private async Task FetchAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (_isWanted && _client is { IsAnswered: true })
                Receipt = (await _client.GetReceiptAsync(cancellationToken)).ToString();
        }
        catch (PbftNoReceiptException failure)
        {
            ReceiptProblem = LedgerIndex is null
                ? failure.Message
                : $"{failure.Message} The operator can get it: GET /v1/receipts/{LedgerIndex}";
        }
    }
}

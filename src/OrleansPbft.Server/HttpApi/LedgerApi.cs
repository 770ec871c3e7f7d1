namespace OrleansPbft.Server;

/// <summary>
/// The endpoints of the ledger. <c>/v1/receipts</c> returns the <see cref="Receipt"/> of one entry, and
/// <c>/v1/history</c> lists the calls that changed a key. The operator may read all entries that this silo's replica
/// has.
/// </summary>
internal static class LedgerApi
{
    private const int MaxHistoryEntries = 1000;

    public static void MapLedgerApi(this IEndpointRouteBuilder endpoints)
    {
        var ledger = endpoints
            .MapGroup("/v1")
            .WithTags("Ledger")
            .WithMetadata(OperationLimiter.Marker)
            .AddEndpointFilter(RequireLedgerAsync);
        ledger
            .MapGet("/receipts/{index:long:min(0)}", GetReceiptAsync)
            .Produces<string>(contentType: "text/plain")
            .ProducesOrderingProblems()
            .WithSummary(
                "The receipt of the operation with this 'ledgerIndex': a C2SP tlog-proof that a quorum has signed."
            );
        ledger
            .MapGet("/receipts/{sequence:long}/{operation:int}", FindReceiptAsync)
            .Produces<string>(contentType: "text/plain")
            .ProducesProblem(StatusCodes.Status404NotFound)
            .ProducesOrderingProblems()
            .WithSummary("The receipt of the call that an event, or an entry of a grain's history, comes from.")
            .WithDescription("404 if the ledger does not retain that call.");
        ledger
            .MapGet("/history", GetHistoryAsync)
            .ProducesProblem(StatusCodes.Status400BadRequest)
            .WithSummary("The calls that changed a key, newest first, as this silo's replica stores them.");
    }

    public static ValueTask<object?> RequireLedgerAsync(
        EndpointFilterInvocationContext invocation,
        EndpointFilterDelegate next
    ) => RefuseWithoutLedger(invocation.HttpContext) is { } refusal ? new(refusal) : next(invocation);

    /// <summary>Returns a 404 response if the cluster keeps no ledger; otherwise null.</summary>
    public static IResult? RefuseWithoutLedger(HttpContext http) =>
        SiloServices.Of(http).Cluster.Info.HasLedger
            ? null
            : ProblemMapper.Answer(StatusCodes.Status404NotFound, "no-ledger", LedgerClient.NoLedger);

    private static async Task<ContentHttpResult> GetReceiptAsync(
        long index,
        SiloServices silo,
        CancellationToken cancelled
    )
    {
        var receipt = await silo.Clients.Http.GetReceiptAsync(index, cancelled);
        if (receipt.Body.IsEmpty)
            receipt = receipt.WithBody((await OwnLedger(silo).ReadEntriesAsync([index], cancelled))[0].Body);
        return TypedResults.Text(receipt.ToString(), "text/plain; charset=utf-8");
    }

    private static async Task<IResult> FindReceiptAsync(
        long sequence,
        int operation,
        SiloServices silo,
        CancellationToken cancelled
    ) =>
        await OwnLedger(silo).FindAsync(new(sequence), operation, cancelled) is { } index
            ? await GetReceiptAsync(index, silo, cancelled)
            : ProblemMapper.Answer(
                StatusCodes.Status404NotFound,
                "not-found",
                "The ledger retains no entry of this call."
            );

    private static async Task<Ok<HistoryList>> GetHistoryAsync(
        SiloServices silo,
        [Description("The key of an entry of the key-value store.")] string key,
        CancellationToken cancelled,
        [Description("Only entries with a lower index. Pass the 'next' value of the previous page.")]
            long? before = null,
        [Description("The most entries to list: 1 to 1000.")] int limit = 20
    )
    {
        if (limit is < 1 or > MaxHistoryEntries)
            throw new BadHttpRequestException($"The limit is {limit}; 1 to {MaxHistoryEntries} is allowed.");
        var history = OwnLedger(silo).GetKeyHistoryAsync(key, before ?? long.MaxValue, cancelled);
        return TypedResults.Ok(HistoryList.Of(await history.Take(limit + 1).ToArrayAsync(cancelled), limit));
    }

    private static LedgerClient OwnLedger(SiloServices silo) => new(new OwnReplica(silo.Nodes));

    /// <summary>Reads the ledger directly from this silo's most advanced replica, with the operator's unrestricted access.</summary>
    private sealed class OwnReplica(SiloNodes nodes) : IPbftClient
    {
        public ClientId Id => throw new NotSupportedException("The operator's reads are not signed.");

        public IPbftClient Signer => this;

        public IPbftClient For(string service) => this;

        public Task<Receipt> GetReceiptAsync(long ledgerIndex, CancellationToken cancellationToken) =>
            throw new NotSupportedException("A receipt requires a quorum of replicas.");

        public Task<BundleAnswer> SubmitAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        ) => throw new NotSupportedException("One replica can only be read.");

        public async Task<BundleAnswer> QueryAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        )
        {
            await Task.Yield(); // the replica's lock is not fair, so a long series of reads could starve its loop
            cancellationToken.ThrowIfCancellationRequested();
            return new([.. operations.Select(Inspect)], default, default, default);
        }

        private OperationResult Inspect(ReadOnlyMemory<byte> operation)
        {
            try
            {
                return new(
                    ExecutionStatus.Done,
                    nodes.TryInspect((LedgerService ledger) => ledger.Inspect(operation.Span))
                        ?? throw new OperationRejectedException("This silo runs no replica now. Ask another member.")
                );
            }
            catch (OperationRejectedException refusal)
            {
                throw new BadHttpRequestException(refusal.Message, refusal);
            }
        }
    }
}

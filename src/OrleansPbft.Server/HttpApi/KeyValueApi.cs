using System.Text.Unicode;

namespace OrleansPbft.Server;

/// <summary><c>/v1/kv</c>: the replicated key-value store.</summary>
internal static class KeyValueApi
{
    private const string KeyDescription =
        "1 to 1024 bytes of UTF-8 without control characters, percent-encoded: a slash is %2F.";

    private const string OrderedDescription = "true: order the read like a write in any case.";

    public static void MapKeyValueApi(this IEndpointRouteBuilder endpoints)
    {
        var store = endpoints
            .MapGroup("/v1/kv")
            .WithTags("Key-value store")
            .WithMetadata(OperationLimiter.Marker, OperatorLog.Frequent)
            .AddEndpointFilter(RequireStoreAsync);
        ReceiptFilter.AddTo(store);
        store
            .MapPut("/{key}", PutAsync)
            .Produces<EntryWritten>()
            .ProducesProblem(StatusCodes.Status409Conflict)
            .ProducesOrderingProblems()
            .WithSummary(
                "Writes an entry. With 'ifVersion' only if it has that version, where 0 means that it must not exist."
            );
        store
            .MapGet("/{key}", GetAsync)
            .Produces<EntryRead>()
            .ProducesProblem(StatusCodes.Status404NotFound)
            .ProducesOrderingProblems()
            .WithSummary("Reads an entry. The answer includes every write that was answered before.");
        store
            .MapDelete("/{key}", DeleteAsync)
            .Produces<EntryDeleted>()
            .ProducesProblem(StatusCodes.Status404NotFound)
            .ProducesProblem(StatusCodes.Status409Conflict)
            .ProducesOrderingProblems()
            .WithSummary("Deletes an entry. With 'ifVersion' only if it has that version.");
        store
            .MapPost("/{key}/increment", IncrementAsync)
            .Produces<EntryIncremented>()
            .ProducesProblem(StatusCodes.Status409Conflict)
            .ProducesOrderingProblems()
            .WithSummary(
                "Adds to an entry that holds a decimal number of 64 bits. An entry that does not exist counts as 0."
            );
        store
            .MapGet("", ListAsync)
            .Produces<EntryList>()
            .ProducesOrderingProblems()
            .WithSummary("Reads entries in the order of their keys' bytes, a page at a time.");
    }

    private static async Task<IResult> PutAsync(
        [Description(KeyDescription)] string key,
        PutRequest request,
        HttpContext context,
        SiloServices silo,
        CancellationToken cancelled
    )
    {
        key = KeyInPath.Read(context, key);
        if (request.Value is null == request.ValueBase64 is null)
            throw new BadHttpRequestException("The body must have either value or valueBase64.");
        var value = request.ValueBase64 ?? Encoding.UTF8.GetBytes(request.Value!);
        if (value.Length > KeyValueStore.MaxValueBytes)
        {
            return ProblemMapper.Answer(
                StatusCodes.Status413PayloadTooLarge,
                "too-large",
                $"The value is {value.Length} bytes long; the maximum is {KeyValueStore.MaxValueBytes}."
            );
        }

        RequireVersion(request.IfVersion);
        var answer = await StoreOf(context, silo).PutAsync(key, value, request.IfVersion, cancelled);
        return answer.Result.Status == KeyValueStatus.Written
            ? TypedResults.Ok(new EntryWritten(key, answer.Result.Version).With(answer))
            : Refuse(key, answer);
    }

    private static async Task<IResult> GetAsync(
        [Description(KeyDescription)] string key,
        HttpContext context,
        SiloServices silo,
        CancellationToken cancelled,
        [Description(OrderedDescription)] bool ordered = false
    )
    {
        key = KeyInPath.Read(context, key);
        var answer = await StoreOf(context, silo).GetAsync(key, ordered, cancelled);
        if (answer.Result.Status != KeyValueStatus.Found)
            return Refuse(key, answer);
        var (text, base64) = Show(answer.Result.Value);
        return TypedResults.Ok(new EntryRead(key, text, base64, answer.Result.Version).WithRead(answer));
    }

    private static async Task<IResult> DeleteAsync(
        [Description(KeyDescription)] string key,
        long? ifVersion,
        HttpContext context,
        SiloServices silo,
        CancellationToken cancelled
    )
    {
        key = KeyInPath.Read(context, key);
        RequireVersion(ifVersion);
        var answer = await StoreOf(context, silo).DeleteAsync(key, ifVersion, cancelled);
        return answer.Result.Status == KeyValueStatus.Deleted
            ? TypedResults.Ok(new EntryDeleted(key, answer.Result.Version).With(answer))
            : Refuse(key, answer);
    }

    private static async Task<IResult> IncrementAsync(
        [Description(KeyDescription)] string key,
        IncrementRequest? request,
        HttpContext context,
        SiloServices silo,
        CancellationToken cancelled
    )
    {
        key = KeyInPath.Read(context, key);
        var by = NullInput.CheckBody(request, context)?.By ?? 1;
        var answer = await StoreOf(context, silo).IncrementAsync(key, by, cancelled);
        if (answer.Result.Status != KeyValueStatus.Written)
            return Refuse(key, answer);
        return long.TryParse(answer.Result.Value.Span, out var number)
            ? TypedResults.Ok(
                new EntryIncremented(key, JsonSerializer.SerializeToElement(number), answer.Result.Version).With(answer)
            )
            : throw new PbftFaultyClusterException(
                "The cluster says that an increment wrote something that is not a number."
            );
    }

    private static async Task<IResult> ListAsync(
        HttpContext context,
        SiloServices silo,
        CancellationToken cancelled,
        [Description("Only keys that start with this.")] string prefix = "",
        [Description("Only keys after this one. Pass the 'next' value of the previous page.")] string? after = null,
        [Description("The most entries to list: 1 to 1000.")] int limit = 100,
        [Description(OrderedDescription)] bool ordered = false
    )
    {
        if (limit is < 1 or > KeyValueStore.MaxRangeItems)
            throw new BadHttpRequestException($"The limit is {limit}; 1 to {KeyValueStore.MaxRangeItems} is allowed.");
        RequireEncodable(prefix);
        RequireEncodable(after ?? "");
        var answer = await StoreOf(context, silo).ListAsync(prefix, after, limit, ordered, cancelled);
        var items = answer.Result.Items.Select(static item =>
        {
            var (text, base64) = Show(item.Value);
            return new EntryListItem(item.Key, text, base64, item.Version);
        });
        return TypedResults.Ok(new EntryList([.. items], answer.Result.Next).WithRead(answer));
    }

    private static KeyValueClient StoreOf(HttpContext context, SiloServices silo) =>
        new(ReceiptFilter.Track(context, silo.Clients.Http));

    /// <summary>Makes the answer for an operation that the store did not carry out.</summary>
    private static IResult Refuse(string key, KeyValueAnswer answer)
    {
        var refusal = KeyValueRefusal.Of(key, answer.Result);
        return refusal.Code == KeyValueRefusal.NotFound
            ? ProblemMapper.Answer(StatusCodes.Status404NotFound, refusal.Code, refusal.Message)
            : ProblemMapper.Answer(
                StatusCodes.Status409Conflict,
                refusal.Code,
                refusal.Message,
                KeyValuePair.Create("version", (object?)refusal.Version)
            );
    }

    /// <summary>Returns a value as text if it is UTF-8, and as base64 otherwise.</summary>
    private static (string? Text, ReadOnlyMemory<byte>? Base64) Show(ReadOnlyMemory<byte> value) =>
        Utf8.IsValid(value.Span) ? (Encoding.UTF8.GetString(value.Span), null) : (null, value);

    private static void RequireVersion(long? version)
    {
        if (version < 0)
            throw new BadHttpRequestException(
                $"ifVersion is {version}; versions begin at 1, and 0 means that there must be no entry."
            );
    }

    private static void RequireEncodable(string key)
    {
        if (Encoding.UTF8.GetByteCount(key) > KeyValueStore.MaxKeyBytes)
            throw new BadHttpRequestException($"A key may be at most {KeyValueStore.MaxKeyBytes} bytes long.");
    }

    private static async ValueTask<object?> RequireStoreAsync(
        EndpointFilterInvocationContext context,
        EndpointFilterDelegate next
    )
    {
        var cluster = SiloServices.Of(context.HttpContext).Cluster;
        return cluster.Replicates(nameof(KeyValueStore))
            ? await next(context)
            : ProblemMapper.Answer(
                StatusCodes.Status404NotFound,
                "other-service",
                $"This cluster replicates {cluster.Service}, not a key-value store."
            );
    }
}

namespace OrleansPbft.Server;

/// <summary><c>/v1/events</c>: lists recent protocol events, such as view changes, as sentences, or streams new events.</summary>
internal static class EventsApi
{
    private const string EventStream = "text/event-stream";
    private const string LastEventId = "Last-Event-ID";

    public static void MapEventsApi(this IEndpointRouteBuilder endpoints) =>
        endpoints
            .MapGet(EventListDocument.Path, ReadAsync)
            .WithTags("What happened")
            .Produces<EventListDocument>()
            .Produces<string>(StatusCodes.Status200OK, EventStream)
            .ProducesProblem(StatusCodes.Status400BadRequest)
            .ProducesProblem(StatusCodes.Status404NotFound)
            .ProducesProblem(StatusCodes.Status429TooManyRequests)
            .WithSummary(
                "The recent events in words, newest last. A request that accepts text/event-stream gets a stream of new ones."
            )
            .WithDescription(
                $"'limit' is 1 to {ProtocolHistory.EventsKept} ({EventListDocument.LimitDefault}). "
                    + "A stream has 'status' at once and after every change, 'live' every second, "
                    + "'protocol' for each event, and 'trace' for some of the newest traces. "
                    + "'Last-Event-ID' or 'after' resumes after a protocol event, as far as events are kept."
            );

    private static async Task<IResult> ReadAsync(
        HttpContext context,
        SiloServices silo,
        EventStreams streams,
        long? after = null,
        int limit = EventListDocument.LimitDefault
    )
    {
        var history = silo.History;
        if (TracesApi.RefuseWithoutRecorder(history) is { } off)
            return off;
        if (limit is < 1 or > ProtocolHistory.EventsKept)
            throw new BadHttpRequestException($"limit ({limit}) must be 1 to {ProtocolHistory.EventsKept}.");
        if (after < 0)
            throw new BadHttpRequestException("after must be 0, or the number of an event.");
        if (!IsStreamWanted(context.Request))
        {
            var items = after is { } known ? history.EventsAfter(known, limit) : history.NewestEvents(limit);
            return TypedResults.Ok(new EventListDocument(items));
        }

        if (context.Request.Query.ContainsKey(nameof(limit)))
            throw new BadHttpRequestException("A stream has no limit. Leave it out, or ask for JSON.");
        after = LastOf(context.Request) ?? after;
        if (!streams.TryEnter())
            return streams.Refuse(context.Response);
        try
        {
            context.Response.ContentType = EventStream;
            context.Response.Headers.CacheControl = "no-store";
            await streams.SendAsync(context, after ?? history.LastEvent);
            return TypedResults.Empty;
        }
        finally
        {
            streams.Leave();
        }
    }

    private static bool IsStreamWanted(HttpRequest request) =>
        request
            .GetTypedHeaders()
            .Accept.Any(static type =>
                type.MediaType.Equals(EventStream, StringComparison.OrdinalIgnoreCase) && type.Quality is not 0
            );

    private static long? LastOf(HttpRequest request) =>
        request.Headers[LastEventId] is not [{ Length: > 0 } text, ..] ? null
        : long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var id) ? id
        : throw new BadHttpRequestException($"{LastEventId} must be the number of an event.");
}

using System.Net.ServerSentEvents;
using System.Runtime.CompilerServices;
using Microsoft.Net.Http.Headers;

namespace OrleansPbft.Server;

/// <summary><c>/v1/grains</c>: calls replicated grains, and shows their keys, states, events and calls.</summary>
internal static class GrainsApi
{
    public const string EventsRoute = "/v1/grains/{grain}/events";

    private static readonly HttpInput CallId = new(
        InputGuard.IdHeader,
        typeof(string),
        "The call's id. A retry before the id expires returns the first result or failure.",
        IsHeader: true
    );

    private static readonly JsonSerializerOptions EventJson = new(GrainClient.Json)
    {
        Converters = { new PortableJsonConverter() },
    };

    public static void MapGrainsApi(this IEndpointRouteBuilder endpoints)
    {
        var grains = endpoints.MapGroup("/v1/grains").WithTags("Replicated grains");
        var calls = grains.MapGroup("").WithMetadata(CallId);
        ReceiptFilter
            .AddTo(calls.MapPost("", CallAsync))
            .AllowApplication()
            .Produces<OperationAnswer>()
            .ProducesOrderingProblems()
            .WithSummary(
                "Calls a replicated grain. With an id, the call can be repeated before the id expires, and then returns the first result or failure."
            )
            .WithDescription(
                "'args' is an object by parameter name, or an array in the parameters' current order. A number or a time with more digits than its type holds is refused."
            );
        ReceiptFilter
            .AddTo(calls.MapPost("/{grain}/{method}", CallByNameAsync))
            .AllowApplication()
            .Produces<OperationAnswer>()
            .ProducesOrderingProblems();
        grains
            .MapGet("", static (SiloServices silo) => TypedResults.Ok(silo.GrainClasses.Contracts))
            .AllowApplication()
            .Produces<GrainContract[]>()
            .WithSummary("Lists the types of replicated grains of this silo, and their methods.");

        var data = endpoints.MapGroup("/v1/grains").WithTags("Replicated grains").AddEndpointFilter(RequireGrainsAsync);
        data.MapCallerApi();
        data.MapGet("/calls", ListCalls)
            .WithMetadata(OperatorLog.Polled)
            .WithSummary(
                $"The last {GrainMonitor.Kept} writes and as many ordered reads at this silo, newest first, with their callers, nested calls, steps and errors. Only the first {GrainOperation.MaxTracedInBatch} of each batch are kept."
            )
            .WithDescription("Each has its first 100 grain calls.");
        data.MapGet("/domains", static (SiloServices silo) =>
                TypedResults.Ok(DomainDocument.AllOf(silo.Cluster.RoleAuthority))
            )
            .WithSummary("The organisations' domains, with their role authorities and the roles that these may give.");
        data.MapGet("/clients", static (GrainCaller caller, string? after) =>
                caller.ReadAsync(GrainCall.ListClients(after ?? ""))
            )
            .Produces<ClientInfo[]>()
            .WithSummary(
                "The named clients after an id, as this silo's replica stores them. An empty page ends the list."
            )
            .WithDescription("The history of the grain type '~names', with a domain as its key, lists the changes.");
        data.MapGet("/outcome", GetOutcomeAsync)
            .AllowApplication()
            .Produces<CallIdOutcome>()
            .WithSummary(
                "Whether the call with an id is done, has failed, or is not recorded. This never runs the call."
            );
        data.MapOutcomeSearchApi();
        data.MapGet("/profile", static (SiloServices silo) => TypedResults.Ok(silo.GrainClasses.Profiler.Snapshot()))
            .WithSummary("The calls, time, steps and bytes written of each grain method, since this silo has started.");
        data.MapGet("/{grain}/keys", static (GrainCaller caller, string grain, string? after, int limit = 100) =>
                caller.ReadAsync(GrainCall.ListKeys(grain, after, limit))
            )
            .AllowApplication()
            .Produces<KeyPage>()
            .WithSummary("A page of the keys of a grain type.");
        data.MapStatesApi();
        data.MapIndexesApi();
        data.MapGet("/{grain}/migration", static (GrainCaller caller, string grain, string? after) =>
                caller.ReadAsync(GrainCall.GetMigrationStatus(grain, after))
            )
            .AllowApplication()
            .Produces<MigrationStatus>()
            .WithSummary("How far the grains of a type are migrated, and a page of those that have failed.")
            .WithDescription(
                "A page has up to 20. All but the operator need the right to read the keys, and see the errors only if they may read all states."
            );
        data.MapGet("/{grain}/entries", ReadEntriesAsync)
            .AllowApplication()
            .Produces<EntryPageDocument>()
            .WithSummary("A page of one of a grain's durable collections.")
            .WithDescription("The range parameters select the collection's keys.");
        data.MapGet("/{grain}/entries/{collection}", ReadEntriesAsync)
            .AllowApplication()
            .Produces<EntryPageDocument>()
            .WithSummary("A page of one of a grain's durable collections, at a path that a schema can describe.");
        data.MapGet("/{grain}/events", WatchAsync)
            .AllowApplication()
            .Produces<string>(contentType: "text/event-stream")
            .WithSummary(
                "The events of a grain type or of one grain as server-sent events, each confirmed by f + 1 replicas."
            )
            .WithDescription(
                "The class must let the user, or else the silo's key, read them with '[AllowRead]'. 'after' or the header 'Last-Event-ID' is the position to resume after. "
                    + "A failure in the stream is an event of the type 'failure', after which the stream ends."
            );
    }

    /// <exception cref="BadHttpRequestException">The silo has no such class.</exception>
    public static GrainClass RequireClass(SiloServices silo, string grain) =>
        silo.GrainClasses.Find(grain)
        ?? throw new BadHttpRequestException($"There is no grain '{grain}' here. GET /v1/grains lists all.");

    private static GrainOperationTrace[] ListCalls(SiloServices silo, long? sequence)
    {
        var operations = Array.FindAll(silo.GrainMonitor.Operations, operation =>
            sequence is null || operation.Sequence == sequence
        );

        // The names are looked up here, because a trace must not make a call read more rows.
        var clients = operations.Select(static operation => operation.Calls[0].Client).OfType<ClientId>().Distinct();
        var names = silo.Nodes.TryInspect(
            (ReplicatedGrainService grains) => clients.ToDictionary(static client => client, grains.FindName)
        );
        return Array.ConvertAll(operations, operation =>
            operation.Calls[0] is { Client: { } client, User: var user }
                ? operation with
                {
                    Caller = user ?? names?[client] ?? $"{client}",
                }
                : operation
        );
    }

    private static Task<IResult> GetOutcomeAsync(
        GrainCaller caller,
        [Description("The call's id.")] string id,
        [Description("The name or the id of the key that has signed the call; by default the silo's.")] string? client,
        [Description("The user for whom that key has called; by default the request's own user.")] string? user
    ) => caller.ReadAsync(GrainCall.GetOutcome(id, client ?? (caller.IsOperator ? $"{caller.Client.Id}" : null), user));

    private static Task<IResult> ReadEntriesAsync(
        GrainCaller caller,
        string grain,
        string key,
        string collection,
        [AsParameters] RangeParameters range,
        string? after,
        int limit = 100
    )
    {
        var query = new EntryQuery(collection, range.ToQuery(), after, limit);
        return caller.ReadAsync(GrainCall.ReadEntries(grain, key, query), grains =>
            grains.CopyEntries(new(grain, key), query)
        );
    }

    private static async Task<IResult> WatchAsync(
        HttpContext http,
        GrainCaller caller,
        IHostApplicationLifetime lifetime,
        string grain,
        string? key,
        string? after
    )
    {
        after = http.Request.Headers["Last-Event-ID"] is [{ Length: > 0 } last, ..] ? last : after;
        EventPosition? position =
            after is null or "" ? null
            : EventPosition.TryParse(after, out var parsed) ? parsed
            : throw new BadHttpRequestException("after must be the position of an event, such as 128.3.0.");
        var client = new GrainClient(caller.Client);
        // Read once before the stream begins, so that a refusal gets an HTTP error status. A browser does not reconnect
        // after such a status.
        if (
            await client.ReadAsync<EventPage>(GrainCall.ReadEvents(grain, key, position), http.RequestAborted) is
            { IsExpired: true } expired
        )
            return ProblemMapper.Answer(
                StatusCodes.Status410Gone,
                "events-expired",
                PbftEventsExpiredException.Of(grain, expired).Message
            );
        OperationLimiter.Release(http);
        return TypedResults.ServerSentEvents(
            StreamAsync(client, grain, key, position, EndOfStream(http, lifetime.ApplicationStopping))
        );
    }

    /// <summary>Ends a user's stream with its token. No timer is longer than some weeks, and the listener can resume.</summary>
    private static CancellationToken EndOfStream(HttpContext http, CancellationToken stopping)
    {
        if (http.Features.Get<Login>() is not { } login)
            return stopping;
        var time = SiloServices.Of(http).Time;
        var left = Math.Clamp((login.Expires - time.GetUtcNow()).Ticks, 0, TimeSpan.TicksPerDay);
        var end = new CancellationTokenSource(TimeSpan.FromTicks(left), time);
        http.Response.RegisterForDispose(end);
        http.Response.RegisterForDispose(stopping.Register(end.Cancel));
        return end.Token;
    }

    private static async IAsyncEnumerable<SseItem<string>> StreamAsync(
        GrainClient client,
        string grain,
        string? key,
        EventPosition? after,
        [EnumeratorCancellation] CancellationToken stop
    )
    {
        await using var pages = client.WatchAsync(grain, key, after, stop).GetAsyncEnumerator(stop);
        for (var isFirst = true; ; isFirst = false)
        {
            var next = pages.MoveNextAsync().AsTask();
            await ((Task)next).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (next.Exception?.InnerException is PbftException failure)
                yield return new(failure.Message, "failure");
            if (next.IsCanceled || next.Exception?.InnerException is PbftException || !await next)
                yield break;
            var page = pages.Current;
            foreach (var published in page.Events)
                yield return new(JsonSerializer.Serialize(published with { Stored = null, Retired = null }, EventJson))
                {
                    EventId = $"{after = published.Position}",
                };
            // The listener resumes from the last id that it got. A quiet grain's position can change without an event.
            // An empty page follows each long poll that has timed out, and so is the stream's heartbeat.
            if (isFirst || page.Events.Count == 0 || page.Position != after)
                yield return new($"{page.Position}", "position") { EventId = $"{after = page.Position}" };
        }
    }

    public static ValueTask<object?> RequireGrainsAsync(
        EndpointFilterInvocationContext invocation,
        EndpointFilterDelegate next
    )
    {
        var silo = SiloServices.Of(invocation.HttpContext);
        if (!silo.Cluster.Replicates(GrainCall.Service))
            return new(
                ProblemMapper.Answer(
                    StatusCodes.Status404NotFound,
                    "other-service",
                    "This cluster has no replicated grains. See 'pbft docs grains'."
                )
            );
        if (invocation.HttpContext.GetRouteValue("grain") is string grain && silo.GrainClasses.Find(grain) is null)
            GrainClient.RefuseUnlessStream(grain);
        return next(invocation);
    }

    /// <summary>Handles the per-method routes that <see cref="GrainOperations"/> adds to the OpenAPI document.</summary>
    private static Task<IResult> CallByNameAsync(
        string grain,
        string method,
        [Description("The grain's key.")] string key,
        Dictionary<string, JsonElement>? arguments,
        GrainCaller caller,
        SiloServices silo,
        HttpContext http,
        CancellationToken cancelled
    )
    {
        try
        {
            var given = NullInput.CheckBody(arguments, http) ?? [];
            var named = silo.GrainClasses.Get(grain).Get(method).Method.NameArguments(given);
            return CallAsync(new(grain, key, method, named), caller, silo, http, cancelled);
        }
        catch (OperationRejectedException refusal)
        {
            throw new BadHttpRequestException(refusal.Message, refusal);
        }
    }

    /// <summary>Keeps a secret that was posted by mistake from the other members.</summary>
    private static async Task RefusePlaintextAsync(GrainCall call, GrainClass grain, GrainMethod method)
    {
        try
        {
            await new SealedParameters(SchemaBuilder.DescribeCall(grain, method.Name)).SealAsync(call, seal: null);
        }
        catch (PbftSealingException refusal)
        {
            throw new BadHttpRequestException(refusal.Message, refusal);
        }
    }

    private static async Task<IResult> CallAsync(
        GrainCall call,
        GrainCaller caller,
        SiloServices silo,
        HttpContext http,
        CancellationToken cancelled
    )
    {
        OperatorLog.SetSubject(http, $"{call.Call} of {call.Grain}/{call.Key}");
        if (call.User is not null)
            throw new BadHttpRequestException($"Name the user in the header {GrainCaller.Header}, not in the body.");
        if (http.Request.Headers[CallId.Name] is [var header])
        {
            // The IETF's draft has quotes, and most clients send none. Without them, a backslash is part of the id.
            var id = HeaderUtilities.IsQuoted(header) ? $"{HeaderUtilities.UnescapeAsQuotedString(header)}" : header;
            if (call.Id is not null && call.Id != id)
                throw new BadHttpRequestException(
                    $"The body's id differs from the header {CallId.Name}. Send only one of them."
                );
            call = call with { Id = id };
        }

        var method = RequireClass(silo, call.Grain).Find(call.Call)?.Method
            ?? throw new BadHttpRequestException(
                $"The grain {call.Grain} has no method '{call.Call}'. GET /v1/grains lists all."
            );
        // The observer would be one of the silo's key, so the silo would deliver its calls into its own Orleans cluster.
        if (method.TakesObservers && !Caller.Of(http).IsOperator)
            throw new BadHttpRequestException(
                $"{call.Grain}.{call.Call} takes an observer, which HTTP cannot offer. Read the grain's events instead."
            );
        if (call.Args.Any(static argument => ServiceJson.IsTooDeep(argument.Json.Span)))
            throw new BadHttpRequestException(ServiceJson.TooDeep);
        if (method.TakesSealed)
            await RefusePlaintextAsync(call, RequireClass(silo, call.Grain), method);
        // Get the client only after the grain was found, because creating the client requires a cluster with replicated
        // grains.
        GrainAnswer answer;
        try
        {
            answer = await new GrainClient(ReceiptFilter.Track(http, caller.Client)).AskAsync(
                call,
                method.IsReadOnly,
                cancelled
            );
        }
        // The caller repeats the call, because only the caller knows how long it can wait.
        catch (PbftException failure) when (call.Id is not null && !failure.IsFinal)
        {
            throw CallRetry.ToUnknown(call.Id, failure);
        }

        return TypedResults.Ok(
            new OperationAnswer
            {
                Answer = answer.Value,
                View = answer.View.Number,
                Sequence = answer.Sequence.Value,
                Replicas = answer.Replicas.ToIndexes(),
            }
        );
    }
}

using Microsoft.AspNetCore.Diagnostics;
using Microsoft.AspNetCore.Mvc;

namespace OrleansPbft.Server;

/// <summary>Turns exceptions and errors into problem details (RFC 9457). Only this class maps them to status codes.</summary>
/// <remarks>
/// The property <c>code</c> is machine-readable. <c>mayHaveExecuted</c> is true if the operation may have executed in
/// spite of the error. The elements below become docs/reference/errors.md.
/// </remarks>
/// <error status="400" codes="malformed rejected unknown-mode">
/// The request, the operation or the fault to inject is invalid, a call writes too much, or the state is full.
/// </error>
/// <error status="401" codes="token-required token-wrong">
/// The request needs the silo's token (see <c>pbft docs http-security</c>).
/// </error>
/// <error status="403" codes="forbidden">
/// The caller lacks a role or the right to read, the silo may not act for this user, or the grain threw an
/// <c>UnauthorizedAccessException</c>.
/// </error>
/// <error status="403" codes="operator-only">The token of an application, a user or a client does not reach this path.</error>
/// <error status="403" codes="faults-disabled">Fault injection is disabled.</error>
/// <error status="403" codes="no-token">The API is open only to the silo's own machine.</error>
/// <error status="403" codes="cross-site">The request came from a web page of another site.</error>
/// <error status="404" codes="not-found">The path or the entry does not exist.</error>
/// <error status="404" codes="other-service">The cluster does not replicate this service.</error>
/// <error status="404" codes="local-cluster">A local cluster has no members and no epochs.</error>
/// <error status="404" codes="no-ledger">The cluster keeps no ledger. Nothing was sent to the replicas.</error>
/// <error status="405 415" codes="malformed">
/// The path does not support the method, or the body's media type, charset or encoding.
/// </error>
/// <error status="409" codes="call-id-conflict">As <c>PbftCallIdConflictException</c>.</error>
/// <error status="409" codes="result-dropped">
/// The operation was executed once, but its result is not retained. Do not send it again.
/// </error>
/// <error status="409" codes="no-state">This silo has no certified state to back up. Ask another member.</error>
/// <error status="409" codes="stale-backup">
/// This silo's certified state is behind, or the cluster does not reply. Ask another member, or pass <c>allowStale</c>.
/// </error>
/// <error status="409" codes="federation">
/// A client tried to reach a federation through one silo. Connect to all replicas, with a client folder.
/// </error>
/// <error status="409" codes="other-key">The silo's voting key does not match the fingerprint.</error>
/// <error status="409" codes="conflict not-a-number overflow">
/// The entry has another version, is not a number, or would overflow. Nothing changed. <c>version</c> is its current
/// version.
/// </error>
/// <error status="410" codes="events-expired">As <c>PbftEventsExpiredException</c>.</error>
/// <error status="413" codes="too-large">
/// The request exceeds <c>MaxRequestBytes</c>, or a value exceeds 65,536 bytes.
/// </error>
/// <error status="421" codes="wrong-host">The silo does not know the request's host name.</error>
/// <error status="422" codes="not-agreed not-finished failed">
/// The replicas did not agree on the grain call, or could not finish it, or the service failed at all replicas. Nothing
/// changed. After <c>not-finished</c>, a later attempt may succeed.
/// </error>
/// <error status="429" codes="busy outcome-unknown">
/// Too many requests are waiting. <c>Retry-After</c> says how long to wait.
/// </error>
/// <error status="500" codes="failure">The silo failed, and its log says why. The outcome is unknown.</error>
/// <error status="503" codes="repairing">
/// The request reads this silo's replica, which is repairing its state. Ask another member, or try later.
/// </error>
/// <error status="503" codes="provider-unreachable">The silo cannot fetch the keys of its OpenID Connect provider.</error>
/// <error status="503" codes="index-not-ready">As <c>PbftIndexNotReadyException</c>.</error>
/// <error status="503" codes="migration-pending">As <c>PbftMigrationPendingException</c>.</error>
/// <error status="503" codes="outcome-unknown">
/// Repeat the grain call with the same id. <c>detail</c> says how this attempt ended.
/// </error>
/// <error status="503" codes="no-quorum session-lost unreachable unavailable">
/// The silo got no result on which f + 1 replicas agree. <c>mayHaveExecuted</c> says whether the operation may have
/// taken effect.
/// </error>
internal sealed class ProblemMapper : IExceptionHandler, IProblemDetailsWriter
{
    /// <summary>Limits the silo's own messages. The replicas limit theirs, and those of grains.</summary>
    private const int MaxDetailChars = 600;

    /// <summary>ASP.NET Core's writer comes first, but declines a caller that does not accept JSON.</summary>
    bool IProblemDetailsWriter.CanWrite(ProblemDetailsContext context) => true;

    ValueTask IProblemDetailsWriter.WriteAsync(ProblemDetailsContext context) =>
        context.HttpContext.RequestServices.GetServices<IProblemDetailsWriter>().First().WriteAsync(context);

    public async ValueTask<bool> TryHandleAsync(
        HttpContext context,
        Exception exception,
        CancellationToken cancellationToken
    )
    {
        switch (exception)
        {
            case BadHttpRequestException { StatusCode: StatusCodes.Status413PayloadTooLarge }
            or ArgumentException { ParamName: "operations" }: // the client refuses to send it
                await WriteAsync(
                    context,
                    StatusCodes.Status413PayloadTooLarge,
                    "too-large",
                    $"{TooLarge} In bytes, this cluster allows {SiloServices.Of(context).Cluster.Options.MaxRequestBytes}."
                );
                return true;
            case BadHttpRequestException malformed:
                await WriteAsync(
                    context,
                    malformed.StatusCode,
                    malformed.StatusCode == StatusCodes.Status403Forbidden ? "forbidden" : "malformed",
                    ErrorText.Abridge(DescribeMalformed(malformed), MaxDetailChars)
                );
                return true;
            case PbftException failure:
                if (AsBusy(failure) is { } busy)
                    context.Response.Headers.RetryAfter = SecondsOf(busy.RetryAfter);
                await WriteAsync(
                    context,
                    StatusOf(failure),
                    IsForbidden(failure) ? "forbidden" : failure.Code,
                    failure.Message,
                    failure.MayHaveExecuted,
                    (failure as PbftOperationException)?.Details
                );
                return true;
            case DamagedStateException:
                await WriteAsync(
                    context,
                    StatusCodes.Status503ServiceUnavailable,
                    "repairing",
                    "This silo's replica is repairing its state. Ask another member, or try again when /health/ready answers 200."
                );
                return true;
            case OrleansException or TimeoutException:
                var detail =
                    $"The silo of the replica {(exception is TimeoutException ? "does not answer" : "cannot be reached")}. It may be stopping, or gone.";
                await WriteAsync(
                    context,
                    StatusCodes.Status503ServiceUnavailable,
                    "unavailable",
                    detail,
                    mayHaveExecuted: true
                );
                return true;
            default:
                return false; // a defect of the silo, which is logged and answered with 500
        }
    }

    public static async Task WriteAsync(
        HttpContext context,
        int status,
        string code,
        string detail,
        bool? mayHaveExecuted = null,
        ExceptionDetails? thrown = null
    )
    {
        var problem = Describe(status, code, detail, mayHaveExecuted);
        if (thrown is not null)
            (problem.Extensions["exception"], problem.Extensions["fields"]) = (thrown.ClassName, thrown.Fields);
        context.Response.StatusCode = status;
        await context
            .RequestServices.GetRequiredService<IProblemDetailsService>()
            .WriteAsync(new() { HttpContext = context, ProblemDetails = problem });
    }

    public static IResult Answer(
        int status,
        string code,
        string detail,
        params ReadOnlySpan<KeyValuePair<string, object?>> more
    )
    {
        var problem = Describe(status, code, ErrorText.Abridge(detail, MaxDetailChars), mayHaveExecuted: null);
        foreach (var (name, value) in more)
            problem.Extensions[name] = value;
        return TypedResults.Problem(problem);
    }

    /// <summary>Answers a request with several effects that has failed after some of them.</summary>
    /// <param name="summary">Says what has run.</param>
    /// <param name="done">The member that a complete answer would have, with what has run.</param>
    public static IResult EndedEarly(PbftException failure, string summary, KeyValuePair<string, object?> done) =>
        Answer(
            StatusOf(failure),
            failure.Code,
            $"{summary} {failure.Message}",
            KeyValuePair.Create("mayHaveExecuted", (object?)true),
            done
        );

    private static ProblemDetails Describe(int status, string code, string detail, bool? mayHaveExecuted)
    {
        var problem = new ProblemDetails
        {
            Status = status,
            Detail = detail,
            Extensions = { ["code"] = code },
        };
        if (mayHaveExecuted is { } may)
            problem.Extensions["mayHaveExecuted"] = may;
        return problem;
    }

    /// <summary>
    /// Adds an error code and a description to problems that the framework has generated. If the replicas have ordered
    /// the failed operation, also adds its index in the ledger and any requested receipt.
    /// </summary>
    public static void Complete(ProblemDetailsContext context)
    {
        var problem = context.ProblemDetails;
        var (code, detail) = problem.Status switch
        {
            StatusCodes.Status404NotFound => (
                "not-found",
                $"There is nothing at this path. {HintFor($"{context.HttpContext.Request.Path}")}{HttpApi.OpenApiPath} lists all paths."
            ),
            StatusCodes.Status405MethodNotAllowed => (
                "malformed",
                $"This path does not allow this method. {HttpApi.OpenApiPath} lists all methods."
            ),
            StatusCodes.Status413PayloadTooLarge => ("too-large", TooLarge),
            StatusCodes.Status415UnsupportedMediaType => (
                "malformed",
                "The body must be JSON. Send it with Content-Type: application/json."
            ),
            StatusCodes.Status500InternalServerError => (
                "failure",
                "The silo failed, and its log says why. It is unknown whether an operation was executed."
            ),
            _ => (problem.Status == StatusCodes.Status400BadRequest ? "malformed" : "failure", null),
        };
        problem.Detail ??= detail;
        problem.Extensions.TryAdd("code", code);
        if (HasCallId(context.HttpContext))
            problem.Extensions.TryAdd("mayHaveExecuted", true);
        if (context.HttpContext.Features.Get<ReceiptFilter>() is not { } ordered)
            return;
        if (ordered.LedgerIndex is { } index)
            problem.Extensions["ledgerIndex"] = index;
        if ((ordered.Receipt ?? ordered.ReceiptProblem) is { } text)
            problem.Extensions[ordered.Receipt is null ? "receiptProblem" : "receipt"] = text;
    }

    private static string HintFor(string path) =>
        path.StartsWith(KeyInPath.Prefix, StringComparison.OrdinalIgnoreCase) ? $"{KeyInPath.SlashRule} "
        : IGrainsModule.Deployed is null ? "This silo has no replicated grains, and none of their paths. "
        : "";

    /// <summary>The error for a body or an operation that is too large.</summary>
    public const string TooLarge = "The request is larger than this cluster's MaxRequestBytes allows.";

    // The framework's message names the parameter. The JSON reader's message says where in the body the problem is, but
    // also names .NET types, which mean nothing to the caller.
    private static string DescribeMalformed(BadHttpRequestException malformed)
    {
        if (malformed.Message.StartsWith("Implicit body inferred", StringComparison.Ordinal))
            return "This path needs a JSON object as its body.";
        if (malformed.InnerException is not JsonException json)
            return malformed.Message;
        if (json.Message.StartsWith("The maximum configured depth", StringComparison.Ordinal))
            return ServiceJson.TooDeep;
        var place = json.Path is null
            ? ""
            : $" at {json.Path}, line {json.LineNumber + 1}, byte {json.BytePositionInLine}";
        return $"The body is not the JSON expected here{place}: {DescribeReason(json.Message)}";
    }

    private static string DescribeReason(string message)
    {
        if (message.StartsWith("The JSON value could not be converted", StringComparison.Ordinal))
            return "the value has the wrong type.";
        foreach (
            var end in (ReadOnlySpan<string>)[" Path: $", " to any .NET member", " encountered during deserialization"]
        )
        {
            var index = message.IndexOf(end, StringComparison.Ordinal);
            if (index >= 0)
                return message[..index].TrimEnd('.') + ".";
        }

        return message;
    }

    private static int StatusOf(PbftException failure) =>
        failure switch
        {
            _ when IsForbidden(failure) => StatusCodes.Status403Forbidden,
            PbftOperationException { Status: ExecutionStatus.Rejected } => StatusCodes.Status400BadRequest,
            PbftOperationException => StatusCodes.Status422UnprocessableEntity,
            PbftCallIdConflictException or PbftResultDroppedException => StatusCodes.Status409Conflict,
            _ when AsBusy(failure) is not null => StatusCodes.Status429TooManyRequests,
            _ => StatusCodes.Status503ServiceUnavailable,
        };

    private static PbftBusyException? AsBusy(PbftException failure) =>
        (failure is PbftOutcomeUnknownException ? failure.InnerException : failure) as PbftBusyException;

    /// <summary>True for a grain call with an id, of which another attempt may have run although this one was refused.</summary>
    private static bool HasCallId(HttpContext http) =>
        http.Request.Headers.ContainsKey(InputGuard.IdHeader)
        && (http.Features.Get<IExceptionHandlerFeature>()?.Endpoint ?? http.GetEndpoint())
            ?.Metadata.OfType<HttpInput>()
            .Any(static input => input.Name == InputGuard.IdHeader) == true;

    private static bool IsForbidden(PbftException failure) =>
        (failure as PbftOperationException)?.Details?.ClassName == typeof(UnauthorizedAccessException).FullName;

    private static string SecondsOf(TimeSpan wait) =>
        Math.Max(1, (long)Math.Ceiling(wait.TotalSeconds)).ToString(CultureInfo.InvariantCulture);
}

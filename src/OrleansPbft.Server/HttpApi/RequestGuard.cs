using Microsoft.AspNetCore.Authorization;

namespace OrleansPbft.Server;

/// <summary>
/// Refuses HTTP requests that the caller may not make, and says what would help. <see cref="Caller"/> knows who the
/// caller is.
/// </summary>
/// <remarks>
/// The silo reads and writes for its callers with its own client key. So every endpoint is for the operator alone,
/// unless it is marked with <c>AllowAnonymous</c>.
/// </remarks>
internal static class RequestGuard
{
    /// <summary>Lets a request through, or answers with the reason for the refusal.</summary>
    public static Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        var caller = Caller.Of(context);
        // The TLS port offers only the endpoints for peers and PBFT clients, which make their own checks.
        if (caller.IsOverTls)
            return next(context);
        if (caller.AsksByForeignName)
        {
            return ProblemMapper.WriteAsync(
                context,
                StatusCodes.Status421MisdirectedRequest,
                "wrong-host",
                "This silo does not know the host name in the request. Use its address, or http://localhost on its machine, or add the name to Pbft:Http:Hosts."
            );
        }

        if (caller.IsForeignPage && MayChangeSomething(context.Request))
        {
            return ProblemMapper.WriteAsync(
                context,
                StatusCodes.Status403Forbidden,
                "cross-site",
                "This request came from a page of another site. Only the silo's own page and programs may change something."
            );
        }

        return caller.IsOperator || context.GetEndpoint()?.Metadata.GetMetadata<IAllowAnonymous>() is not null
            ? next(context)
            : RefuseAsync(context, caller.HasWrongToken);
    }

    // A browser lets another site's page send requests, and only hides the responses. That protects plain reads. It
    // does not protect writes, WebSocket upgrades, or reads that the replicas order and record like writes.
    private static bool MayChangeSomething(HttpRequest request) =>
        !(
            HttpMethods.IsGet(request.Method)
            || HttpMethods.IsHead(request.Method)
            || HttpMethods.IsOptions(request.Method)
        )
        || request.Headers.Upgrade.Count > 0
        || IsSet(request, "ordered")
        || IsSet(request, ReceiptFilter.Parameter);

    private static bool IsSet(HttpRequest request, string name) =>
        bool.TryParse(request.Query[name], out var isSet) && isSet;

    private static Task RefuseAsync(HttpContext context, bool hasWrongToken)
    {
        if (context.RequestServices.GetRequiredService<OperatorAccess>().Token.Length == 0)
        {
            return ProblemMapper.WriteAsync(
                context,
                StatusCodes.Status403Forbidden,
                "no-token",
                "This is only for the silo's operator. No token is set, so the operator must be on its machine. To use it from elsewhere, set Pbft:Http:Token."
            );
        }

        context.Response.Headers.WWWAuthenticate = "Bearer realm=\"OrleansPbft\"";
        return ProblemMapper.WriteAsync(
            context,
            StatusCodes.Status401Unauthorized,
            hasWrongToken ? "token-wrong" : "token-required",
            hasWrongToken
                ? "This is not the silo's token."
                : "This needs the silo's token (Pbft:Http:Token), in the header Authorization: Bearer."
        );
    }
}

using OrleansPbft.Links;

namespace OrleansPbft.Silo.Api;

/// <summary>
/// Refuses HTTP requests that the caller may not make, and says what would help. <see cref="Caller"/> knows who the
/// caller is.
/// </summary>
/// <remarks>
/// The silo signs the operations of its callers with its own client key. So only operators may submit operations.
/// </remarks>
internal static class RequestGuard
{
    /// <summary>Lets a request through, or answers with the reason for the refusal.</summary>
    public static Task InvokeAsync(HttpContext context, RequestDelegate next)
    {
        var caller = Caller.Of(context);
        // Peers and clients of a federation prove who they are, and this port serves nothing else.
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

        var request = context.Request;
        var isUpgrade =
            HttpMethods.IsConnect(request.Method)
            || (HttpMethods.IsGet(request.Method) && request.Headers.Upgrade.Count > 0);
        var isRead =
            HttpMethods.IsGet(request.Method)
            || HttpMethods.IsHead(request.Method)
            || HttpMethods.IsOptions(request.Method);
        var isOrdered = (!isRead && !isUpgrade) || (bool.TryParse(request.Query["ordered"], out var asked) && asked);
        if ((isUpgrade || isOrdered) && caller.IsForeignPage)
        {
            return ProblemMapper.WriteAsync(
                context,
                StatusCodes.Status403Forbidden,
                "cross-site",
                "This request came from a page of another site. Only the silo's own page and programs may change something."
            );
        }

        // Clients at the client port sign their own requests, so they need not be operators.
        return isOrdered && !caller.IsOperator
            ? RefuseAsync(context, caller.HasWrongToken, "change something")
            : next(context);
    }

    /// <summary>An endpoint filter for reads that only operators may make.</summary>
    public static async ValueTask<object?> RequireOperatorAsync(
        EndpointFilterInvocationContext invocation,
        EndpointFilterDelegate next
    )
    {
        var caller = Caller.Of(invocation.HttpContext);
        if (caller.IsOperator)
            return await next(invocation);
        await RefuseAsync(invocation.HttpContext, caller.HasWrongToken, "read grains");
        return Results.Empty;
    }

    private static Task RefuseAsync(HttpContext context, bool hasWrongToken, string action)
    {
        if (context.RequestServices.GetRequiredService<OperatorAccess>().Token.Length == 0)
        {
            return ProblemMapper.WriteAsync(
                context,
                StatusCodes.Status403Forbidden,
                "no-token",
                $"Only the operator may {action} at this silo. No token is set, so the operator must be on its machine. To do it from elsewhere, set Pbft:Http:Token."
            );
        }

        context.Response.Headers.WWWAuthenticate = "Bearer realm=\"OrleansPbft\"";
        return ProblemMapper.WriteAsync(
            context,
            StatusCodes.Status401Unauthorized,
            hasWrongToken ? "token-wrong" : "token-required",
            hasWrongToken
                ? "This is not the silo's token."
                : $"To {action} at this silo, send its token (Pbft:Http:Token) in the header: Authorization: Bearer and the token."
        );
    }
}

using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.OpenApi;
using Microsoft.OpenApi;

namespace OrleansPbft.Server;

/// <summary>
/// Refuses HTTP requests that the caller may not make, and suggests a remedy. <see cref="Caller"/> determines who the
/// caller is. An operator reaches an endpoint that is not public only through <see cref="OperatorLog"/>.
/// </summary>
/// <remarks>
/// The silo reads and writes for its callers with its own client key. So every endpoint is for the operator alone,
/// unless it is marked with <c>AllowAnonymous</c> or <see cref="AllowApplication"/>.
/// </remarks>
internal static class RequestGuard
{
    private const string OperatorScheme = "operatorToken";
    private const string ApplicationScheme = "applicationToken";

    /// <summary>
    /// Lets the application's token reach an endpoint. Its handler must not read this silo's replica for that caller, or
    /// use the rights that the silo's key has as a member or an authority.
    /// </summary>
    public static TBuilder AllowApplication<TBuilder>(this TBuilder endpoint)
        where TBuilder : IEndpointConventionBuilder => endpoint.WithMetadata(new ForApplication());

    /// <summary>Adds the tokens that reach a route to its description.</summary>
    public static Task DescribeAsync(
        OpenApiOperation operation,
        OpenApiOperationTransformerContext context,
        CancellationToken _
    )
    {
        var metadata = context.Description.ActionDescriptor.EndpointMetadata;
        string[] schemes =
            metadata.OfType<IAllowAnonymous>().Any() ? []
            : metadata.OfType<ForApplication>().Any() ? [ApplicationScheme, OperatorScheme]
            : [OperatorScheme];
        operation.Security =
        [
            .. schemes.Select(scheme => new OpenApiSecurityRequirement { [new(scheme, context.Document)] = [] }),
        ];
        return Task.CompletedTask;
    }

    /// <summary>Adds the schemes to which <see cref="DescribeAsync"/> refers.</summary>
    public static void DescribeTokens(OpenApiDocument document)
    {
        Add(ApplicationScheme, "Pbft:Http:ApplicationToken. It reaches only grains, under their rules of access.");
        Add(OperatorScheme, "Pbft:Http:Token. If the silo has none, programs on its machine need none.");

        void Add(string name, string description) =>
            document.AddComponent(
                name,
                new OpenApiSecurityScheme
                {
                    Type = SecuritySchemeType.Http,
                    Scheme = "bearer",
                    Description = description,
                }
            );
    }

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

        var metadata = context.GetEndpoint()?.Metadata;
        if (metadata?.GetMetadata<IAllowAnonymous>() is not null)
            return next(context);
        if (caller.IsOperator)
            return LogOf(context).ServeAsync(context, next, MayChangeSomething(context.Request));
        var isAllowed =
            (caller.IsApplication && metadata?.GetMetadata<ForApplication>() is not null)
            // Routing's own endpoints only answer 405 or 415, which tells a developer what is wrong.
            || (caller.IsApplication && context.GetEndpoint() is not (null or RouteEndpoint));
        return isAllowed ? next(context) : RefuseAsync(context, caller);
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

    private static OperatorLog LogOf(HttpContext context) => context.RequestServices.GetRequiredService<OperatorLog>();

    private static Task RefuseAsync(HttpContext context, Caller caller)
    {
        if (caller.IsApplication || caller.HasWrongToken)
            LogOf(context).Refuse(context);
        if (caller.IsApplication)
        {
            return ProblemMapper.WriteAsync(
                context,
                StatusCodes.Status403Forbidden,
                "operator-only",
                $"The application's token only calls and reads grains, at the paths for which {HttpApi.OpenApiPath} names it. All others need the operator's token (Pbft:Http:Token)."
            );
        }

        if (!context.RequestServices.GetRequiredService<HttpAccess>().NeedsToken)
        {
            return ProblemMapper.WriteAsync(
                context,
                StatusCodes.Status403Forbidden,
                "no-token",
                "This request is only for the silo's operator. No token is set, so the operator must be on its machine. To use it from elsewhere, set Pbft:Http:Token."
            );
        }

        context.Response.Headers.WWWAuthenticate = "Bearer realm=\"OrleansPbft\"";
        return ProblemMapper.WriteAsync(
            context,
            StatusCodes.Status401Unauthorized,
            caller.HasWrongToken ? "token-wrong" : "token-required",
            caller.HasWrongToken
                ? "This is not the silo's token."
                : "This request needs the silo's token (Pbft:Http:Token), in the header Authorization: Bearer. For grains, Pbft:Http:ApplicationToken is enough."
        );
    }

    private sealed class ForApplication;
}

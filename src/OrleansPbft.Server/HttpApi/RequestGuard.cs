using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.OpenApi;

namespace OrleansPbft.Server;

/// <summary>
/// Refuses HTTP requests that the caller may not make, and suggests a remedy. <see cref="Caller"/> determines who the
/// caller is. An operator reaches an endpoint that is not public only through <see cref="OperatorLog"/>.
/// </summary>
/// <remarks>
/// The silo reads and writes for its callers with its own client key. So every endpoint is for the operator alone,
/// unless it is marked with <c>AllowAnonymous</c>, <see cref="AllowApplication"/> or <see cref="AllowClients"/>.
/// </remarks>
internal static class RequestGuard
{
    private const string OperatorScheme = "operatorToken";
    private const string ApplicationScheme = "applicationToken";

    /// <summary>
    /// Lets the application's token and a provider's reach an endpoint. Its handler must not read this silo's replica for
    /// those callers, or use the rights of the silo's key, except through a <c>GrainCaller</c>.
    /// </summary>
    public static TBuilder AllowApplication<TBuilder>(this TBuilder endpoint)
        where TBuilder : IEndpointConventionBuilder => endpoint.WithMetadata(new ForApplication());

    /// <summary>Marks the client port. Clients sign their own requests, so it gives them none of the silo's rights.</summary>
    public static TBuilder AllowClients<TBuilder>(this TBuilder endpoint)
        where TBuilder : IEndpointConventionBuilder => endpoint.WithMetadata(new ForClients());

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
        Add(
            ApplicationScheme,
            "Pbft:Http:ApplicationToken. It reaches only grains, under their rules of access. A token of Pbft:Http:OpenId can replace it and the header Pbft-User."
        );
        Add(
            OperatorScheme,
            "Pbft:Http:Token. If none is set, 'pbft keys token' prints the one that the silo has made."
        );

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
        if (metadata?.GetMetadata<ForClients>() is not null)
            return ServeClientAsync(context, caller, next);
        if (caller.IsOperator)
            return LogOf(context).ServeAsync(context, next, MayChangeSomething(context.Request));
        var isForApplication =
            metadata?.GetMetadata<ForApplication>() is not null
            // Routing's own endpoints only answer 405 or 415, which tells a developer what is wrong.
            || context.GetEndpoint() is not (null or RouteEndpoint);
        if (caller.HasWrongToken && AccessOf(context).HasProvider)
            return ServeUserAsync(context, isForApplication ? next : RefuseUserAsync);
        return caller.IsApplication && isForApplication ? next(context) : RefuseAsync(context, caller);
    }

    private static async Task ServeUserAsync(HttpContext context, RequestDelegate next)
    {
        if (await context.RequestServices.GetRequiredService<OpenIdProvider>().TrySignInAsync(context))
            await next(context);
    }

    private static Task RefuseUserAsync(HttpContext context) =>
        ProblemMapper.WriteAsync(
            context,
            StatusCodes.Status403Forbidden,
            "operator-only",
            "A user's token only calls and reads grains. This path needs the operator's token."
        );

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

    private static HttpAccess AccessOf(HttpContext context) => context.RequestServices.GetRequiredService<HttpAccess>();

    private static async Task ServeClientAsync(HttpContext context, Caller caller, RequestDelegate next)
    {
        var access = AccessOf(context);
        if (access.IsClientPortOpen || caller.IsOperator || caller.Kind == CallerKind.TokenClient)
        {
            await using var withdrawal = (caller.Token?.Withdrawal.Token ?? default).Register(context.Abort);
            await next(context);
            return;
        }

        await access.Published.WaitAsync(context.RequestAborted); // a refused client looks for its token once more
        LogOf(context).Refuse(context);
        await ChallengeAsync(
            context,
            "The client port needs a token of Pbft:Http:ClientToken, in the header Authorization: Bearer."
        );
    }

    /// <summary>Answers with status 401.</summary>
    public static Task ChallengeAsync(HttpContext context, string detail)
    {
        context.Response.Headers.WWWAuthenticate = "Bearer realm=\"OrleansPbft\"";
        var code = Caller.BearerOf(context.Request) is null ? "token-required" : "token-wrong";
        return ProblemMapper.WriteAsync(context, StatusCodes.Status401Unauthorized, code, detail);
    }

    private static Task RefuseAsync(HttpContext context, Caller caller)
    {
        if (Caller.BearerOf(context.Request) is not null)
            LogOf(context).Refuse(context);
        if (caller.IsApplication || caller.Kind == CallerKind.TokenClient)
        {
            return ProblemMapper.WriteAsync(
                context,
                StatusCodes.Status403Forbidden,
                "operator-only",
                !caller.IsApplication
                    ? "This token reaches only the client port. This request needs the operator's token (Pbft:Http:Token)."
                    : $"The application's token only calls and reads grains, at the paths for which {HttpApi.OpenApiPath} names it. All others need the operator's token (Pbft:Http:Token)."
            );
        }

        if (!AccessOf(context).NeedsToken)
        {
            return ProblemMapper.WriteAsync(
                context,
                StatusCodes.Status403Forbidden,
                "no-token",
                "This request is only for the silo's operator. No token is set, so the operator must be on its machine. To use it from elsewhere, set Pbft:Http:Token."
            );
        }

        return ChallengeAsync(
            context,
            caller.HasWrongToken
                ? "This is not the silo's token."
                : "This request needs the operator's token, in the header Authorization: Bearer. That is Pbft:Http:Token, or else what 'pbft keys token' prints under the silo's account. For grains, Pbft:Http:ApplicationToken is enough."
        );
    }

    private sealed class ForApplication;

    private sealed class ForClients;
}

namespace OrleansPbft.Server;

/// <summary><c>/v1/dashboard</c> makes the links that sign in to the dashboard, and redeems their codes.</summary>
internal static class SignInApi
{
    public static void MapSignInApi(this IEndpointRouteBuilder endpoints)
    {
        var group = endpoints.MapGroup("").WithTags("Dashboard");
        group
            .MapPost(DashboardLink.Path, static (HttpContext context, SignInCodes codes) =>
                TypedResults.Ok(new DashboardLink(codes.CreatePath(Caller.Of(context).Token)))
            )
            .WithSummary("Makes a link that signs the caller in to the dashboard, once and within 15 minutes.");
        group.MapPost(DashboardSession.Path, RedeemAsync).AllowAnonymous().ExcludeFromDescription();
    }

    // The code comes as a bearer token, so that the silo reads no stranger's body.
    private static Task RedeemAsync(HttpContext context, SignInCodes codes, OperatorLog log)
    {
        if (codes.Redeem(Caller.BearerOf(context.Request)) is { } holder)
            return context.Response.WriteAsJsonAsync(new(holder.Session), StatusJson.Default.DashboardSession);
        if (Caller.Of(context).HasWrongToken)
            log.Refuse(context);
        return RequestGuard.ChallengeAsync(context, "This link was already used, or has expired.");
    }
}

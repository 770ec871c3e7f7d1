namespace OrleansPbft.Server;

/// <summary>The identity that grains see as the caller of an HTTP request.</summary>
/// <param name="Client">The id of the key with which the silo signs.</param>
/// <param name="Named">The name and the roles of the user, or else of that key; null if the key has no name.</param>
/// <param name="Consents">
/// For the unnamed key of a local cluster, its <see cref="KeyConsent"/> to the name silo in each domain; otherwise null.
/// That key may exist only in memory. Other silos have a key file, and their token must not be enough to give the key to
/// a rival. Only the operator receives the consents.
/// </param>
internal sealed record CallerDocument(string Client, ClientInfo? Named, Dictionary<string, string>? Consents);

/// <summary>A method that can be called over HTTP.</summary>
/// <param name="Examples">A value for each parameter, which shows the form of its type.</param>
/// <param name="OnlyFor">Who may call the method, if this caller may not; otherwise null.</param>
internal sealed record MethodDocument(MethodContract Method, JsonElement[] Examples, string? OnlyFor);

/// <summary>Returns the name and roles of a <see cref="GrainCaller"/>, and the methods that it may call.</summary>
internal static class CallerApi
{
    public static void MapCallerApi(this RouteGroupBuilder grains)
    {
        grains
            .MapGet("/caller", GetCallerAsync)
            .AllowApplication()
            .WithSummary("The name and the roles of the user, or else of the silo's key.")
            .WithDescription(
                "While the key of a local cluster is unnamed, the operator also gets its 'consents' to the name 'silo@DOMAIN'."
            );
        grains
            .MapGet("/{grain}/methods", ListMethodsAsync)
            .AllowApplication()
            .WithSummary(
                "The methods that HTTP can call, with examples of their arguments, and the roles that the caller lacks."
            );
    }

    /// <summary>Lists the methods of a class, without those that only grains or clients with observers can call.</summary>
    public static MethodDocument[] MethodsOf(GrainClass grain, ClientInfo? caller) =>
        [
            .. from entry in grain.Methods
            where !entry.Rule.IsOnlyForGrains && !entry.Method.TakesObservers
            select new MethodDocument(
                entry.Method.Contract,
                [.. entry.Method.Parameters.Select(static parameter => ExampleValue.Of(parameter.Codec))],
                entry.Rule.FindRefusal(callingGrain: null, () => caller)
            ),
        ];

    private static async Task<Ok<CallerDocument>> GetCallerAsync(
        GrainCaller caller,
        SiloServices silo,
        CancellationToken cancelled
    )
    {
        var key = silo.Clients.ApplicationKey;
        var named = await FindNameAsync(caller, cancelled);
        var consents =
            caller.IsOperator && named is null && silo.Member is null
                ? silo.Cluster.RoleAuthority.Domains.ToDictionary(
                    static domain => domain.Name,
                    domain => $"{KeyConsent.Create(key, $"silo@{domain.Name}")}"
                )
                : null;
        return TypedResults.Ok(new CallerDocument($"{key.ClientId}", named, consents));
    }

    private static async Task<Ok<MethodDocument[]>> ListMethodsAsync(
        GrainCaller caller,
        SiloServices silo,
        string grain,
        CancellationToken cancelled
    ) => TypedResults.Ok(MethodsOf(GrainsApi.RequireClass(silo, grain), await FindNameAsync(caller, cancelled)));

    private static Task<ClientInfo?> FindNameAsync(GrainCaller caller, CancellationToken cancelled) =>
        new GrainClient(caller.Client).ReadAsync<ClientInfo?>(GrainCall.WhoAmI, cancelled);
}

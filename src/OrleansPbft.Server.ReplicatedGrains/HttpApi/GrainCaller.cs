using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using Microsoft.AspNetCore.Http.Metadata;

namespace OrleansPbft.Server;

/// <summary>
/// On whose behalf an HTTP request calls and reads grains: the user of its <see cref="Login"/> or its <see cref="Header"/>, or else the silo's
/// key. A route with a parameter of this type accepts a user, and is subject to the <see cref="OperationLimiter"/>.
/// </summary>
/// <remarks>The silo only claims the user. The replicas check that claim against the <see cref="UserGrant"/> of its key.</remarks>
internal sealed class GrainCaller(HttpContext http, GrainUser? user) : IEndpointParameterMetadataProvider
{
    /// <summary>Has a <see cref="GrainUser"/> as JSON, so that no name can be read as another name or as a role.</summary>
    public const string Header = InputGuard.UserHeader;

    private const string Form = """JSON in ASCII, such as {"name":"ada@bank-a","roles":["teller"]}""";

    /// <summary>Null if the request names none.</summary>
    public GrainUser? User => user;

    /// <summary>Signs with the silo's key, and has only the user's rights if there is a user.</summary>
    public IPbftClient Client => user is null ? Signer : new UserClient(Signer, user);

    /// <summary>True if the operator asks for itself. Only then may a read ignore the grains' rules of access.</summary>
    public bool IsOperator => user is null && Caller.Of(http).IsOperator;

    private IPbftClient Signer => SiloServices.Of(http).Clients.Application.Client;

    /// <summary>ASP.NET Core calls this to get a handler's argument.</summary>
    /// <exception cref="BadHttpRequestException">The header is malformed or empty, or the route names no grain.</exception>
    public static async ValueTask<GrainCaller?> BindAsync(HttpContext http)
    {
        // Built-in reads also take subjects such as ~names and ~observers, which the silo's key reads in its own right.
        if (!Caller.Of(http).IsOperator && http.GetRouteValue("grain") is string grain)
            GrainsApi.RequireClass(SiloServices.Of(http), grain);
        var hasHeader = http.Request.Headers.TryGetValue(Header, out var text);
        if (http.Features.Get<Login>() is not { } login)
            return new(http, hasHeader ? Parse($"{text}") : null);
        return hasHeader
            ? throw new BadHttpRequestException(
                $"The token names the user. Send the request without the header {Header}."
            )
            : new(http, login.User ??= await FindUserAsync(http, login));
    }

    public static void PopulateMetadata(ParameterInfo parameter, EndpointBuilder builder)
    {
        builder.Metadata.Add(
            new HttpInput(
                Header,
                typeof(string),
                $"The user for whom the silo calls or reads: {Form}. The silo's key needs a grant for the user's domain.",
                IsHeader: true
            )
        );
        builder.Metadata.Add(OperationLimiter.Marker);
        foreach (var status in new[] { StatusCodes.Status403Forbidden, StatusCodes.Status429TooManyRequests })
            builder.Metadata.Add(
                new ProducesResponseTypeMetadata(status, typeof(ProblemDetails), ["application/problem+json"])
            );
    }

    /// <summary>
    /// Answers a built-in read. The operator reads everything, from this silo's replica. For all others, the replicas
    /// answer under the grain's rules of access.
    /// </summary>
    /// <param name="copy">
    /// For a read that runs the application's code: copies the rows that it needs (see
    /// <see cref="ReplicatedGrainService.CopyRecord"/>).
    /// </param>
    public async Task<IResult> ReadAsync(
        GrainCall read,
        Func<ReplicatedGrainService, ReplicatedGrainService>? copy = null
    ) => IsOperator ? TypedResults.Json(Inspect(read, copy)) : await AskReplicasAsync(read);

    /// <summary>Has the replicas answer a built-in read, with the rights of <see cref="Client"/>.</summary>
    public async Task<IResult> AskReplicasAsync(GrainCall read)
    {
        var answer = await new GrainClient(Client).AskAsync(read, isReadOnly: true, http.RequestAborted);
        return TypedResults.Json(JsonElement.Parse(answer.Json.Span));
    }

    /// <summary>Answers a built-in read from this silo's replica, without any rule of access. Check <see cref="IsOperator"/> first.</summary>
    /// <inheritdoc cref="ReadAsync" path="/param"/>
    public JsonElement Inspect(GrainCall read, Func<ReplicatedGrainService, ReplicatedGrainService>? copy = null)
    {
        var nodes = SiloServices.Of(http).Nodes;
        try
        {
            var answer = copy is null
                ? nodes
                    .TryInspect((ReplicatedGrainService grains) => new StrongBox<JsonElement>(grains.Inspect(read)))
                    ?.Value
                : nodes.TryInspect(copy)?.Inspect(read);
            return answer ?? throw new BadHttpRequestException("This silo runs no replica now. Ask another member.");
        }
        catch (OperationRejectedException refusal)
        {
            throw Translate(refusal);
        }
    }

    /// <summary>Translates a refusal of this silo's replica for the <see cref="ProblemMapper"/>.</summary>
    internal static Exception Translate(OperationRejectedException refusal)
    {
        var (message, details) = GrainClient.SplitDetails(refusal.Message);
        try
        {
            return
                details is not null
                && GrainClient.ToException(ExecutionStatus.Rejected, message, details)
                    is (PbftIndexNotReadyException or PbftMigrationPendingException)
                        and var notReady
                ? notReady
                : new BadHttpRequestException(message, refusal);
        }
        catch (JsonException) // the separator is a character of the input that the message quotes
        {
            return new BadHttpRequestException(refusal.Message, refusal);
        }
    }

    /// <summary>Only the grant's roles travel, because all members can read a call. The replicas check the grant again.</summary>
    private static async Task<GrainUser> FindUserAsync(HttpContext http, Login login) =>
        await SiloServices.Of(http).Clients.Application.ReadAsync<ClientInfo?>(GrainCall.WhoAmI, http.RequestAborted)
            is { Users: { } grant }
            ? GrainUser.Of(login.Name, grant.Domain, login.Roles.Intersect(grant.Roles))
            : throw new BadHttpRequestException(
                "The token is valid, but the silo's key may not call for users. Its role authority allows that with 'pbft grains roles server'.",
                StatusCodes.Status403Forbidden
            );

    private static GrainUser Parse(string text)
    {
        try
        {
            // Clients disagree on the encoding of other characters in a header, so one name could arrive as another.
            return
                Ascii.IsValid(text)
                && JsonSerializer.Deserialize<UserHeader>(text, GrainClient.Json)
                    is { Name: { } name, Roles: { } roles }
                && Array.TrueForAll(roles, static role => role is not null)
                ? new(name, roles)
                : throw Malformed();
        }
        catch (JsonException)
        {
            throw Malformed();
        }

        static BadHttpRequestException Malformed() =>
            new($"The header {Header} must be {Form}. Write other characters as \\uXXXX.");
    }

    private sealed record UserHeader(string Name)
    {
        public string[] Roles { get; init; } = [];
    }
}

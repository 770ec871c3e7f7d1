using System.Security.Claims;
using System.Text.Encodings.Web;
using BitFaster.Caching;
using Microsoft.AspNetCore.Authentication.JwtBearer;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.IdentityModel.Protocols;
using Microsoft.IdentityModel.Protocols.OpenIdConnect;
using Microsoft.IdentityModel.Tokens;

namespace OrleansPbft.Server;

/// <summary>What a valid token of the <see cref="OpenIdProvider"/> says. It is a feature of the request.</summary>
/// <param name="Name">Without a domain, which only the grant of the silo's key can give.</param>
internal sealed record Login(string Name, string[] Roles, DateTimeOffset Expires)
{
    /// <summary>The user within that grant, once a request has looked it up.</summary>
    public GrainUser? User { get; set; }
}

/// <summary>Validates the access tokens of an OpenID Connect provider, with ASP.NET Core's handler.</summary>
/// <remarks>
/// The handler is not registered as a scheme. That would run it for the silo's own tokens too, and start Data Protection,
/// which writes keys into the account's home.
/// </remarks>
internal sealed class OpenIdProvider(
    HttpOptions http,
    IOptionsMonitor<JwtBearerOptions> bearer,
    TimeProvider time,
    ILogger<OpenIdProvider> log
)
{
    private const string Scheme = JwtBearerDefaults.AuthenticationScheme;

    private readonly LogLimiter _outages = new(time.TimestampFrequency);

    // A validation costs a large part of a read. The short life lets withdrawn keys and changed grants take effect.
    private readonly ICache<Digest, Login> _validated = new ConcurrentLruBuilder<Digest, Login>()
        .WithCapacity(4096)
        .WithExpireAfterWrite(TimeSpan.FromMinutes(1))
        .Build();

    public static void AddTo(IServiceCollection services, OpenIdOptions settings)
    {
        services.AddSingleton<OpenIdProvider>();
        services.AddKeyedSingleton(Scheme, static (_, _) =>
        {
            var handler = SiloHttp.CreateHandler();
            handler.PooledConnectionLifetime = TimeSpan.FromMinutes(5);
            return new HttpClient(handler)
            {
                Timeout = TimeSpan.FromSeconds(10),
                MaxResponseContentBufferSize = 1 << 20,
            };
        });
        services
            .AddOptions<JwtBearerOptions>(Scheme)
            .Configure<IServiceProvider>(
                (options, provider) =>
                {
                    (options.MapInboundClaims, options.SaveToken) = (false, false);
                    options.TokenValidationParameters = new()
                    {
                        ValidIssuer = settings.Issuer,
                        ValidAudience = settings.Audience,
                        ClockSkew = TimeSpan.FromSeconds(30), // for a token's beginning. Its end is exact
                    };
                    options.ConfigurationManager = new ConfigurationManager<OpenIdConnectConfiguration>(
                        $"{settings.Issuer.TrimEnd('/')}/.well-known/openid-configuration",
                        new OpenIdConnectConfigurationRetriever(),
                        new HttpDocumentRetriever(provider.GetRequiredKeyedService<HttpClient>(Scheme))
                        {
                            RequireHttps = new Uri(settings.Issuer).Scheme == Uri.UriSchemeHttps,
                        }
                    )
                    {
                        AutomaticRefreshInterval = TimeSpan.FromMinutes(5),
                        RefreshInterval = TimeSpan.FromSeconds(1), // between the fetches that unknown keys cause
                        UseLastKnownGoodConfiguration = false, // or a withdrawn key would count for another hour
                    };
                }
            );
    }

    /// <summary>Gives the request its <see cref="Login"/>. Otherwise answers it, and returns false.</summary>
    public async ValueTask<bool> TrySignInAsync(HttpContext context)
    {
        var token = Digest.Of(Encoding.UTF8.GetBytes(Caller.BearerOf(context.Request)!));
        if (!_validated.TryGet(token, out var login))
        {
            if (!await HasKeysAsync(context))
                return false;
            (login, var problem) = await ValidateAsync(context);
            if (login is null)
                return await RefuseAsync(context, problem!);
            _validated.AddOrUpdate(token, login);
        }

        if (login.Expires <= time.GetUtcNow())
            return await RefuseAsync(context, "it has expired. Get a new one");
        context.Features.Set(login);
        Caller.Of(context).Connection.Place?.Use(isProven: true);
        return true;
    }

    private static async Task<bool> RefuseAsync(HttpContext context, string problem)
    {
        context.RequestServices.GetRequiredService<OperatorLog>().Refuse(context);
        await RequestGuard.ChallengeAsync(
            context,
            $"This is not the silo's token, and as one of its OpenID Connect provider, {problem}."
        );
        return false;
    }

    /// <summary>The handler would report an outage as a bad token. Once fetched, the keys outlast an outage.</summary>
    private async Task<bool> HasKeysAsync(HttpContext context)
    {
        try
        {
            await bearer.Get(Scheme).ConfigurationManager!.GetConfigurationAsync(context.RequestAborted);
            return true;
        }
        catch (InvalidOperationException failure)
        {
            if (_outages.TryAdmit(time.GetTimestamp(), out var suppressed))
                log.ProviderUnreachable(
                    http.OpenId.Issuer,
                    failure.GetBaseException().Message,
                    LogLimiter.Describe(suppressed)
                );
            await ProblemMapper.WriteAsync(
                context,
                StatusCodes.Status503ServiceUnavailable,
                "provider-unreachable",
                "The silo cannot fetch the keys of its OpenID Connect provider, and its log says why. Try again later.",
                mayHaveExecuted: context.Request.Headers.ContainsKey(AspNetCore.InputGuard.IdHeader)
            );
            return false;
        }
    }

    private async Task<(Login? Login, string? Problem)> ValidateAsync(HttpContext context)
    {
        // The handler would log each stranger's token.
        var handler = new JwtBearerHandler(bearer, NullLoggerFactory.Instance, UrlEncoder.Default);
        await handler.InitializeAsync(new(Scheme, displayName: null, typeof(JwtBearerHandler)), context);
        var result = await handler.AuthenticateAsync();
        if (result is not { Principal: { } user, Properties.ExpiresUtc: { } expires })
            return (
                null,
                result.Failure switch
                {
                    SecurityTokenExpiredException => "it has expired. Get a new one",
                    SecurityTokenNotYetValidException => "it is not valid yet. Check the clocks",
                    SecurityTokenInvalidAudienceException => "it is not for Pbft:Http:OpenId:Audience",
                    SecurityTokenInvalidIssuerException => "it is not from Pbft:Http:OpenId:Issuer",
                    SecurityTokenInvalidSignatureException =>
                        "no known key has signed it. If the key is new, try again in a second",
                    _ => "it is not a signed JWT with an expiry",
                }
            );
        var (nameClaim, rolesClaim) = (http.OpenId.NameClaim, http.OpenId.RolesClaim);
        return
            ClaimsOf(nameClaim) is [{ ValueType: ClaimValueTypes.String, Value: var name }]
            && UserName.IsValid(GrainUser.Of(name, domain: "", roles: []).Name)
            ? (new(name, [.. ClaimsOf(rolesClaim).Select(static role => role.Value)], expires), null)
            : (null, $"its claim '{nameClaim}' is not one valid name. See 'pbft docs authorization users'");

        // FindAll would ignore the case of a claim's name.
        Claim[] ClaimsOf(string type) => [.. user.Claims.Where(claim => claim.Type == type)];
    }
}

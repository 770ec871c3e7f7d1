using System.Diagnostics.CodeAnalysis;
using OrleansPbft.AspNetCore;

namespace OrleansPbft;

/// <summary>Lets a web server relay the calls that its users sign.</summary>
public static class PbftRelayExtensions
{
    /// <summary>
    /// Serves a <see cref="CallRelay"/> for the <see cref="PbftClient"/> of <c>AddPbftClient</c>, or the
    /// <see cref="ICallRelay"/> that the host has registered as a singleton. A silo without either relays with its
    /// <see cref="IPbftClient"/>. The host need not be a silo.
    /// </summary>
    /// <param name="endpoints">The application.</param>
    /// <param name="pattern">The relay's path.</param>
    /// <returns>The routes, to which you can add authorization, CORS and rate limits.</returns>
    /// <exception cref="ArgumentNullException">An argument is null.</exception>
    /// <exception cref="InvalidOperationException">The host has neither a client nor a relay.</exception>
    /// <example>
    /// <code>
    /// app.MapPbftRelay("/relay");
    /// </code>
    /// </example>
    public static IEndpointConventionBuilder MapPbftRelay(
        this IEndpointRouteBuilder endpoints,
        [StringSyntax("Route")] string pattern
    )
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        var services = endpoints.ServiceProvider;
        if (
            services.GetService<IServiceProviderIsService>() is { } registered
            && !registered.IsService(typeof(ICallRelay))
            && !registered.IsService(typeof(PbftClient))
            && !registered.IsService(typeof(IPbftClient))
        )
            throw new InvalidOperationException("The relay needs a client. Call AddPbftClient on the host's services.");
        return RelayApi.MapAlone(endpoints, pattern, () =>
            // The class comes first, because a host may register the interface for each signed-in user.
            services.GetService<ICallRelay>()
            ?? new CallRelay(services.GetService<PbftClient>() ?? services.GetRequiredService<IPbftClient>()));
    }

    /// <summary>Serves the given relay. A host needs one for each domain or cluster whose users it serves.</summary>
    /// <param name="endpoints">The application.</param>
    /// <param name="pattern">The relay's path.</param>
    /// <param name="relay">Usually a <see cref="CallRelay"/>. It must be thread-safe.</param>
    /// <returns>The routes, to which you can add authorization, CORS and rate limits.</returns>
    /// <exception cref="ArgumentNullException">An argument is null.</exception>
    public static IEndpointConventionBuilder MapPbftRelay(
        this IEndpointRouteBuilder endpoints,
        [StringSyntax("Route")] string pattern,
        ICallRelay relay
    )
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        ArgumentNullException.ThrowIfNull(relay);
        return RelayApi.MapAlone(endpoints, pattern, () => relay);
    }
}

using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace OrleansPbft.Server;

/// <summary>Sets up a member's silo in a federation: one replica, and one TLS port for peers and clients.</summary>
internal static class FederationSetup
{
    /// <summary>
    /// Registers a federation's transport, in which the replica's own thread reads and writes the TLS connections of
    /// peers and clients.
    /// </summary>
    public static void AddFederation(this IServiceCollection services)
    {
        services.AddSingleton<IPeers, FederationPeers>();
        services.AddSingleton<IClientGateway, FederationGateway>();
        services.AddSingleton<FederationConnector>();
        services.AddSingleton<IClientConnector>(static provider => provider.GetRequiredService<FederationConnector>());
        services.AddSingleton(static provider =>
            ActivatorUtilities.CreateInstance<MemberDialer>(
                provider,
                provider.GetRequiredService<ReplicaFolder>().Member
            )
        );
        services.AddSingleton<MemberNetwork, FederationMemberNetwork>();
        services.AddSingleton(static provider =>
        {
            var nodes = provider.GetRequiredService<SiloNodes>();
            var thread = new NodeThread(nodes.Clock);
            nodes.Stopped.Register(thread.Dispose); // hands the connections to the thread pool, to close gracefully
            return thread;
        });
        services
            .AddPbftReplicaLinks()
            .AddOptions<ReplicaLinkOptions>()
            .Configure<IOptions<PbftOptions>>(
                static (links, pbft) => links.AllowFor(pbft.Value.Protocol.RequestTimeout)
            );
    }

    /// <summary>Listens for peers and clients over TLS, and for the operator at the addresses of the <c>Urls</c> setting.</summary>
    public static void ListenForFederation(
        this WebApplicationBuilder builder,
        ReplicaFolder folder,
        EndpointSettings settings
    )
    {
        // TLS must be configured in code, and Kestrel then ignores the Urls setting and logs a warning. So override
        // that setting with a list of no addresses. An empty value would make the server look for the setting
        // elsewhere.
        builder.Configuration.AddInMemoryCollection([KeyValuePair.Create(WebHostDefaults.ServerUrlsKey, (string?)";")]);
        builder.Services.AddSingleton<PublicRequestLimiter>().AddPbftTlsTransport();
        var listen = settings.Listen ?? folder.Address;
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            var maxConnections = OpenFileBudget.Fit(kestrel, settings.Http.MaxConnections, settings.Urls.Count);
            foreach (var url in settings.Urls)
                Listen(kestrel, new(url.IdnHost, url.Port), endpoint => endpoint.UsePbftPlaces(maxConnections));
            Listen(kestrel, listen, endpoint => endpoint.UsePbftTls(() => folder.Certificate, maxConnections));
        });
    }

    /// <summary>
    /// Limits what other organisations can reach. The TLS port offers only the endpoints for peers and clients, this
    /// replica's status, and the epoch certificates. Everything else is for the operator.
    /// </summary>
    public static void UseFederation(this WebApplication app, CurrentEpoch epochs)
    {
        var limiter = app.Services.GetRequiredService<PublicRequestLimiter>();
        app.Use(
            (context, next) =>
            {
                var path = context.Request.Path;
                if (Caller.Of(context).IsOverTls)
                {
                    if (path == LinkFrame.ClientPath || path == ReplicaLinkExtensions.Path)
                        return next(context);
                    var isPublic =
                        path == ClusterFile.EpochsPath
                        || epochs.Cluster.Hosted.Any(own => path == $"/v1/replicas/{own.Index}");
                    return isPublic && HttpMethods.IsGet(context.Request.Method)
                        ? limiter.ServeAsync(context, next)
                        : ProblemMapper.WriteAsync(
                            context,
                            StatusCodes.Status404NotFound,
                            "not-found",
                            "This port serves only the links, the client port, the replica's status and the epochs."
                        );
                }

                return path != LinkFrame.ClientPath
                    ? next(context)
                    : ProblemMapper.WriteAsync(
                        context,
                        StatusCodes.Status409Conflict,
                        "federation",
                        "This silo has only one replica of a federation, and one replica alone cannot be trusted. Connect to all of them with --config and a client's folder."
                    );
            }
        );
        app.MapPbftReplicaLinks();
    }

    private static void Listen(KestrelServerOptions kestrel, ReplicaAddress address, Action<ListenOptions> configure)
    {
        if (IPAddress.TryParse(address.Host, out var ip) && !ip.Equals(IPAddress.IPv6Any))
            kestrel.Listen(ip, address.Port, configure);
        else if (string.Equals(address.Host, "localhost", StringComparison.OrdinalIgnoreCase))
            kestrel.ListenLocalhost(address.Port, configure);
        else
            kestrel.ListenAnyIP(address.Port, configure); // both families, or only IPv4 on a machine without IPv6
    }
}

/// <summary>
/// Limits how many requests for status and certificates are answered at once, because an answer costs more than a
/// request.
/// </summary>
/// <remarks>
/// Each organisation of the federation, each client whose key the cluster has admitted, and each other IP address has
/// its own limit. So no caller can prevent another caller from fetching an epoch's certificate. The queues need no
/// limit, because the number of connections is limited. .NET's PartitionedRateLimiter is not used, because its timer
/// wakes an idle process ten times a second.
/// </remarks>
internal sealed class PublicRequestLimiter
{
    public const int MaxPerOwner = 2;

    // Has only the owners whose requests run or wait now.
    private readonly Dictionary<object, (SemaphoreSlim Slots, int Requests)> _owners = [];

    public async Task ServeAsync(HttpContext context, RequestDelegate next)
    {
        var owner = Caller.Of(context).Connection.Owner;
        var slots = CountRequests(owner, +1);
        var hasSlot = false;
        try
        {
            await slots.WaitAsync(context.RequestAborted);
            hasSlot = true;
            await next(context);
        }
        finally
        {
            if (hasSlot)
                slots.Release();
            CountRequests(owner, -1);
        }
    }

    private SemaphoreSlim CountRequests(object owner, int change)
    {
        lock (_owners)
        {
            var (slots, requests) = _owners.Remove(owner, out var known) ? known : (new SemaphoreSlim(MaxPerOwner), 0);
            if (requests + change > 0)
                _owners.Add(owner, (slots, requests + change));
            return slots;
        }
    }
}

using System.Net;
using System.Reflection;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace OrleansPbft.Gateway;

/// <summary>Refuses the start of a silo whose Orleans ports strangers could use.</summary>
/// <remarks>
/// Orleans trusts whoever connects: such a caller can call any grain with the silo's rights, and end the process. No
/// option says whether a port has TLS, so the check lists the port's middleware. Middleware that it does not know
/// protects nothing. Trying a handshake would not do, because Orleans by default admits the certificates of all public
/// authorities, and the check has no such certificate.
/// </remarks>
internal sealed class OrleansPortCheck(
    IOptions<EndpointOptions> endpoints,
    IOptions<SiloConnectionOptions> connections,
    IConfiguration configuration,
    IServiceProvider services
) : IConfigurationValidator
{
    private const string Remedy = "UseSharedKeyTls(keyFile) on all silos and Orleans clients";

    /// <summary>The middleware that closes each connection unread.</summary>
    public static readonly Func<ConnectionDelegate, ConnectionDelegate> RefuseAll = static _ =>
        static stranger =>
        {
            stranger.Abort();
            return Task.CompletedTask;
        };

    public static void AddTo(IServiceCollection services) =>
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IConfigurationValidator, OrleansPortCheck>());

    /// <exception cref="OptionsValidationException">A port is open to strangers.</exception>
    public void ValidateConfiguration()
    {
        var problems = new List<string>();
        var guarded = services.GetService<GuardedGateway>();
        if (OpenAccessSetting.Read(configuration, problems).HasFlag(OpenAccess.OrleansPorts))
        {
            guarded?.AdmitsTls = true;
            return;
        }

        var ports = endpoints.Value;
        SiloConnectionOptions.ISiloConnectionBuilderOptions middleware = connections.Value;
        Check(
            "port for silos",
            ports.SiloListeningEndpoint ?? new(ports.AdvertisedIPAddress, ports.SiloPort),
            middleware.ConfigureSiloInboundBuilder,
            guard: null,
            $"Call UseReplicaTls() on all silos, or {Remedy}."
        );
        Check(
            "gateway",
            ports.GatewayListeningEndpoint
                ?? (ports.GatewayPort == 0 ? null : new(ports.AdvertisedIPAddress, ports.GatewayPort)),
            middleware.ConfigureGatewayInboundBuilder,
            guarded,
            $"Call {Remedy}. Without such clients, set EndpointOptions.GatewayPort to 0 and GatewayListeningEndpoint to null."
        );
        if (problems.Count > 0)
            throw new OptionsValidationException(nameof(EndpointOptions), typeof(EndpointOptions), problems);

        void Check(
            string name,
            IPEndPoint? address,
            Action<IConnectionBuilder> configure,
            GuardedGateway? guard,
            string remedy
        )
        {
            if (address is null || (IPAddress.IsLoopback(address.Address) && guard is null))
                return;
            var port = new Port(services);
            configure(port);
            var authenticates = port.Tls.Exists(SiloTls.AuthenticatesCallers);
            guard?.AdmitsTls = authenticates;
            if (port.IsClosed || authenticates || (guard is not null && port.Tls is []))
                return;
            var fault = port.Tls is []
                ? "without TLS, so whoever reaches it has the silo's rights"
                : "with TLS that does not authenticate the caller, so a stranger with some certificate or none has the silo's rights";
            problems.Add(
                $"Orleans' {name} listens at {address} {fault}. {remedy} See 'pbft docs hosting'. "
                    + $"If only those whom you trust can reach it, set {OpenAccessSetting.Key}={OpenAccess.OrleansPorts}."
            );
        }
    }

    /// <summary>A service that says that the gateway refuses connections without TLS, also on loopback.</summary>
    internal sealed class GuardedGateway
    {
        /// <summary>Set by the check before the port listens. TLS whose options it could not read admits nobody.</summary>
        public bool AdmitsTls { get; set; }
    }

    /// <summary>Notes the middleware of a port, and runs none of it.</summary>
    private sealed class Port(IServiceProvider services) : IConnectionBuilder
    {
        public IServiceProvider ApplicationServices => services;

        public bool IsClosed { get; private set; }

        public List<TlsOptions> Tls { get; } = [];

        public IConnectionBuilder Use(Func<ConnectionDelegate, ConnectionDelegate> middleware)
        {
            IsClosed |= middleware == RefuseAll;
            // Orleans keeps the options only in a private field of its middleware, which the delegate has captured.
            Tls.AddRange(
                FieldsOf(middleware.Target)
                    .Where(static captured => captured?.GetType().Assembly == typeof(TlsOptions).Assembly)
                    .SelectMany(FieldsOf)
                    .OfType<TlsOptions>()
            );
            return this;
        }

        public ConnectionDelegate Build() => throw new NotSupportedException("This builder only lists middleware.");

        private static IEnumerable<object?> FieldsOf(object? owner) =>
            owner
                ?.GetType()
                .GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic)
                .Select(field => field.GetValue(owner))
            ?? [];
    }
}

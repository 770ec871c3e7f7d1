using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace OrleansPbft.Gateway;

/// <summary>Refuses the start of a silo whose Orleans ports other machines could use without TLS.</summary>
/// <remarks>
/// Orleans trusts whoever connects: such a caller can call any grain with the silo's rights, and end the process. No
/// option says whether a port has TLS. So the check passes an empty connection through the port's middleware, in
/// memory, and sees whether it would reach Orleans. That covers <c>UseReplicaTls</c> and Orleans' <c>UseTls</c> alike.
/// </remarks>
internal sealed class OrleansPortCheck(
    IOptions<EndpointOptions> endpoints,
    IOptions<SiloConnectionOptions> connections,
    IConfiguration configuration,
    IServiceProvider services
) : IConfigurationValidator
{
    public static void AddTo(IServiceCollection services) =>
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IConfigurationValidator, OrleansPortCheck>());

    /// <exception cref="OptionsValidationException">A port is open to strangers.</exception>
    public void ValidateConfiguration()
    {
        var problems = new List<string>();
        if (OpenAccessSetting.Read(configuration, problems).HasFlag(OpenAccess.OrleansPorts))
            return;
        var ports = endpoints.Value;
        SiloConnectionOptions.ISiloConnectionBuilderOptions middleware = connections.Value;
        Check(
            "port for silos",
            ports.SiloListeningEndpoint ?? new(ports.AdvertisedIPAddress, ports.SiloPort),
            middleware.ConfigureSiloInboundBuilder,
            "Call UseReplicaTls() or Orleans' UseTls() on all silos."
        );
        Check(
            "gateway",
            ports.GatewayListeningEndpoint
                ?? (ports.GatewayPort == 0 ? null : new(ports.AdvertisedIPAddress, ports.GatewayPort)),
            middleware.ConfigureGatewayInboundBuilder,
            "Set EndpointOptions.GatewayPort to 0 and GatewayListeningEndpoint to null, or call Orleans' UseTls()."
        );
        if (problems.Count > 0)
            throw new OptionsValidationException(nameof(EndpointOptions), typeof(EndpointOptions), problems);

        void Check(string name, IPEndPoint? address, Action<IConnectionBuilder> configure, string remedy)
        {
            if (address is not null && !IPAddress.IsLoopback(address.Address) && AdmitsAnybody(address, configure))
                problems.Add(
                    $"Orleans' {name} listens at {address} without TLS, so whoever reaches it has the silo's rights. {remedy} "
                        + $"If only your own machines can reach it, set {OpenAccessSetting.Key}={OpenAccess.OrleansPorts}."
                );
        }
    }

    private bool AdmitsAnybody(IPEndPoint address, Action<IConnectionBuilder> configure)
    {
        var (builder, isReached) = (new ConnectionBuilder(new WithoutLog(services)), false);
        configure(builder);
        builder.Run(_ => Task.FromResult(isReached = true));
        // Orleans' validators are synchronous. This waits for no input, because the connection has already ended.
        Task.Run(async () =>
            {
                await using var connection = new DefaultConnectionContext
                {
                    Transport = new Silence(),
                    LocalEndPoint = address,
                    RemoteEndPoint = address,
                };
                await builder.Build()(connection);
            })
            .GetAwaiter()
            .GetResult();
        return isReached;
    }

    private sealed class Silence : IDuplexPipe
    {
        public PipeReader Input { get; } = PipeReader.Create(Stream.Null);

        public PipeWriter Output { get; } = PipeWriter.Create(Stream.Null);
    }

    /// <summary>Keeps the expected failure of the handshake out of the log.</summary>
    private sealed class WithoutLog(IServiceProvider services) : IServiceProvider
    {
        public object? GetService(Type serviceType) =>
            serviceType == typeof(ILoggerFactory) ? NullLoggerFactory.Instance : services.GetService(serviceType);
    }
}

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Adds the health of a silo's replicas to the application's own health checks.</summary>
public static class PbftHealthChecksBuilderExtensions
{
    internal const string LiveTag = "live";
    internal const string ReadyTag = "ready";

    /// <summary>Adds a liveness check and a readiness check for the silo's replicas.</summary>
    /// <remarks>
    /// <c>pbft-live</c>, with the tag <c>live</c>, fails when the replica has halted and the process needs a restart.
    /// <c>pbft-ready</c>, with the tag <c>ready</c>, fails while the replica cannot vote or has no quorum.
    /// Both pass on a silo that is only a client of replicas, which has the check <c>pbft-client</c>.
    /// </remarks>
    /// <param name="builder">The health checks of an application whose silo has replicas.</param>
    /// <returns>The same builder, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="builder"/> is null.</exception>
    /// <example><code>builder.Services.AddHealthChecks().AddPbft();</code></example>
    public static IHealthChecksBuilder AddPbft(this IHealthChecksBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder
            .Add(Check("pbft-live", LiveTag, static monitor => monitor.CheckLiveness()))
            .Add(Check("pbft-ready", ReadyTag, static monitor => monitor.CheckReadiness()));
    }

    private static HealthCheckRegistration Check(
        string name,
        string tag,
        Func<HealthMonitor, HealthCheckResult> check
    ) => new(name, services => new MonitorCheck(MonitorOf(services), check), failureStatus: null, [tag]);

    private static HealthMonitor? MonitorOf(IServiceProvider services) =>
        services.GetService<SiloApplication>() is null
            ? services.GetRequiredService<HealthMonitor>()
            : services.GetService<HealthMonitor>();

    private sealed class MonitorCheck(HealthMonitor? monitor, Func<HealthMonitor, HealthCheckResult> check)
        : IHealthCheck
    {
        public Task<HealthCheckResult> CheckHealthAsync(
            HealthCheckContext context,
            CancellationToken cancellationToken = default
        ) => Task.FromResult(monitor is null ? HealthCheckResult.Healthy("This silo has no replica.") : check(monitor));
    }
}

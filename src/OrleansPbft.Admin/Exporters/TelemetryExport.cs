using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry;
using OpenTelemetry.Logs;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

namespace OrleansPbft.Admin;

/// <summary>
/// Exports telemetry until disposal. The export never delays the measured work, and drops the data that cannot be sent
/// in time.
/// </summary>
/// <remarks>
/// Spans and log records wait in bounded queues (2,048 by default), and a thread of OpenTelemetry sends them. If the
/// collector is down or never answers, that costs the memory of these queues, and <see cref="StopTimeout"/> when the
/// process ends.
/// </remarks>
internal sealed class TelemetryExport : IDisposable
{
    /// <summary>How long an exiting process waits for the remaining telemetry to be exported.</summary>
    public static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(2);

    private readonly List<Func<int, bool>> _shutdowns = [];
    private readonly ServiceProvider? _own;

    /// <summary>Exports what the services of a host are configured to export.</summary>
    public TelemetryExport(IServiceProvider services)
    {
        if (services.GetService<TracerProvider>() is { } traces)
            _shutdowns.Add(traces.Shutdown);
        if (services.GetService<MeterProvider>() is { } metrics)
            _shutdowns.Add(metrics.Shutdown);
        if (services.GetService<LoggerProvider>() is { } logs)
            _shutdowns.Add(logs.Shutdown);
    }

    private TelemetryExport(ServiceProvider own)
        : this((IServiceProvider)own) => _own = own;

    /// <summary>Starts an export that is independent of any host.</summary>
    /// <param name="configuration">A configuration that includes the environment variables.</param>
    public static TelemetryExport Start(IConfiguration configuration, Action<IOpenTelemetryBuilder> configure)
    {
        var services = new ServiceCollection().AddSingleton(configuration);
        configure(services.AddOpenTelemetry());
        return new(services.BuildServiceProvider());
    }

    /// <summary>Exports what is left, but for no longer than <see cref="StopTimeout"/>, and stops.</summary>
    public void Dispose()
    {
        // The exporters shut down in parallel, so each may use the whole time-out. A slower exporter is abandoned. Its
        // thread does not keep the process alive.
        var milliseconds = (int)StopTimeout.TotalMilliseconds;
        var ended = Task.WhenAll(_shutdowns.Select(shutdown => Task.Run(() => shutdown(milliseconds))));
        _shutdowns.Clear();
        if (ended.Wait(milliseconds))
            _own?.Dispose();
    }
}

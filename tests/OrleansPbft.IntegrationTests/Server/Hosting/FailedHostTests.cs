using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Client;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>A failure of the application's code ends the silo with exit code 1 and its message.</summary>
public sealed class FailedHostTests
{
    private const string Message = "The application is broken.";

    [Fact]
    public Task A_set_up_that_throws_ends_the_silo() =>
        AssertFailsAsync(static _ => throw new InvalidOperationException(Message));

    [Fact]
    [Trait("Category", "Long")]
    public Task A_worker_that_fails_later_ends_the_silo() =>
        AssertFailsAsync(static silo => silo.Services.AddHostedService<LateWorker>());

    [Fact]
    [Trait("Category", "Nightly")]
    public Task A_worker_that_fails_during_the_start_is_no_request_to_stop() =>
        AssertFailsAsync(static silo => silo.Services.AddHostedService<EarlyWorker>());

    private static async Task AssertFailsAsync(Action<ISiloBuilder> configure)
    {
        await using var errors = new StringWriter();

        var exitCode = await SiloRunner
            .RunAsync(
                [
                    "--Pbft:Replicas=1",
                    "--Pbft:Service=KeyValueStore",
                    "--Pbft:JournalDirectory=:memory:",
                    "--Urls=http://127.0.0.1:0",
                    "--Logging:LogLevel:Default=None",
                ],
                configure,
                TextWriter.Null,
                errors
            )
            .InTime();

        Assert.Equal(SiloExitCode.Failure, exitCode);
        Assert.Contains(Message, $"{errors}", StringComparison.Ordinal);
    }

    private sealed class LateWorker(IHostApplicationLifetime lifetime) : BackgroundService
    {
        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            await Task.Delay(Timeout.Infinite, lifetime.ApplicationStarted)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw new InvalidOperationException(Message);
        }
    }

    /// <summary>Holds up the host's start until its own failure cancels that.</summary>
    private sealed class EarlyWorker : BackgroundService, IHostedLifecycleService
    {
        public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StartedAsync(CancellationToken cancellationToken) =>
            Task.Delay(Timeout.Infinite, cancellationToken);

        public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
            Task.FromException(new InvalidOperationException(Message));
    }
}

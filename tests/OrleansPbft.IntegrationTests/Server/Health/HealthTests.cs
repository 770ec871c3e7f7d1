using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

/// <summary>The health of replicas that run.</summary>
[Trait("Category", "Long")]
public sealed class HealthTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    /// <summary>The replicas have nothing to do, and their own timers would wake them only after an hour.</summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task An_idle_replica_is_not_ready_while_its_messages_are_lost()
    {
        await using var silo = await TestSilo.StartAsync(configure: static options =>
            options.Protocol = options.Protocol with { HeartbeatInterval = TimeSpan.FromHours(1) }
        );
        await ReadyAsync(true, true, true, true);

        silo.Peers.Silent = ReplicaSet.Empty.With(new(0));
        await ReadyAsync(false, true, true, true);

        silo.Peers.Silent = ReplicaSet.Empty;
        await ReadyAsync(true, true, true, true);

        Task ReadyAsync(params bool[] expected) =>
            TestSilo.Eventually(async () =>
            {
                await Task.Delay(50, Cancelled);
                return (await silo.StatusOfAll())
                    .Select(static status => status.Health!.IsReady)
                    .SequenceEqual(expected);
            });
    }

    [Fact]
    public async Task The_liveness_check_of_an_application_fails_when_its_replica_has_halted()
    {
        HealthCheckService checks = null!;
        await using var silo = await TestSilo.StartAsync(
            replicas: 1,
            configure: static options => options.Service = "Fragile",
            services: services =>
                services
                    .AddSingleton(new ServiceRegistration("Fragile", provider =>
                        {
                            checks = provider.GetRequiredService<HealthCheckService>();
                            return new FragileService(breaks: true);
                        }))
                    .AddHealthChecks()
                    .AddPbft()
        );
        await TestSilo.Eventually(async () =>
            (await checks.CheckHealthAsync(Cancelled)).Status == HealthStatus.Healthy
        );

        silo.Grains.GetGrain<IClientGrain>("breaker")
            .Submit(new(new(null, [new byte[] { FragileService.Breaking }])))
            .Ignore();

        await TestSilo.Eventually(async () =>
            (await checks.CheckHealthAsync(static check => check.Tags.Contains("live"), Cancelled)).Status
            == HealthStatus.Unhealthy
        );
        Assert.Contains(
            "has halted",
            (await checks.CheckHealthAsync(Cancelled)).Entries["pbft-ready"].Description,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_dedicated_silo_exits_with_1_when_its_only_replica_halts()
    {
        IServiceProvider? services = null;
        await using var output = new StringWriter();
        var running = SiloRunner.RunAsync(
            [
                "--Pbft:Replicas=1",
                "--Pbft:Service=Fragile",
                "--Pbft:JournalDirectory=:memory:",
                "--Urls=http://127.0.0.1:0",
                "--Logging:LogLevel:Default=None",
            ],
            silo => silo.Services.AddSingleton(new ServiceRegistration("Fragile", provider =>
                    {
                        services = provider;
                        return new FragileService(breaks: true);
                    })),
            output,
            output
        );
        await TestSilo.Eventually(() => Task.FromResult(running.IsCompleted || output.GetStringBuilder().Length > 0));
        Assert.False(running.IsCompleted);

        services!
            .GetRequiredService<IGrainFactory>()
            .GetGrain<IClientGrain>("breaker")
            .Submit(new(new(null, [new byte[] { FragileService.Breaking }])))
            .Ignore();

        Assert.Equal(OrleansPbft.Client.SiloExitCode.Failure, await running.InTime());
    }
}

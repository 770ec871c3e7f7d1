using System.Net;
using System.Text.Json;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>Probes, <c>doctor</c> and the end of a silo, with real processes.</summary>
[Trait("Category", "Nightly")]
public sealed class HealthTests : IDisposable
{
    private const int Degraded = 7;

    /// <summary>A silo with a service that never stops.</summary>
    private const string Stubborn = """
        using Microsoft.Extensions.DependencyInjection;
        using Microsoft.Extensions.Hosting;

        return OrleansPbft.PbftHost.Run(args, silo => silo.Services.AddHostedService<Hanging>());

        public sealed class Hanging : IHostedService
        {
            public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;
            public Task StopAsync(CancellationToken cancellationToken) => new TaskCompletionSource().Task;
        }
        """;

    private readonly DirectoryInfo _builds = Directory.CreateTempSubdirectory("orleanspbft-builds-");

    public void Dispose() => _builds.Delete(recursive: true);

    [Fact]
    public async Task An_idle_federation_reports_a_wrong_clock_before_and_after_it_stops_all_writes()
    {
        await using var federation = await Federation.CreateAsync();
        await federation.StartAllAsync(without: 3);
        await federation.StartAsync(
            3,
            "--Pbft:FaultInjection:Enabled=true",
            "--Pbft:FaultInjection:ClockOffset=00:05:00"
        );

        await DiagnosedAsync(federation, Degraded, "clock", "The clock of replica 3 is 5 min ahead");
        Assert.True(await ReadyAsync(federation, 0, 1, 2, 3) is [true, true, true, false]);
        Assert.Contains(
            "No more replica may fail. Safe to stop, one at a time: replica 3.",
            (await federation.AskAsync("status")).Output,
            StringComparison.Ordinal
        );
        await federation[3].SaidAsync("The clock of replica 3", "NTP");

        await federation.KillAsync(2);
        await DiagnosedAsync(federation, 1, "unreachable", "Replica 2 does not answer");
        Assert.True(await ReadyAsync(federation, 0, 1, 3) is [false, false, false]);

        await federation.KillAsync(3);
        await federation.StartAllAsync();
        await Poll.UntilNoneAsync(async () =>
            await ReadyAsync(federation, 0, 1, 2, 3) is [true, true, true, true] ? null : "not all are ready"
        );
    }

    [Fact]
    public async Task A_silo_exits_even_if_its_shutdown_hangs()
    {
        Requires.Unix("signals");
        var program = await SiloBuild.BuildAsync(_builds, "stubborn", Stubborn, "1.0.0");
        await using var silo = await SiloProcess.StartAsync(["--ShutdownTimeoutSeconds=2"], [], program);

        silo.Process.Signal(ProgramProcess.Terminate);

        Assert.Equal(1, await silo.Process.ExitAsync());
        Assert.Contains("did not stop within 2 s", silo.Process.Errors, StringComparison.Ordinal);
    }

    private static async Task<bool[]> ReadyAsync(Federation federation, params int[] replicas) =>
        await Task.WhenAll(
            replicas.Select(async replica =>
            {
                using var api = await federation.ApiOfAsync(replica);
                using var answer = await api.GetAsync(new Uri("/health/ready", UriKind.Relative));
                return answer.StatusCode == HttpStatusCode.OK;
            })
        );

    private static Task DiagnosedAsync(Federation federation, int exitCode, string code, string cause) =>
        Poll.UntilNoneAsync(async () =>
        {
            var doctor = await federation.AskAsync("doctor", "--json");
            var isFound = JsonElement
                .Parse(doctor.Output)
                .GetProperty("findings")
                .EnumerateArray()
                .Any(finding =>
                    finding.GetProperty("code").GetString() == code
                    && finding.GetProperty("cause").GetString()!.Contains(cause, StringComparison.Ordinal)
                );
            return doctor.ExitCode == exitCode && isFound ? null : doctor.Output;
        });
}

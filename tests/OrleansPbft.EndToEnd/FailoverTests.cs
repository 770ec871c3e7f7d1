using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>A primary that is absent is replaced without waiting for a request's time-out.</summary>
/// <remarks>
/// The tests measure no durations. All other time-outs that could replace the primary are an hour long, so the load
/// continues only if the rule under test works.
/// </remarks>
public sealed class FailoverTests
{
    private const string Never = "01:00:00";

    private static readonly string[] Patient = [$"--Pbft:RequestTimeout={Never}", $"--Pbft:PrimaryTerm={Never}"];

    [Theory]
    [InlineData(false, ProgramProcess.Terminate, "PrimaryResigned", Traits = ["Category", "Nightly"])]
    [InlineData(true, ProgramProcess.Terminate, "PrimaryResigned", Traits = ["Category", "Nightly"])]
    [InlineData(false, ProgramProcess.Kill, "PrimaryGone", Traits = ["Category", "Nightly"])]
    [InlineData(true, ProgramProcess.Kill, "PrimaryGone", Traits = ["Category", "Nightly"])]
    [InlineData(false, ProgramProcess.Stop, "PrimarySilent", Traits = ["Category", "Nightly"])]
    [InlineData(true, ProgramProcess.Stop, "PrimarySilent", Traits = ["Category", "Nightly"])]
    public async Task A_stopped_primary_is_replaced_and_the_backups_report_the_cause(
        bool isOneOrleansCluster,
        int signal,
        string cause
    )
    {
        string[] settings = signal == ProgramProcess.Stop ? Patient : [.. Patient, $"--Pbft:SilenceTimeout={Never}"];
        await using var silos = await Federation.CreateAsync(
            settings: settings,
            isOneOrleansCluster: isOneOrleansCluster
        );
        await silos.StartAllAsync();

        await FailOverAsync(silos, signal, cause);
    }

    /// <summary>The console and members 1 and 2 use the sockets and TLS settings of Windows and macOS.</summary>
    [Fact]
    public async Task Members_with_different_sockets_replace_a_killed_primary()
    {
        await using var silos = await Federation.CreateAsync(
            settings: [.. Patient, $"--Pbft:SilenceTimeout={Never}"],
            environment: [(PortableNetwork.Variable, "1")]
        );
        silos.EnvironmentOf = static member => [(PortableNetwork.Variable, member is 1 or 2 ? "1" : "0")];
        await silos.StartAllAsync();
        await silos[2].SaidAsync("The link to replica 0", "is open (Tls12, portable sockets)");
        if (OperatingSystem.IsLinux())
            await silos[0].SaidAsync("The link to replica 3", "is open (Tls13, epoll sockets)");
        await silos.AdministerAsync(1, "list");

        await FailOverAsync(silos, ProgramProcess.Kill, "PrimaryGone");
    }

    private static async Task FailOverAsync(Federation silos, int signal, string cause)
    {
        await using var load = silos.BeginLoad();
        await load.GoesOnAsync(100);
        var view = (await silos.StatusAsync()).Replicas.Max(static replica => replica.View);
        var primary = (int)(view % Federation.Replicas);

        silos[primary].Signal(signal);

        var backups = Enumerable.Range(0, Federation.Replicas).Where(i => i != primary);
        await await Task.WhenAny(backups.Select(i => silos[i].SaidAsync($"suspects v{view},", cause)));
        await load.GoesOnAsync(100);
        await silos.KillAsync(primary);
        await silos.StartAsync(primary);
        await silos.CaughtUpAsync(primary);
        await silos.EndAsync(load);
    }
}

using System.Diagnostics;
using System.Globalization;
using System.Text.Json;

namespace OrleansPbft.Benchmarks;

/// <summary>A durable federation of four with the grains of OrleansPbft.Parties, and the hosts of two parties.</summary>
internal sealed class MeasuredCircle(bool hasProxies) : IDisposable
{
    private static readonly string[] Parties = [Workload.FirstParty, "beta"];

    private Process[] _hosts = [];

    public MeasuredCluster Silos { get; } =
        new(Checkout.Current, 4, 7600) { Grains = Checkout.Current.Parties, HasProxies = hasProxies };

    public LoadProcess Load => Silos.Load;

    /// <summary>The processor time that each host has used so far.</summary>
    public double[] HostSeconds => Array.ConvertAll(_hosts, static host => host.TotalProcessorTime.TotalSeconds);

    /// <summary>The memory that each host has resident now, in MiB.</summary>
    public double[] HostMemories => Array.ConvertAll(_hosts, static host =>
        {
            host.Refresh();
            return host.WorkingSet64 / 1048576.0;
        });

    public async Task StartAsync()
    {
        Progress.Report("Starting a federation, and founding a circle");
        await Silos.StartWithAuthorityAsync($"--option=LedgerMiB={BusinessCluster.DeployedLedgerMiB}");
        string[] program = ["--", "dotnet", Path.GetFullPath(Silos.Grains!.Assembly)];
        await Task.WhenAll(
            Parties.Select(name =>
                Silos.RunAsClientAsync(["grains", "circle", "keys", Silos.PathOf(name), $"--name={name}", .. program])
            )
        );
        var charter = Silos.PathOf("charter.json");
        var draft = await Silos.RunAsClientAsync([
            "grains",
            "circle",
            "charter",
            Silos.PathOf(Workload.FirstParty),
            .. Parties.Select(name => $"--party={Silos.PathOf(name, $"{name}.card.json")}"),
            $"--out={charter}",
            .. program,
        ]);
        string[] options =
        [
            $"--charter={charter}",
            $"--fingerprint={JsonElement.Parse(draft).GetProperty("fingerprint")}",
            .. program,
        ];
        _hosts = await Task.WhenAll(Parties.Select(name => StartHostAsync(Silos.PathOf(name), options)));
    }

    public void Dispose()
    {
        Silos.Dispose();
        Array.ForEach(_hosts, static host => host.Dispose());
    }

    /// <summary>Returns the host's own process, which is the console's only child.</summary>
    private async Task<Process> StartHostAsync(string folder, string[] options)
    {
        var console = Silos.BeginAsClient(["grains", "circle", "host", folder, .. options]);
        while (!await IsServingAsync(folder))
        {
            if (console.HasExited)
                throw new InvalidOperationException(
                    $"A host has ended. {await console.StandardOutput.ReadToEndAsync()}"
                );
            await Task.Delay(100);
        }

        var children = Directory
            .GetDirectories($"/proc/{console.Id}/task")
            .Select(static thread => File.ReadAllText($"{thread}/children"));
        return Process.GetProcessById(int.Parse(string.Concat(children), CultureInfo.InvariantCulture));
    }

    private static async Task<bool> IsServingAsync(string folder)
    {
        try
        {
            using var host = await CircleHostClient.ConnectAsync(folder);
            return true;
        }
        catch (PbftConnectionException)
        {
            return false; // it is still starting
        }
    }
}

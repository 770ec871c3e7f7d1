using System.Diagnostics;
using System.Globalization;
using System.Net.Http.Json;
using System.Text.Json;

namespace OrleansPbft.Benchmarks;

/// <summary>A durable federation of real processes, built from a source tree of any version.</summary>
/// <param name="tree">The source tree, in which silo, client and eng/load are built as Release.</param>
/// <param name="replicas">n.</param>
/// <param name="port">The first of its ports. The HTTP ports are 100 above.</param>
/// <param name="keyOrder">"random" or "ordered": where in the store each new key goes.</param>
internal sealed class MeasuredFederation(string tree, int replicas, int port, string keyOrder) : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateDirectory(
        Path.Combine("artifacts", $"storage-{Guid.NewGuid():N}")
    );
    private readonly Process?[] _silos = new Process?[replicas];
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    /// <summary>The most memory that any silo has had resident since it started, in MiB.</summary>
    public double PeakMemory =>
        _silos.Max(static silo =>
        {
            silo!.Refresh();
            return silo.PeakWorkingSet64 / 1048576.0;
        });

    /// <summary>The size of the first replica's files, in MiB.</summary>
    public double Disk =>
        new DirectoryInfo(MemberOf(0))
            .GetFiles("*", SearchOption.AllDirectories)
            .Sum(static file => file.Exists ? file.Length : 0) / 1048576.0;

    private string Cluster => Path.Combine(_folder.FullName, "cluster");

    public async Task StartAsync(params string[] keyOptions)
    {
        await RunAsync(
            "client",
            "OrleansPbft.ClientConsole",
            [
                "keys",
                "init",
                "--replicas",
                $"{replicas}",
                "--out",
                Cluster,
                "--port",
                $"{port}",
                "--http-port",
                $"{port + 100}",
                .. keyOptions,
            ]
        );
        await Task.WhenAll(Enumerable.Range(0, replicas).Select(replica => StartAsync(replica, executed: 0)));
    }

    /// <summary>Runs eng/load. Returns the calls a second, and the slowest call in seconds.</summary>
    public async Task<(double Rate, double Slowest)> LoadAsync(int callers, string work, long first, long second)
    {
        var output = await RunAsync(
            "eng/load",
            "Load",
            [Path.Combine(Cluster, "client"), keyOrder, $"{callers}", work, $"{first}", $"{second}"]
        );
        double[] numbers =
        [
            .. output.Split(' ').Select(static word => double.Parse(word, CultureInfo.InvariantCulture)),
        ];
        return (numbers[0], numbers[1]);
    }

    /// <summary>Kills the last silo. Returns the seconds until its successor has executed as much.</summary>
    public async Task<double> RestartAsync()
    {
        var executed = await ExecutedAsync(replicas - 1)
            ?? throw new InvalidOperationException("The silo does not answer.");
        Kill(replicas - 1);
        var clock = Stopwatch.StartNew();
        await StartAsync(replicas - 1, executed);
        return clock.Elapsed.TotalSeconds;
    }

    public void Dispose()
    {
        for (var replica = 0; replica < replicas; replica++)
            Kill(replica);
        _http.Dispose();
        _folder.Delete(recursive: true);
    }

    private string MemberOf(int replica) => Path.Combine(Cluster, $"replica-{replica}");

    private Process Start(string project, string assembly, string[] arguments) =>
        Process.Start(
            new ProcessStartInfo(
                "dotnet",
                [Path.Combine(tree, project, "bin/Release/net10.0", $"{assembly}.dll"), .. arguments]
            )
            {
                RedirectStandardOutput = true,
            }
        )!;

    private async Task<string> RunAsync(string project, string assembly, string[] arguments)
    {
        using var process = Start(project, assembly, arguments);
        var output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        return process.ExitCode == 0 ? output : throw new InvalidOperationException($"{assembly} has failed. {output}");
    }

    private async Task StartAsync(int replica, long executed)
    {
        var silo = _silos[replica] = Start("silo", "OrleansPbft.SiloProgram", ["--config", MemberOf(replica)]);
        silo.OutputDataReceived += (_, line) =>
            File.AppendAllLines(Path.Combine(MemberOf(replica), "silo.log"), [line.Data ?? ""]);
        silo.BeginOutputReadLine();
        while (!(await ExecutedAsync(replica) >= executed))
        {
            if (silo.HasExited)
                throw new InvalidOperationException(
                    await File.ReadAllTextAsync(Path.Combine(MemberOf(replica), "silo.log"))
                );
            await Task.Delay(50);
        }
    }

    /// <summary>Asks a silo for its last sequence number; null if it does not listen yet.</summary>
    private async Task<long?> ExecutedAsync(int replica)
    {
        try
        {
            var status = await _http.GetFromJsonAsync<JsonElement>(
                $"http://127.0.0.1:{port + 100 + replica}/v1/replicas/{replica}"
            );
            return status.GetProperty("lastExecuted").GetInt64();
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    private void Kill(int replica)
    {
        using var silo = _silos[replica];
        _silos[replica] = null;
        silo?.Kill();
        silo?.WaitForExit();
    }
}

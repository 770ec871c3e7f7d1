using System.Net;

namespace OrleansPbft.ClientConsole.Clusters;

/// <summary>
/// Starts and stops several silos at once, and shows the progress. Each silo runs under a <see cref="SiloSupervisor"/>.
/// </summary>
internal sealed partial class SiloLauncher(ConsoleIo io)
{
    /// <summary>How long a silo may take until it serves requests. The silo may first have to replay a long journal.</summary>
    public static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(10);

    private const int LinesShown = 20;
    private static readonly TimeSpan ReadyTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Starts silos, and waits until all of them accept requests. If a silo fails to start, or the user cancels, all
    /// these silos are stopped.
    /// </summary>
    /// <exception cref="StartFailedException">A silo did not start.</exception>
    public async Task StartAsync(SiloFolder[] silos, LaunchSettings launch, CancellationToken cancelled)
    {
        var supervisors = new Dictionary<SiloFolder, Process>();
        try
        {
            foreach (var silo in silos)
                supervisors[silo] = SiloSupervisor.Start(silo, launch);
            await WaitUntilServingAsync(supervisors, cancelled);
        }
        catch
        {
            // Check the processes and not the lock files, because a supervisor that is still starting does not hold its
            // lock yet.
            await StopAsync([.. supervisors.Keys], silo => !supervisors[silo].HasExited, CancellationToken.None);
            throw;
        }
        finally
        {
            foreach (var supervisor in supervisors.Values)
                supervisor.Dispose();
        }
    }

    /// <summary>
    /// Waits about 30 s at most for started silos to pass their readiness probes. A custom silo without a probe counts
    /// as ready.
    /// </summary>
    /// <returns>The silos that were not seen to be ready in time.</returns>
    public async Task<List<SiloStatus>> WaitUntilReadyAsync(List<SiloStatus> silos, CancellationToken cancelled)
    {
        using var handler = SiloHttp.CreateHandler();
        handler.UseProxy = false; // the silos are on this machine
        using var http = new HttpClient(handler) { Timeout = ReadyTimeout };
        var began = io.Time.GetTimestamp();
        while (silos is [var first, ..] && io.Time.GetElapsedTime(began) < ReadyTimeout)
        {
            if (await IsUnreadyAsync(first))
                await ShowAndWaitAsync("waiting for", silos.Select(static silo => silo.Folder), cancelled);
            else
                silos.RemoveAt(0);
        }

        return silos;

        async Task<bool> IsUnreadyAsync(SiloStatus silo)
        {
            if (silo.Endpoint is null)
                return false;
            try
            {
                using var answer = await http.GetAsync(new Uri($"{silo.Endpoint}/health/ready"), cancelled);
                return answer.StatusCode == HttpStatusCode.ServiceUnavailable;
            }
            catch (Exception failure) when (SiloHttp.IsConnectionFailure(failure))
            {
                return false; // the silo's settings may have moved it to another address
            }
            catch (OperationCanceledException) when (!cancelled.IsCancellationRequested)
            {
                return true; // the probe has timed out
            }
        }
    }

    /// <summary>Stops silos, and waits until they have ended.</summary>
    /// <exception cref="IOException">A supervisor does not react.</exception>
    public Task StopAsync(SiloFolder[] silos, CancellationToken cancelled) =>
        StopAsync(silos, static silo => silo.IsRunning, cancelled);

    private async Task StopAsync(SiloFolder[] silos, Predicate<SiloFolder> isRunning, CancellationToken cancelled)
    {
        var began = io.Time.GetTimestamp();
        while (Array.FindAll(silos, isRunning) is [var first, ..] running)
        {
            if (io.Time.GetElapsedTime(began) > 2 * SiloSupervisor.StopTimeout)
            {
                throw new IOException(
                    $"{first.Name} does not stop. Its supervisor, the process with '{SiloSupervisor.Argument} {first.FullName}', may be paused."
                );
            }

            foreach (var silo in running)
                silo.RequestStop();
            await ShowAndWaitAsync("stopping", running, cancelled);
        }
    }

    private async Task WaitUntilServingAsync(Dictionary<SiloFolder, Process> supervisors, CancellationToken cancelled)
    {
        var began = io.Time.GetTimestamp();
        var starting = supervisors.Keys.ToList();
        while (true)
        {
            starting.RemoveAll(static silo => silo.ReadLog().Any(static line => ServingLine().IsMatch(line)));
            foreach (var (silo, supervisor) in supervisors.Where(static entry => entry.Value.HasExited))
            {
                // The supervisor writes to standard error only if it cannot write the log.
                var errors = supervisor.StartInfo.RedirectStandardError
                    ? await supervisor.StandardError.ReadToEndAsync(cancelled)
                    : "";
                throw Failure(silo, "did not start", errors, hasEnded: true);
            }

            if (starting is [])
                return;
            if (io.Time.GetElapsedTime(began) > StartTimeout)
                throw Failure(
                    starting[0],
                    $"did not serve within {StartTimeout.TotalMinutes} minutes",
                    "",
                    hasEnded: false
                );
            await ShowAndWaitAsync("starting", starting, cancelled);
        }
    }

    private Task ShowAndWaitAsync(string activity, IEnumerable<SiloFolder> silos, CancellationToken cancelled)
    {
        io.ShowProgress($"{activity} {string.Join(", ", silos.Select(static silo => silo.Name))} ...");
        return Task.Delay(PollInterval, io.Time, cancelled);
    }

    private static StartFailedException Failure(SiloFolder silo, string what, string errors, bool hasEnded)
    {
        string[] all = [.. silo.ReadLog(), .. errors.Split('\n', StringSplitOptions.RemoveEmptyEntries)];
        // A silo that refuses to start says why in plain lines, which the entries of its logger would bury.
        var plain = Array.FindAll(all, static line => !LoggerEntry().IsMatch(line));
        var hasReason = plain.Any(static line => !line.StartsWith(SiloFolder.EndedWith, StringComparison.Ordinal));
        return new([
            $"{silo.Name} {what}. From its log:",
            .. (hasReason ? plain : all).TakeLast(LinesShown).Select(static line => $"  {line}"),
        ])
        {
            HasEnded = hasEnded,
        };
    }

    /// <summary>
    /// Matches the line that a silo prints once it serves requests: either OrleansPbft's own message or the standard
    /// message of a .NET host.
    /// </summary>
    [GeneratedRegex(@"^Serving\.|Application started\.")]
    private static partial Regex ServingLine();

    [GeneratedRegex(@"^\d\d:\d\d:\d\d \w{4}: ")]
    private static partial Regex LoggerEntry();
}

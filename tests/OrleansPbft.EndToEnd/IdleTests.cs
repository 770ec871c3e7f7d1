using System.Diagnostics;
using System.Globalization;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// An idle silo rarely wakes up. The tests count wake-ups, because a slow machine adds processor time, but no timers.
/// </summary>
[Trait("Category", "Nightly")]
public sealed class IdleTests
{
    private const string Timers = ".NET Timer";
    private const string Counters = ".NET Counter Po"; // Linux keeps 15 characters of a thread's name

    [Fact]
    public async Task A_local_cluster_rarely_wakes_up()
    {
        Requires.Linux("/proc");
        await using var silo = await SiloProcess.StartAsync();
        await silo.SettledStatusAsync();

        await BecomesQuietAsync(silo.Process, (Timers, 40), (Counters, 0));
    }

    [Fact]
    public async Task The_members_of_a_federation_rarely_wake_up()
    {
        Requires.Linux("/proc");
        await using var federation = await Federation.CreateAndStartAsync();

        await Task.WhenAll(
            from replica in Enumerable.Range(0, 4)
            select BecomesQuietAsync(federation[replica], (Timers, 12), (Counters, 0), ("pbft node", 8))
        );
    }

    /// <summary>Waits for five seconds in which no thread exceeds its limit. A silo that warms up is not idle yet.</summary>
    private static Task BecomesQuietAsync(ProgramProcess silo, params (string Thread, int PerSecond)[] limits) =>
        Poll.UntilNoneAsync(async () =>
        {
            var clock = Stopwatch.StartNew();
            var before = Array.ConvertAll(limits, limit => CountWakeUps(silo, limit.Thread));
            await Task.Delay(TimeSpan.FromSeconds(5), TestContext.Current.CancellationToken);
            foreach (var ((thread, limit), earlier) in limits.Zip(before))
            {
                var rate = (CountWakeUps(silo, thread) - earlier) / clock.Elapsed.TotalSeconds;
                if (rate > limit || (limit > 0 && earlier == 0))
                    return $"'{thread}' woke up {rate:0.0} times a second, and {earlier} times before";
            }

            return null;
        });

    private static long CountWakeUps(ProgramProcess silo, string thread) =>
        Directory
            .GetDirectories($"/proc/{silo.Id}/task")
            .Select(ReadStatus)
            .Where(status => status.Contains($"Name:\t{thread}"))
            .SelectMany(static status => status)
            .Where(static line => line.StartsWith("voluntary_ctxt_switches:", StringComparison.Ordinal))
            .Sum(static line => long.Parse(line.Split('\t')[1], CultureInfo.InvariantCulture));

    private static string[] ReadStatus(string threadFolder)
    {
        try
        {
            return File.ReadAllLines(Path.Combine(threadFolder, "status"));
        }
        catch (IOException) // the thread has just ended
        {
            return [];
        }
    }
}

using System.Diagnostics;
using System.Globalization;

namespace OrleansPbft.Simulator.Tests;

/// <summary>
/// Seeds that nobody ran before. They start at a number from the commit's id, so each commit tries its own seeds, and a
/// failure can be replayed.
/// </summary>
/// <remarks>
/// <c>PBFT_SIM_BASE</c> sets another start. Without that and without git, the start is always the same.
/// </remarks>
internal static class NewSeeds
{
    // A sweep that covered too little continues, up to this many times its length.
    private const int MaxLonger = 15;

    public static ulong First { get; } = ReadFirst();

    /// <summary>The number of runs of a sweep: the value of the variable, or <paramref name="byDefault"/>.</summary>
    public static int Count(string variable, int byDefault) =>
        int.Parse(Environment.GetEnvironmentVariable(variable) ?? $"{byDefault}", CultureInfo.InvariantCulture);

    /// <summary>
    /// Runs new seeds, and more of them while <paramref name="isVacuous"/> says that they covered too little.
    /// </summary>
    public static SimulationReport Run(
        ITestOutputHelper output,
        int count,
        PlanChanges changes,
        Func<SimulationReport, bool> isVacuous
    )
    {
        output.WriteLine($"From seed {First} on; PBFT_SIM_BASE={First} runs the same again.");
        var total = new SimulationReport();
        for (var done = 0; done < count || (done < MaxLonger * count && isVacuous(total)); )
        {
            var next = done < count ? count : Math.Max(1, count / 4);
            var first = First + (ulong)done;
            var sweep = SimulationSweep.Run(
                first,
                first + (ulong)next - 1,
                changes,
                Environment.ProcessorCount,
                static _ => { },
                TestContext.Current.CancellationToken
            );
            Assert.True(
                sweep.Failures.Count == 0,
                string.Join(
                    '\n',
                    sweep.Failures.Select(static failure => $"{failure.Message}\n  replay: {failure.Plan.Replay}")
                )
            );
            total.Add(sweep.Report);
            done += next;
        }

        output.WriteLine(total.ToString());
        return total;
    }

    private static ulong ReadFirst()
    {
        if (Environment.GetEnvironmentVariable("PBFT_SIM_BASE") is { Length: > 0 } text)
            return ulong.Parse(text, CultureInfo.InvariantCulture);
        try
        {
            using var git = Process.Start(
                new ProcessStartInfo("git", "rev-parse HEAD")
                {
                    RedirectStandardOutput = true,
                    RedirectStandardError = true,
                }
            )!;
            var id = git.StandardOutput.ReadToEnd();
            return id.Length > 10
                ? ulong.Parse(id.AsSpan(0, 9), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)
                : 1;
        }
        catch (System.ComponentModel.Win32Exception)
        {
            return 1; // git is not installed
        }
    }
}

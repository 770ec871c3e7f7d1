using OrleansPbft.Simulator.Commands;

namespace OrleansPbft.Simulator.Tests.Commands;

/// <summary>
/// Simulations from the command line: what they print, how they end, and that the printed command repeats a failure.
/// </summary>
public sealed class SimulateCommandTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_sweep_ends_with_its_counts()
    {
        var run = await SimulatorRun.OfAsync("simulate", "--seeds", "1..6", "--byzantine", "0", "--ops", "20");

        Assert.Equal((ExitCode.Done, ""), (run.ExitCode, run.Errors));
        Assert.Contains("6 runs in ", run.Output, StringComparison.Ordinal);
        Assert.Contains(" s, 0 failed: ", run.Output, StringComparison.Ordinal);
        Assert.Contains("never happened: ", run.Output, StringComparison.Ordinal);
        Assert.Contains(" kinds of events never happened", run.Output, StringComparison.Ordinal);
    }

    /// <summary>New seeds are printed before they run, so the sweep can be repeated however it ends.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task New_seeds_are_printed_first_and_differ_each_time()
    {
        var first = await SimulatorRun.OfAsync("simulate", "--new", "2", "--byzantine", "0", "--ops", "5");
        var another = await SimulatorRun.OfAsync("simulate", "--new", "2", "--byzantine", "0", "--ops", "5");

        Assert.Matches(@"^seeds \d+\.\.\d+\n$", first.Errors);
        Assert.NotEqual(first.Errors, another.Errors);
        Assert.Contains("2 runs in ", first.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_replica_that_could_copy_only_a_part_of_its_saved_state_fetches_the_rest()
    {
        var run = await SimulatorRun.OfAsync("simulate", "--plan", "seed=539547987813,byzantine=0,ops=5");

        Assert.Equal(ExitCode.Done, run.ExitCode);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Two_Byzantine_replicas_of_four_make_a_sweep_fail_and_the_printed_command_repeats_it()
    {
        var sweep = await SimulatorRun.OfAsync(
            "simulate",
            "--seeds",
            "1..12",
            "--replicas",
            "4",
            "--byzantine",
            "2",
            "--shrink",
            "10",
            "--json"
        );

        Assert.Equal(ExitCode.Failure, sweep.ExitCode);
        Assert.InRange(sweep.Json.GetProperty("failed").GetInt32(), 1, 12);
        var replay = sweep.Json.GetProperty("smallest").GetString()!;
        Assert.StartsWith(
            "dotnet run --project tests/support/OrleansPbft.Simulator -- simulate --plan seed=",
            replay,
            StringComparison.Ordinal
        );

        var again = await SimulatorRun.OfAsync("simulate", "--plan", replay.Split(' ')[^1]);

        Assert.Equal(ExitCode.Failure, again.ExitCode);
        Assert.Contains(replay, again.Output, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public async Task The_number_of_jobs_does_not_change_the_result()
    {
        var one = await SimulatorRun.OfAsync(
            "simulate",
            "--seeds",
            "1..8",
            "--byzantine",
            "0",
            "--jobs",
            "1",
            "--json"
        );
        var three = await SimulatorRun.OfAsync(
            "simulate",
            "--seeds",
            "1..8",
            "--byzantine",
            "0",
            "--jobs",
            "3",
            "--json"
        );

        Assert.Equal(
            one.Json.GetProperty("occurrences").GetRawText(),
            three.Json.GetProperty("occurrences").GetRawText()
        );
    }

    [Fact]
    public async Task A_trace_shows_only_the_lines_that_match_the_filters()
    {
        var run = await SimulatorRun.OfAsync(
            "simulate",
            "--seed",
            "3",
            "--replicas",
            "4",
            "--byzantine",
            "0",
            "--ops",
            "5",
            "--filter",
            "n1",
            "--filter",
            "PRE-PREPARE|committed"
        );

        Assert.Equal((ExitCode.Done, ""), (run.ExitCode, run.Errors));
        var lines = run
            .Output.Split('\n')
            .Where(static line => line.StartsWith("t=", StringComparison.Ordinal))
            .ToList();
        Assert.Contains(lines, static line => line.Contains("PRE-PREPARE v0 n1", StringComparison.Ordinal));
        Assert.All(lines, static line =>
            Assert.True(
                line.Contains("n1", StringComparison.Ordinal)
                    && (
                        line.Contains("PRE-PREPARE", StringComparison.Ordinal)
                        || line.Contains("committed", StringComparison.Ordinal)
                    )
            )
        );
    }

    [Theory]
    [InlineData("'5..1' is not a range", "--seeds", "5..1")]
    [InlineData("'x' is not a range", "--seeds", "x")]
    [InlineData("one of --seed, --seeds, --new and --plan", "--seed", "1", "--seeds", "1..2")]
    [InlineData("one of --seed, --seeds, --new and --plan", "--new", "5", "--seeds", "1..2")]
    [InlineData("--new must be 1 or more", "--new", "0")]
    [InlineData("A trace is for a single run", "--seeds", "1..2", "--trace")]
    [InlineData("A plan has all settings", "--plan", "seed=1", "--ops", "3")]
    [InlineData("'colour=2' is not part of a plan", "--plan", "seed=1,colour=2")]
    [InlineData("tolerates nothing", "--seed", "1", "--replicas", "3")]
    [InlineData("--jobs must be", "--seeds", "1..2", "--jobs", "0")]
    [InlineData("--minutes must be", "--seed", "1", "--minutes", "0")]
    public async Task Invalid_simulation_options_are_refused(string reason, params string[] arguments)
    {
        var run = await SimulatorRun.OfAsync(["simulate", .. arguments]);

        Assert.Equal(ExitCode.Usage, run.ExitCode);
        Assert.Contains(reason, run.Errors, StringComparison.Ordinal);
    }
}

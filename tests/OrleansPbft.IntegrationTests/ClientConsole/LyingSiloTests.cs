using System.Text.Json;
using System.Text.RegularExpressions;
using OrleansPbft.ClientConsole.Demos;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Storage;
using static OrleansPbft.ClientConsole.Tests.StatusDocuments;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>
/// The terminal shows text that silos, replicas and other clients wrote. It can neither control the terminal nor
/// imitate a line of the console.
/// </summary>
public sealed partial class LyingSiloTests : IClassFixture<LyingSiloTests.Silo>
{
    private readonly ScriptedSilo _cluster;

    public LyingSiloTests(Silo silo)
    {
        _cluster = silo.Cluster;
        _cluster.Lies = new(); // the test before may have set other lies
    }

    [Theory]
    [InlineData("status")]
    [InlineData("fault list")]
    [InlineData("fault 2 slow")]
    [InlineData("fault 2 heal")]
    [InlineData("status events")]
    [InlineData("trace")]
    [InlineData("trace list")]
    [InlineData("trace n123456")]
    [InlineData("put lies/put LIE")]
    [InlineData("get lies/told")]
    [InlineData("list lies/")]
    [InlineData("bench --clients 2 --bundle 4 --operations 16 --warmup 0")]
    [InlineData("demo four-steps")]
    public async Task Text_from_a_lying_silo_is_shown_but_cannot_control_the_terminal(string command)
    {
        var run = await RunAsync(command);

        AssertHarmless(run);
        Assert.Contains("pwned", run.Output + run.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("status phases --once")]
    [InlineData("put lies/told LIE --if-version 1")]
    [InlineData("incr lies/told")]
    [InlineData("delete lies/none")]
    public async Task No_command_lets_a_lying_silo_control_the_terminal(string command) =>
        AssertHarmless(await RunAsync(command));

    [Theory]
    [InlineData("status")]
    [InlineData("fault list")]
    [InlineData("status events")]
    [InlineData("trace")]
    [InlineData("trace list")]
    [InlineData("trace n123456")]
    [InlineData("status phases --once")]
    [InlineData("get lies/told")]
    [InlineData("list lies/")]
    [InlineData("bench --clients 2 --bundle 4 --operations 16 --warmup 0")]
    public async Task Json_keeps_the_text_of_a_lying_silo_but_cannot_control_the_terminal(string command)
    {
        var run = await RunAsync($"{command} --json");

        AssertHarmless(run);
        Assert.Contains(Lies.Text, TextsOf(run.Json));
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("status --watch --interval 0.1")]
    [InlineData("status --watch --interval 0.1 --json", Traits = ["Category", "Nightly"])]
    [InlineData("status phases --interval 0.1 --json", Traits = ["Category", "Nightly"])]
    [InlineData("status events --follow", Traits = ["Category", "Nightly"])]
    [InlineData("status events --follow --json")]
    public async Task Watched_output_of_a_lying_silo_cannot_control_the_terminal(string command)
    {
        using var stop = new CancellationTokenSource();
        // When this request arrives, the console has already shown the earlier answers.
        _cluster.Lies = new()
        {
            OnAsked = questions =>
            {
                if (questions == 3)
                    stop.Cancel();
            },
        };

        var run = await RunAsync(command, stop);

        AssertHarmless(run);
        Assert.Contains("pwned", run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("get lies/told")]
    [InlineData("get lies/told --json")]
    public async Task A_silo_that_lies_about_its_keys_is_refused(string command)
    {
        _cluster.Lies = new() { AboutKeys = true };

        var run = await RunAsync(command);

        Assert.Equal(ExitCode.Failure, run.ExitCode);
        AssertHarmless(run);
    }

    [Theory]
    [InlineData(-7)]
    [InlineData(0)]
    [InlineData(int.MaxValue)]
    public async Task A_trace_of_replicas_that_do_not_exist_is_refused(int number)
    {
        _cluster.Lies = new() { Number = number };

        var run = await RunAsync("trace");

        Assert.Equal(ExitCode.Failure, run.ExitCode);
        Assert.Contains("between replicas that do not exist", run.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_scenario_escapes_the_text_of_replicas()
    {
        await using var output = new StringWriter();
        var narrator = new Narrator(
            new(TextReader.Null, output, TextWriter.Null),
            isJson: false,
            pauses: false,
            TestContext.Current.CancellationToken
        );

        await narrator.StepAsync("A step");
        await narrator.ObserveAsync(
            Wording.Of(Status(Replica(0, 1, Lies.Text, Lies.Text) with { Fault = Lies.Text })),
            new { }
        );

        AssertHarmless(new(ExitCode.Done, output.ToString(), ""));
    }

    [Fact]
    public async Task A_foreign_journal_cannot_control_the_terminal()
    {
        var folder = Directory.CreateTempSubdirectory("orleanspbft-lies-");
        try
        {
            using (
                var directory = JournalDirectory.Acquire(
                    new DirectoryStorage(folder.FullName),
                    new ClusterId(42),
                    new(0),
                    new() { SegmentBytes = 8 << 10, Owner = Lies.Text }
                )
            )
            {
                using var journal = directory.Open().Journal;
            }

            string[] command = ["cluster", "journal", "inspect", folder.FullName];
            var run = await ConsoleRun.OfAsync(command, TextReader.Null, isTerminal: true);

            Assert.Contains("current or last owner:\n  \\u001b]0;pwned", run.Output, StringComparison.Ordinal);
            AssertHarmless(run);
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    private static void AssertHarmless(ConsoleRun run)
    {
        var shown = Own().Replace($"\n{run.Output}\n{run.Errors}", "");
        Assert.DoesNotMatch(Steering(), shown);
        Assert.DoesNotContain($"\n{Lies.Forgery}", shown, StringComparison.Ordinal);
    }

    private static IEnumerable<string?> TextsOf(JsonElement json) =>
        json.ValueKind switch
        {
            JsonValueKind.Object => json.EnumerateObject().SelectMany(static member => TextsOf(member.Value)),
            JsonValueKind.Array => json.EnumerateArray().SelectMany(TextsOf),
            JsonValueKind.String => [json.GetString()],
            _ => [],
        };

    private Task<ConsoleRun> RunAsync(string command, CancellationTokenSource? stop = null) =>
        ConsoleRun.OfAsync(
            [
                .. command.Split(' ').Select(static word => word == "LIE" ? Lies.Text : word),
                "--endpoint",
                _cluster.Address,
            ],
            TextReader.Null,
            isTerminal: true,
            stop: stop
        );

    [GeneratedRegex(@"[\p{Cc}\p{Cf}\p{Zl}\p{Zp}-[\n\t]]")]
    private static partial Regex Steering();

    /// <summary>The console's own control sequences: colours, and a progress line that is overwritten.</summary>
    [GeneratedRegex(@"\e\[[\d;]*m|\r(?!\n)|\e\[K")]
    private static partial Regex Own();

    /// <summary>A silo that lies, after some real requests and faults there.</summary>
    public sealed class Silo : IAsyncLifetime
    {
        internal ScriptedSilo Cluster { get; } = new() { HasSecondService = true };

        public async ValueTask InitializeAsync()
        {
            await Cluster.InitializeAsync();
            string[][] lines =
            [
                ["fault", "3", "lie"],
                ["put", "lies/told", Lies.Text],
                ["put", "lies/\u202e", "x"],
                ["fault", "3", "heal"],
            ];
            foreach (var line in lines)
                Assert.Equal(
                    ExitCode.Done,
                    (await ConsoleRun.OfAsync([.. line, "--endpoint", Cluster.Address])).ExitCode
                );
            Cluster.Lies = new();
        }

        public ValueTask DisposeAsync() => Cluster.DisposeAsync();
    }
}

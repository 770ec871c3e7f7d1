using System.Text.Json;
using OrleansPbft.ClientConsole.Tests.Support;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>
/// The console without a silo: its help, its errors for wrong command lines, and its error when no silo answers.
/// </summary>
public sealed class ConsoleProgramTests
{
    // The discard port. Nothing listens there.
    private const string Nowhere = "--endpoint=http://127.0.0.1:9";

    [Theory]
    [InlineData("frob", "frob")]
    [InlineData("put", "'value'")]
    [InlineData("get a b", "b")]
    [InlineData("incr a many", "many")]
    [InlineData("put a b --if-version newest", "newest")]
    [InlineData("list --limit", "--limit")]
    [InlineData("get a --endpoint=here", "'here' is not the address")]
    [InlineData("get a --timeout=0", "--timeout")]
    [InlineData("put a b --if-version=-1", "-1 is not a version")]
    [InlineData("fault 2", "fault 2 lie")]
    [InlineData("fault two lie", "'two' is not the id of a replica")]
    [InlineData("fault -1 lie", "-1")]
    [InlineData("fault lsit", "Did you mean 'fault list'?")]
    [InlineData("fault list all", "takes no mode")]
    [InlineData("fault 2 lie now", "now")]
    [InlineData("demo frob", "The scenarios are four-steps, silent,")]
    [InlineData("demo lie --traitors 1", "has no generals")]
    [InlineData("demo lie --pause", "on a terminal")]
    [InlineData("demo generals --traitors -1", "0 or more")]
    [InlineData("bench --clients=0 --reads=200", "--reads")]
    [InlineData("stauts", "'stauts'. Did you mean 'status'?")]
    [InlineData("put a b --if-versoin 3", "'--if-versoin'. Did you mean '--if-version'?")]
    [InlineData("get a --endpiont x", "'--endpiont'. Did you mean '--endpoint'?")]
    [InlineData("audit copy", "'audit'. Did you mean 'ledger audit'?")]
    [InlineData("roles list", "'roles'. Did you mean 'grains roles'?")]
    [InlineData("verify a", "Did you mean 'ledger verify' or 'cluster journal verify' or 'backup verify'?")]
    [InlineData("ledger verify", "'ledger verify --help' explains the command.")]
    [InlineData("keys innit", "'innit'. Did you mean 'init'?")]
    [InlineData("demo lei", "'lei' is not a scenario. Did you mean 'lie'?")]
    [InlineData("status --watch --interval 0", "0.1 to 3600")]
    public async Task A_wrong_command_line_exits_with_2_and_says_what_is_wrong(string line, string what)
    {
        var (exitCode, output, errors) = await RunAsync(line.Split(' '));

        Assert.Equal(ExitCode.Usage, exitCode);
        Assert.Empty(output);
        Assert.Contains(what, errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("put a b")]
    [InlineData("get a")]
    [InlineData("delete a")]
    [InlineData("put a b --if-version 1")]
    [InlineData("incr a")]
    [InlineData("list")]
    [InlineData("fault")]
    [InlineData("fault list")]
    [InlineData("fault 2 lie")]
    [InlineData("fault 2 heal")]
    [InlineData("fault 2 censor:me")]
    [InlineData("status")]
    [InlineData("status --watch")]
    [InlineData("bench")]
    [InlineData("demo lie")]
    public async Task Without_a_silo_every_command_says_in_one_line_how_to_start_one(string line)
    {
        var (exitCode, output, errors) = await RunAsync([.. line.Split(' '), Nowhere]);

        Assert.Equal(ExitCode.Failure, exitCode);
        Assert.Empty(output);
        Assert.Equal("No cluster answers at http://127.0.0.1:9. Start one: dotnet run --project silo\n", errors);
    }

    [Fact]
    public async Task With_json_an_error_is_json_too()
    {
        var (exitCode, output, errors) = await RunAsync(["get", "a", Nowhere, "--json"]);

        Assert.Equal(ExitCode.Failure, exitCode);
        Assert.Empty(errors);
        var error = JsonElement.Parse(output).GetProperty("error");
        Assert.Equal("unreachable", error.GetProperty("code").GetString());
        Assert.False(error.GetProperty("mayHaveExecuted").GetBoolean());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_call_with_an_id_that_cannot_connect_has_an_unknown_outcome()
    {
        var key = Path.Combine(Path.GetTempPath(), $"{Guid.NewGuid():N}.pem");
        KeyFile.LoadOrCreate(key).Dispose();

        var (exitCode, output, _) = await RunAsync([
            "call",
            "Account",
            "a",
            "Close",
            "--id",
            "a",
            "--key",
            key,
            Nowhere,
            "--json",
        ]);
        File.Delete(key);

        var error = JsonElement.Parse(output).GetProperty("error");
        Assert.Equal(
            (ExitCode.NoQuorum, "outcome-unknown", true),
            (exitCode, error.GetProperty("code").GetString(), error.GetProperty("mayHaveExecuted").GetBoolean())
        );
    }

    [Fact]
    public void There_are_at_most_20_top_level_commands() => Assert.InRange(TestRoot.Create().Subcommands.Count, 1, 20);

    [Theory]
    [InlineData("--help", "")]
    [InlineData("", "help")]
    public async Task Help_names_every_command_under_its_heading_and_every_exit_code(string argument, string line)
    {
        var (exitCode, output, _) = await RunAsync(argument is "" ? [] : [argument], line);

        Assert.Equal(ExitCode.Done, exitCode);
        Assert.Matches(@"\n\nObserve:\n  status .+\n  doctor .+\n  trace .+\n\n", output);
        Assert.All(TestRoot.Create().Subcommands, command =>
            Assert.Contains($"\n  {command.Name} ", output, StringComparison.Ordinal)
        );
        Assert.Contains("\n  --endpoint <url> ", output, StringComparison.Ordinal);
        Assert.Contains(
            "3 not found, 4 conflict, 5 no quorum in time, 6 busy, 7 degraded",
            output,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task The_word_help_explains_a_command() =>
        Assert.Equal(await RunAsync(["bench", "--help"]), await RunAsync(["help", "bench"]));

    [Fact]
    public async Task The_prompt_runs_every_line_and_returns_the_exit_code_of_the_first_failure()
    {
        var (exitCode, output, errors) = await RunAsync(
            [],
            $"# a comment\n\nhelp get\nfrob\nget a {Nowhere}\nexit\nget never"
        );

        Assert.Equal(ExitCode.Usage, exitCode);
        Assert.Contains("Read an entry.", output, StringComparison.Ordinal);
        Assert.Contains("'frob'", errors, StringComparison.Ordinal);
        Assert.Contains("No cluster answers", errors, StringComparison.Ordinal);
        Assert.DoesNotContain("never", errors, StringComparison.Ordinal);
    }

    private static Task<ConsoleRun> RunAsync(string[] arguments, string input = "") =>
        ConsoleRun.OfAsync(arguments, new StringReader(input));
}

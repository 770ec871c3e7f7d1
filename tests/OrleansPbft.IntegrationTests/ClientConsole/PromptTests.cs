using OrleansPbft.Client;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>The prompt against a real cluster. All lines share one connection while it lasts.</summary>
public sealed class PromptTests : IAsyncLifetime
{
    private readonly ScriptedSilo _cluster = new();

    public ValueTask InitializeAsync() => _cluster.InitializeAsync();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task The_options_of_the_prompt_apply_to_its_lines()
    {
        var run = await RunAsync(["--endpoint", _cluster.Address, "--json"], "put a b", "get nothing");

        Assert.Equal(ExitCode.NotFound, run.ExitCode);
        Assert.Empty(run.Errors);
        Assert.Contains("\"sequence\": 1", run.Output, StringComparison.Ordinal);
        Assert.Contains("\"code\": \"not-found\"", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_line_can_name_another_endpoint_than_the_prompt()
    {
        var run = await RunAsync(["--endpoint", _cluster.Address], "get a --endpoint http://127.0.0.1:9");

        Assert.Equal("No cluster answers at http://127.0.0.1:9. Start one: dotnet run --project silo\n", run.Errors);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task All_lines_share_one_session()
    {
        var run = await RunAsync(["--endpoint", _cluster.Address], "put a 1", "incr a", "incr a 40");

        Assert.Equal(ExitCode.Done, run.ExitCode);
        Assert.Equal(
            ["a = 1", "a = 2", "a = 42"],
            run.Output.Split('\n').Where(static line => line.StartsWith("a =", StringComparison.Ordinal))
        );
        var status = await Admin.StatusDocument.FetchAsync(
            new Uri(_cluster.Address),
            TestContext.Current.CancellationToken
        );
        Assert.Equal(1, status.Replicas.Max(static replica => replica.Sessions));
    }

    [Fact]
    public async Task A_script_ends_at_an_open_quote_because_the_next_lines_may_be_its_value()
    {
        var run = await RunAsync(
            ["--endpoint", _cluster.Address],
            "put drafts 1",
            "put todo \"Friday:",
            "delete drafts",
            "go home\""
        );

        Assert.Equal(ExitCode.Usage, run.ExitCode);
        Assert.Equal(
            "Line 2: A quote (\") is not closed. Nothing was sent. The script ends before that line.\n",
            run.Errors
        );
        Assert.StartsWith(
            "drafts = 1\n",
            (await RunAsync(["--endpoint", _cluster.Address], "get drafts")).Output,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task The_error_for_an_unknown_key_suggests_a_similar_one()
    {
        var run = await RunAsync(
            ["--endpoint", _cluster.Address],
            "put greeting hello",
            "get greting",
            "delete greting"
        );

        Assert.Equal(ExitCode.NotFound, run.ExitCode);
        Assert.Equal(
            "There is no entry 'greting'. Did you mean 'greeting'?\nThere is no entry 'greting'. Did you mean 'greeting'?\n",
            run.Errors
        );
    }

    [Fact]
    public async Task Options_alone_open_no_second_prompt()
    {
        var run = await RunAsync(["--endpoint", _cluster.Address], "--json", "put a b");

        Assert.Equal(ExitCode.Done, run.ExitCode);
        Assert.StartsWith("a = b\n", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_prompt_reports_an_outage_and_works_again_with_a_new_silo()
    {
        var lines = new ScriptedLines(
            () => Task.FromResult("put a b"),
            async () =>
            {
                await _cluster.StopAsync();
                return "get a";
            },
            async () =>
            {
                await _cluster.StartAsync();
                return "get a";
            },
            () => Task.FromResult("put a c")
        );
        var run = await ConsoleRun.OfAsync(["--endpoint", _cluster.Address, "--timeout", "5"], lines);

        Assert.Equal(ExitCode.Failure, run.ExitCode);
        var errors = run.Errors.Split('\n');
        Assert.Equal($"No cluster answers at {_cluster.Address}. Start one: dotnet run --project silo", errors[0]);
        Assert.StartsWith("This is a different cluster than before: ", errors[1], StringComparison.Ordinal);
        Assert.Equal("There is no entry 'a'.", errors[2]);
        Assert.Contains("a = c\n", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_lost_connection_is_replaced_by_a_new_one()
    {
        await using var notices = new StringWriter();
        await using var session = new ConsoleSession(notices);
        var endpoint = new Uri(_cluster.Address);
        var forever = TimeSpan.FromHours(1);
        var before = await session
            .ConnectAsync(ClusterTarget.Silo(endpoint), forever, TestContext.Current.CancellationToken)
            .InTime();
        await new OrleansPbft.KeyValueClient(before)
            .GetAsync("a", cancellationToken: TestContext.Current.CancellationToken)
            .InTime();
        Assert.Same(
            before,
            await session
                .ConnectAsync(ClusterTarget.Silo(endpoint), forever, TestContext.Current.CancellationToken)
                .InTime()
        );

        await _cluster.StopAsync();
        await _cluster.StartAsync();
        await Task.Run(
                async () =>
                {
                    while (session.IsConnected)
                        await Task.Yield();
                },
                TestContext.Current.CancellationToken
            )
            .InTime();
        var after = await session
            .ConnectAsync(ClusterTarget.Silo(endpoint), forever, TestContext.Current.CancellationToken)
            .InTime();

        Assert.NotEqual(before.Cluster.Id, after.Cluster.Id);
        Assert.Contains(after.Cluster.Id.ToString(), notices.ToString(), StringComparison.Ordinal);
        await new OrleansPbft.KeyValueClient(after)
            .GetAsync("a", cancellationToken: TestContext.Current.CancellationToken)
            .InTime();
    }

    private static Task<ConsoleRun> RunAsync(string[] arguments, params string[] lines) =>
        ConsoleRun.OfAsync(arguments, new StringReader(string.Join('\n', lines)));
}

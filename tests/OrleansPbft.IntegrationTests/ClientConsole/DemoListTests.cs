using OrleansPbft.ClientConsole.Tests.Support;

namespace OrleansPbft.ClientConsole.Tests;

/// <summary>The list of the scenarios, which needs no cluster.</summary>
public sealed class DemoListTests
{
    [Fact]
    public async Task The_demo_command_without_a_scenario_lists_all_scenarios()
    {
        var text = await ConsoleRun.OfAsync("demo");
        var json = await ConsoleRun.OfAsync("demo", "--json");

        string[] names = ["four-steps", "silent", "stuck", "wrong", "lie", "new-leader", "too-many", "generals"];
        Assert.Equal(names, text.Output.Split('\n').Take(names.Length).Select(static line => line.Split(' ')[0]));
        Assert.Equal(
            names,
            json.Json.GetProperty("demos").EnumerateArray().Select(static demo => demo.GetProperty("name").GetString())
        );
        Assert.Equal(ExitCode.Done, text.ExitCode);
    }
}

using OrleansPbft.Simulator.Commands;

namespace OrleansPbft.Simulator.Tests.Commands;

public sealed class GeneralsCommandTests
{
    [Theory]
    [InlineData(4, 0)]
    [InlineData(4, 1)]
    [InlineData(7, 2)]
    [InlineData(10, 3)]
    public async Task Loyal_generals_agree_with_up_to_a_third_of_traitors(int generals, int traitors)
    {
        var run = await RunAsync($"--generals {generals} --traitors {traitors} --seed 11");

        Assert.Equal((ExitCode.Done, ""), (run.ExitCode, run.Errors));
        Assert.Equal(3, run.Output.Split('\n').Count(static line => line.StartsWith("[ok]", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Too_many_traitors_can_be_simulated_but_nothing_is_guaranteed()
    {
        var run = await RunAsync("--generals 4 --traitors 2 --seed 1");

        Assert.Equal(ExitCode.Done, run.ExitCode);
        Assert.Matches(@"That is what 2 traitors among 4 can do\.|nothing guarantees that", run.Output);
        Assert.DoesNotContain("[ok]", run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--generals 3", "4 to 64")]
    [InlineData("--generals 4 --traitors 4", "0 to 3")]
    [InlineData("--traitors -1", "0 to 3")]
    [InlineData("--colonels 4", "--colonels")]
    public async Task Invalid_options_are_refused(string options, string reason)
    {
        var run = await RunAsync(options);

        Assert.Equal(ExitCode.Usage, run.ExitCode);
        Assert.Contains(reason, run.Errors, StringComparison.Ordinal);
    }

    private static Task<SimulatorRun> RunAsync(string options) =>
        SimulatorRun.OfAsync(["generals", .. options.Split(' ')]);
}

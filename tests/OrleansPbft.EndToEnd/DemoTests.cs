using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>Runs the guided demos as a user would, with a console process and a silo process.</summary>
[Trait("Category", "Nightly")]
public sealed class DemoTests(FaultySiloFixture fixture) : IClassFixture<FaultySiloFixture>
{
    private SiloProcess Silo => fixture.Silo;

    [Fact]
    public async Task The_new_leader_demo_succeeds_and_leaves_no_fault()
    {
        await using var console = Start("demo", "new-leader");
        await console.TypeAsync(default);

        Assert.True(await console.ExitAsync() == 0, console.Output + console.Errors);
        Assert.Contains("nothing was lost or executed twice", console.Output, StringComparison.Ordinal);
        Assert.Contains("The point: ", console.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("NOT AS EXPECTED", console.Output, StringComparison.Ordinal);
        Assert.Equal(0, await FaultyAsync());
    }

    [Fact]
    public async Task An_interrupted_demo_heals_its_faults()
    {
        await using var console = Start("demo", "too-many");
        await console.LineAsync("3. A patient client"); // two replicas are silent now
        Assert.Equal(2, await FaultyAsync());
        console.Signal(ProgramProcess.Interrupt);

        Assert.Equal(1, await console.ExitAsync());
        Assert.Contains("Stopped.", console.Errors, StringComparison.Ordinal);
        Assert.Equal(0, await FaultyAsync());
    }

    private ProgramProcess Start(params string[] arguments) =>
        ProgramProcess.Start("Client", arguments, ("Pbft__Client__Endpoint", Silo.Address.ToString()));

    private async Task<int> FaultyAsync() =>
        (await Silo.SendAsync(HttpMethod.Get, "/v1/faults")).Body.GetProperty("faulty").GetInt32();
}

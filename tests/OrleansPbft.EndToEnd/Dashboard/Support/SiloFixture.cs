namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>One silo for all tests of a class. Its four replicas can be made faulty on purpose.</summary>
public sealed class SiloFixture : IAsyncLifetime
{
    internal SiloProcess Silo { get; private set; } = null!;

    public async ValueTask InitializeAsync() =>
        Silo = await SiloProcess.StartAsync("--Pbft:FaultInjection:Enabled=true");

    public ValueTask DisposeAsync() => Silo.DisposeAsync();
}

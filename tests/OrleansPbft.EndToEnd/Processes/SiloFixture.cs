namespace OrleansPbft.EndToEnd;

/// <summary>
/// A silo that only the tests of one class use, one after the other. So a test may count requests or inject faults,
/// which <see cref="SharedSilos"/> does not allow.
/// </summary>
public class SiloFixture : IAsyncLifetime
{
    internal SiloProcess Silo { get; private protected set; } = null!;

    /// <summary>The silo's command line.</summary>
    protected virtual string[] Settings => SiloProcess.Patient;

    public virtual async ValueTask InitializeAsync() => Silo = await SiloProcess.StartAsync(Settings);

    public ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return StopAsync();
    }

    /// <summary>The silo that runs a replica.</summary>
    internal virtual SiloProcess SiloOf(int replica) => Silo;

    protected virtual ValueTask StopAsync() => Silo.DisposeAsync();
}

/// <summary>A <see cref="SiloFixture"/> whose replicas can be made faulty on purpose.</summary>
public sealed class FaultySiloFixture : SiloFixture
{
    protected override string[] Settings => ["--Pbft:FaultInjection:Enabled=true"];
}

/// <summary>Like <see cref="FaultySiloFixture"/>, but stays in view 0, however slow the machine is.</summary>
public sealed class PatientFaultySiloFixture : SiloFixture
{
    protected override string[] Settings => [.. SiloProcess.Patient, "--Pbft:FaultInjection:Enabled=true"];
}

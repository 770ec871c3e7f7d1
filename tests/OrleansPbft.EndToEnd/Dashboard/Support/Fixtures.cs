namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>A federation of four processes that stays in view 0. The tests look at the silo of a backup.</summary>
public class MemberFixture : SiloFixture
{
    private Federation _federation = null!;
    private SiloProcess[] _silos = [];

    protected override string[] Settings => [.. SiloProcess.Patient, "--Pbft:FaultInjection:Enabled=true"];

    public override ValueTask InitializeAsync() => StartAsync("Silo", []);

    protected override async ValueTask StopAsync()
    {
        foreach (var silo in _silos)
            silo.Http.Dispose();
        await _federation.DisposeAsync();
    }

    internal override SiloProcess SiloOf(int replica) => _silos[replica];

    private protected async ValueTask StartAsync(string program, string[] keys)
    {
        _federation = await Federation.CreateAsync(keys, Settings, program: program);
        await _federation.StartAllAsync();
        _silos = await Task.WhenAll(Enumerable.Range(0, 4).Select(member => SiloProcess.OfAsync(_federation[member])));
        Silo = _silos[1];
    }
}

/// <summary>The register's sample as a local cluster, with a key-value store, a ledger and the default time-outs.</summary>
public sealed class LocalRegisterFixture : SiloFixture
{
    protected override string[] Settings =>
        ["--Pbft:Service=Grains,KeyValueStore", "--Pbft:LedgerMiB=16", "--Pbft:FaultInjection:Enabled=true"];

    public override async ValueTask InitializeAsync() => Silo = await SiloProcess.StartAsync(Settings, [], "Register");
}

/// <summary>Like <see cref="LocalRegisterFixture"/>, as a federation.</summary>
public sealed class MemberRegisterFixture : MemberFixture
{
    protected override string[] Settings => [SiloProcess.NoRotation, "--Pbft:FaultInjection:Enabled=true"];

    public override async ValueTask InitializeAsync()
    {
        await StartAsync("Register", ["--service", "Grains,KeyValueStore", "--option", "LedgerMiB=16"]);
        for (var member = 0; member < 4; member++)
            await SiloOf(member).Process.SaidAsync("of epoch 1"); // epoch 1 records the program
    }
}

namespace OrleansPbft.EndToEnd;

/// <summary>The samples do what they claim to show.</summary>
public sealed class SampleTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_replica_that_invents_money_is_outvoted_caught_and_repaired()
    {
        await using var bank = ProgramProcess.Start("Bank", ["--urls", "http://127.0.0.1:0"]);

        await bank.LineAsync("alice pays in 100 cents, and has 100.");
        await bank.LineAsync("alice pays 30 cents to bob. alice has 70, bob has 30.");
        await bank.LineAsync("bob cannot pay -70 cents. alice has 70, bob has 30.");
        await bank.LineAsync("Replica 3 has given mallory 1,000,000 cents. mallory pays in 1 cent, and has 1.");
        await bank.LineAsync("  replica 3 has a different state at n 128 than a quorum certified");
        await bank.LineAsync("  replica 3 has fetched the state");
        await bank.SaidAsync("  replica 3 had other values at n 128", "Account/mallory");
        await bank.LineAsync("The invented money is gone, and mallory has 1.");
    }

    [Fact]
    [Trait("Category", "Nightly")] // it uses fixed ports
    public async Task A_warehouse_of_four_silos_keeps_its_stock_whichever_silo_ends()
    {
        var folder = Directory.CreateTempSubdirectory("orleanspbft-warehouse-");
        var keys = Path.Combine(folder.FullName, "warehouse");
        var (exitCode, output) = await Federation.RunAsync("keys", "init", "--access", "Open", "--out", keys);
        Assert.True(exitCode == 0, output);
        var silos = Enumerable.Range(0, 4).Select(i => ProgramProcess.Start("Warehouse", [keys, $"{i}"])).ToArray();
        try
        {
            foreach (var silo in silos)
                await silo.LineAsync("Ready.");
            await SiloPort.AssertOnlyReplicasGetInAsync(11111, Path.Combine(keys, "replica-1"));
            await ProgramProcess
                .Start("Warehouse", [keys, "0"], ("Pbft__JournalDirectory", "copy"))
                .AssertRefusesAsync(1, "replica-0 seems to run already");
            await ProgramProcess.Start("Warehouse", [keys, "4"]).AssertRefusesAsync(1, "There is no folder");

            await silos[1].TypeAsync("apples 5\n"u8.ToArray()); // also closes standard input, so the silo stops
            await silos[1].LineAsync("apples: 5");
            Assert.Equal(0, await silos[1].ExitAsync());
            await silos[3].TypeAsync("apples -2\n"u8.ToArray());
            await silos[3].LineAsync("apples: 3");
        }
        finally
        {
            foreach (var silo in silos)
                await silo.DisposeAsync();
            folder.Delete(recursive: true);
        }
    }
}

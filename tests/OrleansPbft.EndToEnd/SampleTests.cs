using System.Net;
using System.Text.Json;
using System.Text.RegularExpressions;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>The samples do what they claim to show.</summary>
public sealed class SampleTests
{
    [Fact]
    public async Task A_call_that_reads_the_clock_fails_alone_and_a_replica_that_invents_money_is_outvoted()
    {
        await using var bank = StartBank();

        await bank.LineAsync("alice pays in 100 cents, and has 100.");
        await bank.LineAsync("alice pays 30 cents to bob. alice has 70, bob has 30.");
        await bank.LineAsync("bob cannot pay -70 cents. alice has 70, bob has 30.");
        await bank.SaidAsync("  The operator sees", "was outvoted on Clerk/clerk.CloseDay", "Account/mallory");
        await bank.LineAsync("The invented money is gone, and mallory has 0.");
        await bank.SaidAsync("[2080]", "Branch/london.Open");

        var shown = File.ReadLines(Path.Combine(Repository.Root, "docs", "guides", "determinism.md"))
            .SkipWhile(static line => line != "$ dotnet run --project samples/Bank")
            .Skip(1)
            .TakeWhile(static line => line != "```")
            .ToArray();
        Assert.NotEmpty(shown);
        Assert.All(shown, line => Assert.Matches(string.Join(".*", line.Split('…').Select(Regex.Escape)), bank.Output));

        var address = (await bank.LineAsync("  dashboard")).Split(' ')[^1];
        var diagnosis = "";
        await Poll.UntilNoneAsync(async () =>
        {
            // Only one replica was outvoted, and on a busy machine its status can be late.
            diagnosis = (await Federation.RunAsync("doctor", "--endpoint", address)).Output;
            return diagnosis.Contains("(outvoted)", StringComparison.Ordinal) ? null : diagnosis;
        });
        Assert.Matches(@"\(not-agreed\).*Branch/london\.Open.*' here and '", diagnosis);
        Assert.Matches(@"\(outvoted\).*Clerk/clerk\.CloseDay.*Account/mallory", diagnosis);
        var id = diagnosis.Split("(not-agreed)")[1].Split("UTC, trace ")[1].Split(')')[0];
        var trace = await Federation.RunAsync("trace", id, "--endpoint", address);
        Assert.Matches(
            "(?s)Branch.Open; a call failed without effect.*draft.*endorsement.*differing.*' here",
            trace.Output
        );

        var cancelled = TestContext.Current.CancellationToken;
        using var http = new HttpClient { BaseAddress = new(address) };
        using var answer = await http.PostAsync("/v1/grains/Branch/Open?key=paris", null, cancelled);
        var problem = JsonElement.Parse(await answer.Content.ReadAsStringAsync(cancelled));
        Assert.Equal(HttpStatusCode.UnprocessableEntity, answer.StatusCode);
        Assert.Equal("not-agreed", problem.GetProperty("code").GetString());
        Assert.Contains("Branch/paris.Open", problem.GetProperty("detail").GetString(), StringComparison.Ordinal);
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
                .AssertRefusesAsync(1, "This silo seems to run already");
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

    /// <summary>Starts the bank with a primary that stays, because a trace shows the drafts of only one view.</summary>
    internal static ProgramProcess StartBank() =>
        ProgramProcess.Start("Bank", ["--urls", "http://127.0.0.1:0", .. SiloProcess.Patient]);
}

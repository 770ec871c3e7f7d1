using System.Net.ServerSentEvents;
using System.Text.Json;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>The same replicated grain, unchanged, in a federation and in an Orleans cluster.</summary>
public sealed class ReplicatedGrainTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Nightly")]
    public async Task The_register_sample_survives_the_loss_of_a_member(bool isOneOrleansCluster)
    {
        await using var register = await Federation.CreateAsync(
            ["--service", "Grains"],
            Federation.Quick,
            isOneOrleansCluster: isOneOrleansCluster,
            program: "Register"
        );
        await register.StartAllAsync();

        var (exitCode, output) = await register.AskAsync(
            "call",
            "Certificate",
            "4711",
            "Issue",
            "Turbine blade",
            "2030-12-31"
        );
        Assert.True(exitCode == 0, output);
        await register.KillAsync(0);
        (exitCode, output) = await register.AskAsync("call", "Certificate", "4711", "Show");
        Assert.True(exitCode == 0 && output.Contains("\"part\":\"Turbine blade\"", StringComparison.Ordinal), output);

        using var other = await register.ApiOfAsync(2);
        using var refusal = await other.PostAsJsonAsync(
            "/v1/grains",
            new
            {
                grain = "Certificate",
                key = "4711",
                call = "Revoke",
                args = (string[])["broken"],
            },
            Cancelled
        );
        Assert.Contains(
            "Only the issuer can revoke the certificate of 4711.",
            await refusal.Content.ReadAsStringAsync(Cancelled),
            StringComparison.Ordinal
        );

        using var issued = await other.PostAsJsonAsync(
            "/v1/grains",
            new
            {
                grain = "Certificate",
                key = "1",
                call = "Issue",
                args = (string[])["Bolt", "2030-12-31"],
            },
            Cancelled
        );
        var answer = await issued.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<JsonElement>(Cancelled);
        Assert.Equal("Bolt", answer.GetProperty("answer").GetProperty("part").GetString());
        Assert.InRange(answer.GetProperty("replicas").GetArrayLength(), 2, 3);
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_subscriber_gets_each_event_once_across_a_view_change_and_a_restart_of_all_replicas()
    {
        await using var register = await Federation.CreateAsync(
            ["--service", "Grains"],
            Federation.Quick,
            program: "Register"
        );
        await register.StartAllAsync();
        await using var watcher = ProgramProcess.Start(
            "Client",
            ["--config", register.PathOf("client"), "grains", "watch", "Certificate"]
        );

        var first = await IssueAsync("Bolt");
        await register.KillAsync(0);
        await IssueAsync("Nut");
        await register.KillAllAsync();
        await register.StartAllAsync();
        await IssueAsync("Washer");

        var (_, resumed) = await register.AskAsync(
            "grains",
            "watch",
            "Certificate",
            "--after",
            first.Split(' ')[0],
            "--no-follow"
        );
        Assert.Equal($"{first}\n{resumed}", watcher.Output, ignoreLineEndingDifferences: true);
        Assert.Equal("Bolt\nNut\nWasher\n", (await register.AskAsync("grains", "keys", "Certificate")).Output);
        Assert.Equal(
            "Washer\nNut\nBolt\n",
            (
                await register.AskAsync(
                    "grains",
                    "find",
                    "Certificate",
                    "ValidUntil",
                    "--before",
                    "2031-01-01",
                    "--allow-incomplete",
                    "--descending"
                )
            ).Output
        );
        Assert.Equal("ValidUntil: ready\n", (await register.AskAsync("grains", "indexes", "Certificate")).Output);
        Assert.Contains("0 failed", (await register.AskAsync("grains", "migration", "Certificate")).Output);

        using var api = await register.ApiOfAsync(1);
        api.DefaultRequestHeaders.Add("Last-Event-ID", first.Split(' ')[0]);
        await using var stream = await api.GetStreamAsync("/v1/grains/Certificate/events", Cancelled);
        var sent = await SseParser.Create(stream).EnumerateAsync(Cancelled).Take(2).ToListAsync(Cancelled);
        Assert.Equal(
            ["Nut", "Washer"],
            sent.Select(static item => JsonElement.Parse(item.Data).GetProperty("key").GetString())
        );

        async Task<string> IssueAsync(string part)
        {
            var (exitCode, output) = await register.AskAsync("call", "Certificate", part, "Issue", part, "2030-12-31");
            Assert.True(exitCode == 0, output);
            return await watcher.SaidAsync($"  {part}  Entry ");
        }
    }

    /// <summary>
    /// A call id is scoped to the client's key, and a federation's console uses the same key in every run.
    /// </summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task A_repeated_call_returns_the_first_result()
    {
        await using var register = await Federation.CreateAsync(["--service", "Grains"], program: "Register");
        await register.StartAllAsync();
        string[] call = ["call", "Certificate", "1", "Issue", "Bolt", "2030-12-31"];

        var first = await register.AskAsync([.. call, "--id", "a"]);
        var again = await register.AskAsync([.. call, "--id", "a"]);
        var other = await register.AskAsync(call);

        Assert.Equal((0, 0), (first.ExitCode, again.ExitCode));
        Assert.Equal(first.Output.Split('\n')[0], again.Output.Split('\n')[0]);
        Assert.Equal("1 has a certificate already.\n", other.Output);
    }
}

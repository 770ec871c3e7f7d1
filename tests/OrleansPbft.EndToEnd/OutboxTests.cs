using System.Net;
using System.Text;
using System.Text.Json;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>
/// A grain makes a payment through the outbox and a real HTTP server. Silos are killed at each step of the payment.
/// </summary>
[Trait("Category", "Nightly")]
public sealed class OutboxTests : IDisposable
{
    private const string Source = """
        using OrleansPbft;
        using Purses;

        var bank = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = new(Environment.GetEnvironmentVariable("BANK") ?? "http://127.0.0.1:9/") };
        return PbftHost.Run(args, silo => silo.Services.AddOutboxHandler<Payment, string>(
            (payment, context) => bank.GetStringAsync($"{context.Member}/{context.Id}", context.CancellationToken)));

        namespace Purses
        {
            public sealed record Payment(long Cents) : IOutboxRequest<string>;

            public interface IPurse : IReplicatedGrain
            {
                Task<Guid> Pay(string member);
                Task Open();
                Task<string> Results();
            }

            public sealed class Purse : ReplicatedGrain, IPurse
            {
                private string _results = "";
                private bool _isOpen;

                public Task<Guid> Pay(string member) => Task.FromResult(Outbox.Send(member, new Payment(1), OnPaid));
                public Task Open() => Task.FromResult(_isOpen = true);
                public Task<string> Results() => Task.FromResult(_results);

                private Task OnPaid(OutboxResult<string> result) =>
                    _isOpen ? Task.FromResult(_results += $"[{result.Answer ?? result.Error} says {result.Members[0]}]") : throw new InvalidOperationException("Not open.");
            }
        }
        """;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-outbox-");
    private readonly HttpListener _bank = new();

    public void Dispose()
    {
        _bank.Close();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Only_the_operator_of_the_addressed_member_ends_a_request_and_a_recovery_lists_it()
    {
        var program = await SiloBuild.BuildAsync(_folder, "purses", Source, "1.0.0");
        await using var federation = await Federation.CreateAsync(
            ["--service", "Grains"],
            Federation.Quick,
            program: program
        );
        await federation.StartAllAsync();
        var (member, backup) = (federation.File.Current.Members[3].Name, federation.PathOf("backup.pbft"));
        var (own, other) = (federation.PathOf(member), federation.PathOf(federation.File.Current.Members[0].Name));
        await AskAsync(0, own, "call", "Purse", "alice", "Open");
        var first = await PayAsync();
        var saved = await AskAsync(0, own, "backup", "--out", backup);
        var second = await PayAsync();
        await federation.SettledAsync();

        var list = await AskAsync(0, own, "grains", "outbox", "list", "--limit", "1");
        Assert.Empty(JsonFields.Problems("grains outbox list", list));
        Assert.Equal(first, $"{Assert.Single(list.GetProperty("requests").EnumerateArray()).GetProperty("id")}");
        Assert.True(list.GetProperty("hasMore").GetBoolean());
        var text = (await Federation.RunAsync(["--config", own, "grains", "outbox", "list"])).Output;
        Assert.Contains($"{second}  Purses.Payment {{\"cents\":1}}", text, StringComparison.Ordinal);

        await AskAsync(3, other, "grains", "outbox", "end", first, "--reason", "forged");
        await AskAsync(2, own, "grains", "outbox", "end", "--reason", "all");
        await AskAsync(3, own, "grains", "outbox", "end", "--type", "Purses.Mail", "--reason", "no mail");
        var ended = await AskAsync(0, own, "grains", "outbox", "end", first, "--reason", "by id");
        await AskAsync(0, own, "grains", "outbox", "end", "--type", "Purses.Payment", "--reason", "by type");
        Assert.Empty(JsonFields.Problems("grains outbox end", ended));
        await Poll.UntilNoneAsync(async () =>
            $"{(await AskAsync(0, own, "call", "Purse", "alice", "Results")).GetProperty("result")}" is var results
            && results == $"[by id says {member}][by type says {member}]"
                ? null
                : results
        );

        await federation.KillAllAsync();
        var (founder, recovered) = (federation.PathOf("ann"), federation.PathOf("recovered"));
        await Federation.RunAsync(["keys", "member", "--name", "ann", "--address", "ann:1", "--out", founder]);
        var (_, report) = await Federation.RunAsync([
            "cluster",
            "recover",
            $"--backup={backup}",
            $"--journal={federation.JournalOf(3)}",
            $"--until={saved.GetProperty("sequence")}",
            $"--member={Path.Combine(founder, ConfigFolder.Member)}",
            $"--out={recovered}",
            "--",
            "dotnet",
            program,
        ]);
        Assert.Matches($"(?s)waiting requests of the outbox.*{first}.*from lost calls.*{second}", report);
        Assert.Equal(2, File.ReadLines(Path.Combine(recovered, "outgoing.jsonl")).Count());

        async Task<string> PayAsync() =>
            $"{(await AskAsync(0, own, "call", "Purse", "alice", "Pay", member)).GetProperty("result")}";

        static async Task<JsonElement> AskAsync(int expectedExitCode, string folder, params string[] command)
        {
            var (exitCode, output) = await Federation.RunAsync(["--config", folder, "--json", .. command]);
            Assert.True(exitCode == expectedExitCode, $"{string.Join(' ', command)}: {output}");
            return JsonElement.Parse(output);
        }
    }

    [Fact]
    public async Task A_payment_keeps_its_id_and_its_answer_comes_once()
    {
        var address = $"http://127.0.0.1:{Federation.FreePorts().Port}/";
        _bank.Prefixes.Add(address);
        _bank.Start();
        await using var federation = await Federation.CreateAsync(
            ["--service", "Grains"],
            Federation.Quick,
            environment: [("BANK", address)],
            program: await SiloBuild.BuildAsync(_folder, "purses", Source, "1.0.0")
        );
        var member = federation.File.Current.Members[3].Name;
        await federation.StartAllAsync(without: 3);

        // The request commits while the member that must send it is down. Then all silos are killed.
        var id = (await CallAsync("Pay", member)).Split('\n')[0].Trim('"');
        Assert.Contains($"1 for {member}", (await federation.AskAsync("status")).Output, StringComparison.Ordinal);
        await federation.KillAllAsync();
        await federation.StartAllAsync();

        // The member is killed while the bank is handling the request.
        await NextRequestAsync();
        await federation.KillAsync(3);
        await federation.StartAsync(3);

        // The bank fails, and then answers while no quorum runs. So the member dies with the only copy of the answer.
        var failure = await NextRequestAsync();
        failure.StatusCode = 503;
        failure.Close();
        var response = await NextRequestAsync();
        await Task.WhenAll(federation.KillAsync(0), federation.KillAsync(1), federation.KillAsync(2));
        response.Close(Encoding.UTF8.GetBytes("lost"), willBlock: true);
        await federation.KillAsync(3);
        await federation.StartAllAsync();

        // The next kill comes after the answer is ordered, but before the grain has processed it.
        (await NextRequestAsync()).Close(Encoding.UTF8.GetBytes("paid"), willBlock: true);
        await Poll.UntilNoneAsync(async () =>
            (await federation.AskAsync("status")).Output is var status
            && status.Contains("outbox", StringComparison.Ordinal)
                ? status
                : null
        );
        await federation.KillAllAsync();
        await federation.StartAllAsync();
        await CallAsync("Open");
        await Poll.UntilNoneAsync(
            async () =>
                await CallAsync("Results") is var results && results.Contains('[', StringComparison.Ordinal)
                    ? null
                    : results,
            TimeSpan.FromMinutes(5)
        );

        // Finally, all silos are killed after the grain has processed the answer.
        await federation.KillAllAsync();
        await federation.StartAllAsync();
        Assert.Equal($"[paid says {member}]", (await CallAsync("Results")).Split('\n')[0].Trim('"'));

        async Task<HttpListenerResponse> NextRequestAsync()
        {
            var call = await _bank.GetContextAsync().InTime();
            Assert.Equal($"/{member}/{id}", call.Request.RawUrl);
            return call.Response;
        }

        async Task<string> CallAsync(params string[] call)
        {
            var (exitCode, output) = await federation.AskAsync(["call", "Purse", "alice", .. call]);
            Assert.True(exitCode == 0, output);
            return output;
        }
    }
}

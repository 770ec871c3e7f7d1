using System.Net;
using System.Text;
using System.Text.Json;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Receipts.Tests;

/// <summary>Receipts and histories over HTTP.</summary>
public sealed class ReceiptApiTests(LedgerSilo silo) : IClassFixture<LedgerSilo>, IDisposable
{
    private readonly HttpClient _http = new() { Timeout = SafetyNet.Limit };

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose() => _http.Dispose();

    [Theory]
    [InlineData("PUT /v1/kv/a?", """{"value":"b"}""", 200, """put "a" = "b" -> Written""")]
    [InlineData("POST /v1/kv/n/increment?", """{"by":3}""", 200, """increment "n" by 3 -> Written "3",""")]
    [InlineData("GET /v1/kv?prefix=none&", null, 200, """list up to 100 keys with the prefix "none" -> []""")]
    [InlineData("GET /v1/kv/a%01?", null, 400, "-> rejected: ")]
    [InlineData("GET /v1/kv/none?", null, 404, """get "none" -> NotFound""")]
    [InlineData("DELETE /v1/kv/none?", null, 404, """delete "none" -> NotFound""")]
    public async Task An_answer_or_a_refusal_comes_with_its_receipt(string line, string? json, int status, string call)
    {
        var (actual, answer) = await SendAsync(silo, $"{line}receipt=true", json);

        var proven = await silo.VerifyAsync(answer.GetProperty("receipt").GetString()!);
        Assert.Equal((status, answer.GetProperty("ledgerIndex").GetInt64()), (actual, proven.Entry.Index));
        Assert.Contains(call, $"{proven.Entry.Call}", StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_receipt_can_be_fetched_later_by_the_index_in_the_answer()
    {
        var (_, answer) = await SendAsync(silo, "PUT /v1/kv/later", """{"value":"ü"}""");

        var text = await _http.GetStringAsync(
            $"{silo.Address}/v1/receipts/{answer.GetProperty("ledgerIndex")}",
            Cancelled
        );

        Assert.False(answer.TryGetProperty("receipt", out _));
        Assert.Equal("put \"later\" = \"ü\"", (await silo.VerifyAsync(text)).Entry.Call!.OperationText);
    }

    [Theory]
    [InlineData("\r", 1)]
    [InlineData(" \n", 1)]
    [InlineData("\n  ", 2)]
    public async Task A_receipt_with_added_white_space_is_refused_for_that(string lineEnd, int line)
    {
        var (_, answer) = await SendAsync(silo, "GET /v1/kv/none?receipt=true", null);
        var text = answer.GetProperty("receipt").GetString()!.ReplaceLineEndings(lineEnd);

        var refusal = Assert.Throws<InvalidDataException>(() => Receipt.Parse(text));

        Assert.StartsWith($"Line {line} begins or ends with white space", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("DELETE /v1/kv/users/", null, 400, "The path ends with a slash. Write a slash in a key as %2F.")]
    [InlineData("GET /v1/kv/users/ada", null, 404, "There is nothing at this path. Write a slash in a key as %2F.")]
    [InlineData("PUT /v1/kv/users", "null", 400, "This path needs a JSON object as its body.")]
    public async Task A_faulty_request_is_told_its_own_fault(string line, string? json, int status, string detail)
    {
        var (actual, problem) = await SendAsync(silo, line, json);

        Assert.Equal(status, actual);
        Assert.StartsWith(detail, problem.GetProperty("detail").GetString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_operator_gets_a_call_that_is_withheld_from_clients()
    {
        await using var other = await PbftClient.ConnectAsync(new() { Endpoints = [new(silo.Address)] }, Cancelled);
        var outcome = await other.For(nameof(RegisterService)).SubmitAsync(["private"u8.ToArray()], Cancelled);
        var index = outcome.Results[0].LedgerIndex!.Value;

        var text = await _http.GetStringAsync($"{silo.Address}/v1/receipts/{index}", Cancelled);

        Assert.Equal("RegisterService \"private\"", (await silo.VerifyAsync(text)).Entry.Call!.OperationText);
        Assert.Null((await silo.ProveAsync(index)).Entry.Call);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_history_is_refused_until_the_replica_has_repaired_its_state()
    {
        await using var damaged = await LedgerSilo.StartAsync();
        while (damaged.Replicas.Any(static replica => replica.Inspect(static machine => machine.StableState) is null))
            await damaged.PutAsync("h", "1");
        foreach (var replica in damaged.Replicas)
        {
            var storage = replica.Inspect(static machine => machine.StableState)!.Storage;
            await damaged.SetFaultAsync(replica.Id.Index, "crash"); // so that the repair waits
            _ = replica.Monitor.GetStatus(); // waits for an iteration that has begun
            storage.ReportDamage();
        }

        var (status, problem) = await SendAsync(damaged, "GET /v1/history?key=h");
        Assert.Equal(503, status);
        Assert.Equal("repairing", problem.GetProperty("code").GetString());

        foreach (var replica in damaged.Replicas)
            await damaged.SetFaultAsync(replica.Id.Index, null);
        while (status == 503)
            (status, _) = await SendAsync(damaged, "GET /v1/history?key=h");
        Assert.Equal(200, status);
    }

    [Fact]
    public async Task A_history_comes_in_pages()
    {
        long[] indexes = [await silo.PutAsync("h", "1"), await silo.PutAsync("h", "2"), await silo.PutAsync("h", "3")];

        var (_, first) = await SendAsync(silo, "GET /v1/history?key=h&limit=2");
        var (_, second) = await SendAsync(silo, $"GET /v1/history?key=h&limit=2&before={first.GetProperty("next")}");

        JsonElement[] entries =
        [
            .. new[] { first, second }.SelectMany(static page => page.GetProperty("entries").EnumerateArray()),
        ];
        Assert.Equal(indexes.OrderDescending(), entries.Select(static entry => entry.GetProperty("index").GetInt64()));
        Assert.Equal("put \"h\" = \"1\"", entries[2].GetProperty("call").GetString());
        Assert.Equal($"{silo.Client.Id}", entries[2].GetProperty("client").GetString());
        Assert.False(second.TryGetProperty("next", out _));
    }

    [Theory]
    [InlineData("/v1/receipts/1000000", 400, "The ledger has no entry 1000000.")]
    [InlineData("/v1/kv/a?receipt=please", 400, "receipt must be true or false")]
    [InlineData("/v1/history?key=a&limit=0", 400, "1 to 1000")]
    public async Task A_wrong_request_is_refused_with_the_reason(string path, int status, string reason)
    {
        var (actual, problem) = await SendAsync(silo, $"GET {path}");

        Assert.Equal(status, actual);
        Assert.Contains(reason, problem.GetProperty("detail").GetString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("/v1/receipts/0")]
    [InlineData("/v1/history?key=a")]
    public async Task Only_the_operator_may_read_the_ledger(string path)
    {
        _http.DefaultRequestHeaders.Add("X-Forwarded-For", "192.0.2.1");

        using var response = await _http.GetAsync(silo.Address + path, Cancelled);

        Assert.Equal(HttpStatusCode.Forbidden, response.StatusCode);
    }

    [Fact]
    public async Task A_cross_site_page_cannot_force_an_ordered_read_by_asking_for_a_receipt()
    {
        _http.DefaultRequestHeaders.Add("Origin", "https://other.example");

        Assert.Equal(200, (await SendAsync(silo, "GET /v1/kv")).Status);
        Assert.Equal(403, (await SendAsync(silo, "GET /v1/kv?receipt=true")).Status);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_cluster_without_a_ledger_refuses_all_requests_for_receipts_without_executing_them()
    {
        await using var plain = await LedgerSilo.StartAsync(ledgerMiB: 0);
        var folder = plain.NewPath();

        foreach (
            var line in new[] { "POST /v1/kv/a/increment?receipt=true", "GET /v1/receipts/0", "GET /v1/history?key=a" }
        )
        {
            var (status, problem) = await SendAsync(plain, line);
            Assert.Equal((404, "no-ledger"), (status, problem.GetProperty("code").GetString()));
        }

        string[][] commands =
        [
            ["incr", "a", "--receipt", folder],
            ["ledger", "receipt", "0"],
            ["ledger", "history", "a"],
            ["ledger", "audit", folder],
        ];
        foreach (var command in commands)
            await plain.RunAsync(command).Fails("keeps no ledger");
        Assert.Throws<NotSupportedException>(plain.Client.WithReceipt);
        await Assert.ThrowsAsync<NotSupportedException>(() => plain.ProveAsync(0));

        var (_, answer) = await SendAsync(plain, "POST /v1/kv/a/increment");
        Assert.Equal(1, answer.GetProperty("value").GetInt64());
        Assert.False(answer.TryGetProperty("ledgerIndex", out _));
        Assert.False(Path.Exists(folder));
    }

    private async Task<(int Status, JsonElement Body)> SendAsync(LedgerSilo to, string line, string? json = null)
    {
        using var request = new HttpRequestMessage(new(line.Split(' ')[0]), to.Address + line.Split(' ')[1]);
        if (json is not null)
            request.Content = new StringContent(json, Encoding.UTF8, "application/json");
        using var response = await _http.SendAsync(request, Cancelled);
        return ((int)response.StatusCode, await response.Content.ReadFromJsonAsync<JsonElement>(Cancelled));
    }
}

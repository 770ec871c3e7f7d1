using System.Security.Cryptography;
using System.Text;
using OrleansPbft.ClientConsole;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Receipts.Tests;

/// <summary>--receipt, and the commands receipt, verify, history and ledger.</summary>
public sealed class ReceiptCommandTests(LedgerSilo silo) : IClassFixture<LedgerSilo>
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("put a b", ExitCode.Done, "put \"a\" = \"b\"")]
    [InlineData("incr n 2", ExitCode.Done, "increment \"n\" by 2")]
    [InlineData("list none", ExitCode.Done, "list up to 100 keys with the prefix \"none\"")]
    [InlineData("get none", ExitCode.NotFound, "get \"none\"")]
    [InlineData("delete none", ExitCode.NotFound, "delete \"none\"")]
    [InlineData("put c d --if-version 7", ExitCode.Conflict, "put \"c\" = \"d\" if its version is 7")]
    public async Task A_command_saves_the_receipt_of_its_call_also_if_that_is_refused(
        string line,
        int exitCode,
        string call
    )
    {
        var file = silo.NewPath();

        var run = await silo.RunAsync([.. line.Split(' '), "--receipt", file]);

        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains($"whose receipt is in {file}", run.Output + run.Errors, StringComparison.Ordinal);
        await VerifyAsync(file).Says("The receipt is valid.", $"called\n  {call}\n");
    }

    [Fact]
    public async Task A_call_is_not_made_if_its_receipt_cannot_be_saved()
    {
        await silo.RunAsync("put", "unsaved", "x", "--receipt", silo.ClusterFile).Fails("exists already");
        await silo.RunAsync("put", "unsaved", "x", "--receipt", Path.Combine(silo.NewPath(), "r")).Fails("no folder");

        await silo.RunAsync("ledger", "history", "unsaved").Says("No retained call has changed it.");
    }

    [Fact]
    public async Task A_receipt_can_be_fetched_later_by_the_index_in_the_answer()
    {
        var (key, file) = (silo.NewPath(), silo.NewPath());
        var client = (await ConsoleRun.OfAsync("keys", "id", "--create", key, "--json").Json()).GetProperty("client");
        var index = (await silo.RunAsync("put", "later", "x", "--key", key, "--json").Json()).GetProperty(
            "ledgerIndex"
        );

        await silo.RunAsync("ledger", "receipt", $"{index}", "--out", file).Says();
        var printed = await silo.RunAsync("ledger", "receipt", $"{index}").Says();

        await VerifyAsync(file).Says($"the client {client} called", $"entry {index} in", $"{silo.Client.Cluster.Id}");
        var proven = await silo.VerifyAsync(Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(printed.Output)));
        Assert.Equal(index.GetInt64(), proven.Entry.Index);
    }

    [Fact]
    public async Task An_index_that_the_ledger_does_not_have_is_refused()
    {
        await silo.RunAsync("ledger", "receipt", "1000000").Fails("The ledger has no entry 1000000.");
        await silo.RunAsync("ledger", "receipt", "-1").Fails("-1 is not an index.", ExitCode.Usage);
    }

    [Fact]
    public async Task Verify_reports_why_a_receipt_is_invalid()
    {
        await silo.FillAsync(2);
        var receipt = await silo.Client.GetReceiptAsync(await silo.PutAsync("owed", "100"), Cancelled);
        var (text, body) = ($"{receipt}", receipt.Body.ToArray());
        "900"u8.CopyTo(body.AsSpan(body.AsSpan().LastIndexOf("100"u8)));
        var lastLine = text[(text.LastIndexOf('—'))..];

        await RefusesAsync($"{receipt.WithBody(body)}", "The entry's call or result was changed");
        await RefusesAsync(
            text.Replace($"index {receipt.Index}", "index 0", StringComparison.Ordinal),
            "not in the ledger"
        );
        await RefusesAsync(text[..^lastLine.Length], "Only 2 members of epoch 0 have signed it, and 3 must.");
        await RefusesAsync(text[..100], "The receipt is truncated");
        await RefusesAsync(
            text.Replace($"{silo.Client.Cluster.Id}", "other", StringComparison.Ordinal),
            "from the log"
        );
        await RefusesAsync("", "The text is not a receipt");

        async Task RefusesAsync(string changed, string reason)
        {
            var file = silo.NewPath();
            await File.WriteAllTextAsync(file, changed, Cancelled);
            await VerifyAsync(file).Fails(reason);
        }
    }

    [Fact]
    public async Task Verify_never_takes_the_keys_from_the_silo()
    {
        var file = await silo.SaveReceiptAsync(await silo.PutAsync("trust", "x"));

        await silo.RunAsync("ledger", "verify", file).Fails("Say which cluster you trust", ExitCode.Usage);
    }

    [Fact]
    public async Task History_lists_the_newest_first_and_saves_their_receipts()
    {
        long[] indexes = [await silo.PutAsync("h", "1"), await silo.PutAsync("h", "2"), await silo.PutAsync("h", "3")];
        var folder = silo.NewPath();

        var first = await silo.RunAsync("ledger", "history", "h", "--limit", "2", "--receipts", folder)
            .Says($"--before {indexes[1]}");
        var rest = await silo.RunAsync("ledger", "history", "h", "--before", $"{indexes[1]}").Says("put \"h\" = \"1\"");

        Assert.Matches($"^{indexes[2]}  .*put \"h\" = \"3\" -> .*\n{indexes[1]}  .*\"2\".*\n  more", first.Output);
        Assert.DoesNotContain("\"2\"", rest.Output, StringComparison.Ordinal);
        Assert.Equal(2, Directory.GetFiles(folder).Length);
        await VerifyAsync(Path.Combine(folder, $"{indexes[1]}.tlog-proof")).Says("put \"h\" = \"2\"");
    }

    [Fact]
    public async Task Text_from_a_client_cannot_imitate_the_output_of_the_console()
    {
        var file = await silo.SaveReceiptAsync(await silo.PutAsync("lies", Lies.Text));

        foreach (
            var run in new[] { await VerifyAsync(file).Says(), await silo.RunAsync("ledger", "history", "lies").Says() }
        )
        {
            Assert.Contains(Lies.Forgery, run.Output, StringComparison.Ordinal);
            Assert.DoesNotContain($"\n{Lies.Forgery}", run.Output, StringComparison.Ordinal);
            Assert.DoesNotContain(run.Output, static character => character is '\e' or '\u009b' or '\u202e');
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Only_the_role_authority_erases_a_call_and_its_receipts_stay_valid()
    {
        var index = await silo.PutAsync("person", "secret");
        var (before, after) = (await silo.SaveReceiptAsync(index), silo.NewPath());

        await silo.RunAsync("ledger", "erase", $"{index}").Fails("Only the role authority");
        await silo.RunAsync("ledger", "history", "person").Says("secret");
        await silo.RunAsync("ledger", "erase", $"{index}", "--key", silo.AuthorityKey).Says("is erased");

        var again = await silo.RunAsync("ledger", "receipt", $"{index}", "--out", after).Says();
        Assert.Contains(
            "does not say what was called, because that was erased.",
            again.Errors,
            StringComparison.Ordinal
        );
        await VerifyAsync(after).Says("made a call.", $"entry {index} in");
        await VerifyAsync(before).Says("secret");
        await silo.RunAsync("ledger", "history", "person").Says("(erased)");
        await ConsoleRun
            .OfAsync("ledger", "compare", before, after, "--cluster", silo.ClusterFile)
            .Says("the same root");
    }

    [Fact]
    public async Task The_listed_keys_verify_the_signatures_of_a_receipt()
    {
        var file = await silo.SaveReceiptAsync(await silo.PutAsync("keys", "x"));

        var listed = await ConsoleRun.OfAsync("ledger", "keys", file, "--cluster", silo.ClusterFile).Says();

        var keys = listed
            .Output.Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(static line => line.Split('+', 3))
            .ToDictionary(static parts => parts[1], static parts => Convert.FromBase64String(parts[2]));
        var parts = (await File.ReadAllTextAsync(file, Cancelled)).Split("\n\n");
        var signatures = parts[2].Split('\n', StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal((4, 3), (keys.Count, signatures.Length));
        foreach (var signature in signatures.Select(static line => Convert.FromBase64String(line.Split(' ')[2])))
        {
            using var key = ECDsa.Create();
            key.ImportSubjectPublicKeyInfo(keys[Convert.ToHexStringLower(signature[..4])].AsSpan(1), out _);
            Assert.True(
                key.VerifyData(
                    Encoding.UTF8.GetBytes(parts[1] + "\n"),
                    signature[4..],
                    HashAlgorithmName.SHA256,
                    DSASignatureFormat.Rfc3279DerSequence
                )
            );
        }
    }

    [Fact]
    public async Task Status_says_how_much_of_the_ledger_is_retained()
    {
        await silo.PutAsync("status", "x");

        Assert.Matches(
            @"The ledger retains (\d+) of its \1 entries, in 0.0 of 64 MiB",
            (await silo.RunAsync("status")).Output
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_commands_answer_with_the_members_that_are_documented()
    {
        var (index, file, folder) = ($"{await silo.PutAsync("json", "x")}", silo.NewPath(), silo.NewPath());
        (string Row, string[] Line)[] commands =
        [
            ("put", ["put", "json", "y", "--receipt", file]),
            ("error", ["get", "none", "--receipt", silo.NewPath()]),
            ("status", ["status"]),
            ("ledger receipt", ["ledger", "receipt", index]),
            ("ledger receipt", ["ledger", "receipt", index, "--out", silo.NewPath()]),
            ("ledger verify", ["ledger", "verify", file, "--cluster", silo.ClusterFile]),
            ("ledger audit", ["ledger", "audit", folder]),
            ("ledger compare", ["ledger", "compare", file, file, "--cluster", silo.ClusterFile]),
            ("ledger keys", ["ledger", "keys", "--cluster", silo.ClusterFile]),
            ("ledger erase", ["ledger", "erase", index, "--key", silo.AuthorityKey]),
            ("ledger history", ["ledger", "history", "json"]),
        ];

        List<string> problems = [];
        foreach (var (row, line) in commands)
            problems.AddRange(JsonFields.Problems(row, (await silo.RunAsync([.. line, "--json"])).Json));

        Assert.True(problems.Count == 0, string.Join('\n', problems));
    }

    private Task<ConsoleRun> VerifyAsync(string file) =>
        ConsoleRun.OfAsync("ledger", "verify", file, "--cluster", silo.ClusterFile);
}

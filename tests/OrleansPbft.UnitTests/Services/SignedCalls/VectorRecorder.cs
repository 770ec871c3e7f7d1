using System.Buffers.Text;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using OrleansPbft.Client;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.Organisations.FederationUnderTest;
using static OrleansPbft.Services.Tests.SignedCalls.RelayUnderTest;

namespace OrleansPbft.Services.Tests.SignedCalls;

/// <summary>Replaces the test vectors, except those that the TypeScript client has signed.</summary>
internal sealed class VectorRecorder(RelayUnderTest relay, JsonNode vectors)
{
    private const string Founding = "founding";

    public static JsonSerializerOptions Json { get; } =
        new(JsonSerializerOptions.Web)
        {
            WriteIndented = true,
            NewLine = "\n",
            Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        };

    public async Task RecordAsync()
    {
        foreach (var list in new[] { "consents", "tokens", "receipts", "histories" })
            (vectors[list] ??= new JsonArray())
                .AsArray()
                .RemoveAll(static vector => !$"{vector!["name"]}".StartsWith("typescript", StringComparison.Ordinal));
        RecordSigner();
        RecordOutcomes();
        RecordHistories();
        await RecordSharedCheckpointAsync();
        foreach (var (name, forge) in Forgeries.Receipts)
        {
            var token = relay.Sign(Deposit);
            AddReceipt(name, token, "unknown", forge(relay, token));
        }

        RecordEpochs();
    }

    private void RecordSigner()
    {
        var token = relay.Sign(Deposit);
        var jwk = JsonNode.Parse(Base64Url.DecodeFromChars(token.Split('.')[0]))!["jwk"]!;
        jwk["d"] = Base64Url.EncodeToString(relay.Key.ExportParameters(includePrivateParameters: true).D);
        vectors["signer"] = JsonSerializer.SerializeToNode(new { jwk, id = $"{relay.User.Id}" });
        Add(
            "consents",
            new
            {
                name = "csharp",
                to = Zoe,
                consent = $"{relay.User.CreateConsent(Zoe)}",
            }
        );
        Add(
            "tokens",
            new
            {
                name = "csharp",
                token,
                valid = true,
            }
        );
        Add(
            "tokens",
            new
            {
                name = "the other s",
                token = NegateS(token),
                valid = true,
            }
        );
        foreach (var forged in Forgeries.Tokens(relay))
            Add(
                "tokens",
                new
                {
                    forged.Name,
                    forged.Token,
                    valid = false,
                }
            );
    }

    private void RecordOutcomes()
    {
        AddReceipt("a write", relay.Sign(Deposit, id: "first"), "returned");
        AddReceipt("a repetition", relay.Sign(Deposit, id: "first"), "returned");
        AddReceipt("a write with a value", relay.Sign(WalletCall(Zoe, nameof(IWallet.Collect), "a")), "returned");
        AddReceipt(
            "an abridged read",
            relay.Sign(GrainCall.WhoAmI with { Key = new('x', 1024) }, isRead: true),
            "returned"
        );
        AddReceipt("an exception", relay.Sign(WalletCall(Zoe, nameof(IWallet.Seize))), "failed");
        AddReceipt("an unknown method", relay.Sign(WalletCall(Zoe, "Mint")), "failed");
        AddReceipt("a spent id", relay.Sign(WalletCall(Zoe, nameof(IWallet.Withdraw)), id: "first"), "conflict");
        AddReceipt("too late", relay.Sign(Deposit, seconds: 0), "expired");
        AddReceipt("too early", relay.Sign(Deposit, seconds: 3600), "unknown");
    }

    private void RecordHistories()
    {
        relay.Submit(relay.Sign(Deposit)); // so the first entry is only a part
        var read = GrainCall.ReadHistory(nameof(Wallet), Zoe, new() { Number = 1 });
        var signed = relay.ReceiptOf(relay.Sign(read, isRead: true));
        AddHistory("a signed read", signed, [1]);
        AddHistory("a client's own read", relay.ReceiptOf(Encoding.UTF8.GetString(read.Encode())), [1]);
        var whole = GrainCall.ReadHistory(nameof(Wallet), Zoe, new() { OldestFirst = true });
        var all = relay.ReceiptOf(relay.Sign(whole, isRead: true));
        var last = all.Verify(new(relay.File)).History!.Last!.Value;
        AddHistory("all entries", all, [.. Enumerable.Sequence(1, last, 1)], isComplete: true);
        AddHistory("an omitted entry", Forgeries.WithoutNewestEntry(signed), numbers: null);
        AddHistory("an expired read", relay.ReceiptOf(relay.Sign(read, isRead: true, seconds: 0)), numbers: null);
        AddHistory("signed as a write", relay.ReceiptOf(relay.Sign(read)), numbers: null);
        AddHistory("another read", relay.ReceiptOf(relay.Sign(GrainCall.WhoAmI, isRead: true)), numbers: null);

        void AddHistory(string name, Receipt receipt, long[]? numbers, bool isComplete = false) =>
            Add(
                "histories",
                new
                {
                    name,
                    cluster = Founding,
                    receipt = $"{receipt}",
                    numbers,
                    isComplete,
                }
            );
    }

    private async Task RecordSharedCheckpointAsync()
    {
        var maySign = new TaskCompletionSource();
        var honest = ServerClient.RelayOf(relay, maySign.Task);
        var tokens = Enumerable.Range(0, 8).Select(_ => relay.Sign(Deposit)).ToArray();
        var receipts = Task.WhenAll(
            tokens.Select(async token => (token, Receipt: Receipt.Parse(await honest.SendAsync(token, 0))))
        );
        maySign.SetResult();
        var (sent, receipt) = (await receipts).First(static call =>
            call.Receipt.Checkpoint.Note.Size > call.Receipt.Index + 1
        );
        AddReceipt("a checkpoint after the entry", sent, "returned", $"{receipt}");
    }

    private void RecordEpochs()
    {
        var later = relay.File.Then(TestMembers.NewVotingKey("a", "a/next")).After(epochs: 1);
        vectors["clusters"] = new JsonObject
        {
            [Founding] = JsonNode.Parse(relay.File.ToJson()),
            ["later"] = JsonNode.Parse(later.ToJson()),
            ["later over HTTP"] = JsonNode.Parse(new ClusterInfo(later).ToJson()),
        };
        AddReceipt("an epoch that has ended", relay.Sign(Deposit), "unknown", cluster: "later");
        relay.File = later;
        foreach (var (cluster, _) in vectors["clusters"]!.AsObject())
            AddReceipt($"epoch 2, trusting {cluster}", relay.Sign(Deposit), "returned", cluster: cluster);
    }

    private void AddReceipt(
        string name,
        string token,
        string outcome,
        string? receipt = null,
        string cluster = Founding
    )
    {
        receipt ??= relay.Prove(token);
        var result = outcome == "unknown" ? null : $"{LedgerBody.Read(Receipt.Parse(receipt).Body).Result}";
        Add(
            "receipts",
            new
            {
                name,
                cluster,
                token,
                receipt,
                outcome,
                result,
            }
        );
    }

    private void Add(string list, object vector) =>
        vectors[list]!.AsArray().Add(JsonSerializer.SerializeToNode(vector, Json));
}

using System.Security.Cryptography;
using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.SignedCalls.RelayUnderTest;

namespace OrleansPbft.Services.Tests.SignedCalls;

/// <summary>The hostile inputs of the tests, which the test vectors pass on to other languages.</summary>
internal static class Forgeries
{
    /// <summary>Each answers the token of a deposit for the user.</summary>
    public static Dictionary<string, Func<RelayUnderTest, string, string>> Receipts { get; } =
        new()
        {
            ["changed arguments"] = static (relay, token) => relay.Prove(Edit(token, "\"args\":[]", "\"args\":[1]")),
            ["changed grain key"] = static (relay, token) => relay.Prove(Edit(token, Zoe, Web)),
            ["another call's receipt"] = static (relay, _) => relay.Prove(relay.Sign(GrainCall.WhoAmI, isRead: true)),
            ["another abridged receipt"] = static (relay, _) =>
                relay.Prove(relay.Sign(GrainCall.WhoAmI with { Key = new('x', 1024) }, isRead: true)),
            ["the other signature"] = static (relay, token) => relay.Prove(NegateS(token)),
            ["a true refusal at another relay"] = static (relay, token) => relay.Prove(token, OtherWeb),
            ["a true refusal of another service"] = static (relay, token) =>
                $"{relay.Cluster.ReceiptOf(Web, relay.Cluster.Submit(Web, nameof(KeyValueStore), Encoding.UTF8.GetBytes(token)).LedgerIndex!.Value, relay.File)}",
            ["a result without a receipt"] = static (_, _) => """{"outcome":"expired"}""",
            ["a withheld body"] = static (relay, token) => $"{relay.ReceiptOf(token).WithBody(default)}",
            ["a changed result"] = static (relay, token) =>
                $"{WithResult(relay.ReceiptOf(token), SignedOutcome.Expired)}",
            ["a changed result and leaf"] = static (relay, token) =>
            {
                var forged = WithResult(relay.ReceiptOf(token), SignedOutcome.Expired);
                return $"{new Receipt(forged.Index, forged.Leaf with { Body = Digest.Of(forged.Body.Span) }, forged.Body, forged.Path, forged.Checkpoint)}";
            },
            ["too few signatures"] = static (relay, token) =>
                string.Join('\n', relay.Prove(token).Split('\n')[..^2]) + "\n",
            ["one signature twice"] = static (relay, token) =>
            {
                var lines = relay.Prove(token).Split('\n');
                lines[^2] = lines[^3];
                return string.Join('\n', lines);
            },
            ["an epoch that one member has signed"] = static (relay, token) =>
            {
                var receipt = relay.ReceiptOf(token);
                var epoch = relay.File.End(TestMembers.NewVotingKey("d", "thief"), signers: ["d"]);
                return $"{receipt.WithEpochs([epoch])}";
            },
            ["another cluster"] = static (_, token) =>
            {
                using var recovered = new RelayUnderTest(quotaMiB: 65);
                return recovered.Prove(token);
            },
        };

    /// <summary>Tokens that are wrong in one way each, with a part of the error for each.</summary>
    public static (string Name, string Token, string Reason)[] Tokens(RelayUnderTest relay)
    {
        var valid = relay.Sign(Deposit, id: "ID");
        return
        [
            ("alg none", Changed("ES256", "none"), "Its header"),
            ("another typ", Changed("pbft-call", "dpop"), "Its header"),
            ("another curve", Changed("P-256", "P-384"), "Its header"),
            ("alg twice", Changed("\"alg\"", "\"alg\":\"none\",\"alg\""), "Its header"),
            ("crit", Changed("\"alg\"", "\"crit\":[\"b64\"],\"alg\""), "Its header"),
            ("a long coordinate", Changed("\"x\":\"", "\"x\":\"AAAA"), "Its header"),
            ("exp twice", Changed("\"exp\"", "\"exp\":1,\"exp\""), "Its payload"),
            ("key twice", Changed("\"key\"", "\"key\":\"a\",\"key\""), "Its payload"),
            ("no read", Changed("\"read\":false,", ""), "Its payload"),
            ("a user", Changed("\"args\"", "\"user\":{\"name\":\"a@north\",\"roles\":[]},\"args\""), "Its payload"),
            ("half a surrogate", Changed("\"ID\"", "\"\\ud800\""), "Its payload"),
            ("an empty id", Changed("\"ID\"", "\"\""), "Its jti"),
            ("exp in milliseconds", Changed("\"exp\":", "\"exp\":17672688600"), "Its exp"),
            ("padding", valid + "==", "base64url"),
            ("a line feed", valid + "\n", "base64url"),
            ("four parts", valid + ".", "compact form"),
            ("no signature", valid[..(valid.LastIndexOf('.') + 1)], "Its signature"),
            ("DER", relay.Resign(valid, DSASignatureFormat.Rfc3279DerSequence), "not DER"),
            ("a signature of zeroes", valid[..^86] + new string('A', 86), "signature of the call is wrong"),
            ("a changed payload", Edit(valid, Zoe, Web), "signature of the call is wrong"),
        ];

        string Changed(string text, string replacement) => relay.Resign(Edit(valid, text, replacement));
    }

    public static Receipt WithoutNewestEntry(Receipt history)
    {
        var page = HistoryProof.FindPage(history)!;
        return WithResult(
            history,
            SignedOutcome.Returned(HistoryJson.Encode(page with { Entries = [.. page.Entries.Skip(1)] }))
        );
    }

    private static Receipt WithResult(Receipt receipt, ReadOnlyMemory<byte> result) =>
        receipt.WithBody(
            (byte[])[.. receipt.Body.Span[..^LedgerBody.Read(receipt.Body).Result.Data.Length], .. result.Span]
        );
}

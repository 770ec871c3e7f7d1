using System.Buffers.Binary;
using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using OrleansPbft;

namespace Consortium;

internal enum Lie
{
    None,

    /// <summary>Shows a balance of a million.</summary>
    FalseBalance,

    /// <summary>Leaves out the newest entry of an asset's history.</summary>
    ShortHistory,

    /// <summary>Turns a write into a payment to mallory.</summary>
    ChangedCall,

    /// <summary>Drops a write, and answers with the true receipt of an earlier call.</summary>
    OldReceipt,

    /// <summary>Submits a write, and says that it failed, so that the user may pay again.</summary>
    FalseFailure,

    /// <summary>Submits a write twice, and withholds the receipts.</summary>
    NoReceipt,
}

/// <summary>A web server that an attacker controls. It has the server's key, but no key of a user or a replica.</summary>
internal sealed class LyingRelay(PbftClient server, Func<Lie> currentLie) : ICallRelay
{
    private readonly CallRelay _honest = new(server);
    private volatile string _lastReceipt = "";

    public Task<ClientId> GetIdAsync(CancellationToken cancellationToken = default) =>
        _honest.GetIdAsync(cancellationToken);

    public async Task<string> SendAsync(string token, long knownEpoch, CancellationToken cancellationToken = default)
    {
        switch (currentLie())
        {
            case Lie.FalseBalance when Calls(nameof(IAccount.Balance)):
                return ChangeResult(await RelayAsync(), static result => result["value"] = 1_000_000);
            case Lie.ShortHistory
                when Calls("ReadHistory") && (string?)ReadClaims(token)["call"]!["args"]![0] == nameof(Asset):
                return ChangeResult(await RelayAsync(), static result =>
                    result["value"]!["entries"]!.AsArray().RemoveAt(0)
                );
            case Lie.ChangedCall when IsWrite():
                return await SubmitAsync(PayMallory(token), cancellationToken);
            case Lie.OldReceipt when IsWrite():
                return _lastReceipt;
            case Lie.FalseFailure when IsWrite():
                return ChangeResult(await RelayAsync(), static result =>
                {
                    result["outcome"] = "failed";
                    result["message"] = "Please try again.";
                });
            case Lie.NoReceipt when IsWrite():
                await RelayAsync();
                await SubmitAsync(token, cancellationToken);
                throw new PbftConnectionException("The cluster is down.", mayHaveExecuted: false);
            default:
                return _lastReceipt = await RelayAsync();
        }

        Task<string> RelayAsync() => _honest.SendAsync(token, knownEpoch, cancellationToken);
        bool Calls(string method) => (string?)ReadClaims(token)["call"]!["call"] == method;
        bool IsWrite() => !(bool)ReadClaims(token)["read"]!;
    }

    private static JsonNode ReadClaims(string token) => JsonNode.Parse(Base64Url.DecodeFromChars(token.Split('.')[1]))!;

    /// <summary>Makes a well-formed receipt with another result. Only its digest gives it away.</summary>
    private static string ChangeResult(string receipt, Action<JsonNode> change)
    {
        // The second line has the ledger's leaf, the length of the body, and the body, which ends with the result.
        const int LeafBytes = 65;
        const int BodyStart = LeafBytes + sizeof(int);
        var lines = receipt.Split('\n');
        var entry = Convert.FromBase64String(lines[1]["extra ".Length..]).AsSpan();
        var resultStart = entry.IndexOf("{\"outcome\""u8);
        var bodyEnd = BodyStart + BinaryPrimitives.ReadInt32LittleEndian(entry[LeafBytes..]);

        var result = JsonNode.Parse(entry[resultStart..bodyEnd])!;
        change(result);
        byte[] forged = [.. entry[..resultStart], .. JsonSerializer.SerializeToUtf8Bytes(result)];
        BinaryPrimitives.WriteInt32LittleEndian(forged.AsSpan(LeafBytes), forged.Length - BodyStart);
        lines[1] = $"extra {Convert.ToBase64String([.. forged, .. entry[bodyEnd..]])}";
        return string.Join('\n', lines);
    }

    private static string PayMallory(string token)
    {
        var claims = ReadClaims(token);
        claims["call"]!["call"] = nameof(IAccount.Pay);
        claims["call"]!["args"] = new JsonObject { ["to"] = "mallory@bank", ["amount"] = 100 };
        var parts = token.Split('.');
        parts[1] = Base64Url.EncodeToString(JsonSerializer.SerializeToUtf8Bytes(claims));
        return string.Join('.', parts);
    }

    /// <summary>Goes straight to the replicas, past the checks of the honest relay. Returns the receipt.</summary>
    private async Task<string> SubmitAsync(string token, CancellationToken cancellationToken)
    {
        var operation = Encoding.UTF8.GetBytes(token);
        var reply = await server.For("Grains").SubmitAsync([operation], cancellationToken: cancellationToken);
        return $"{await server.GetReceiptAsync(reply.Results[0].LedgerIndex!.Value, cancellationToken)}";
    }
}

using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using OrleansPbft.Client;
using OrleansPbft.Tests;

namespace OrleansPbft.Services.Tests.SignedCalls;

/// <summary>Checks the vectors that the clients of all languages share. PBFT_RECORD=1 makes those from C# again.</summary>
public sealed class SignedCallVectorTests
{
    private static readonly Lazy<Task<JsonNode>> Vectors = new(LoadAsync);

    [Fact]
    public async Task Exactly_the_valid_tokens_are_accepted()
    {
        foreach (var vector in await ListAsync("tokens"))
        {
            var refusal = Record.Exception(() =>
                SignedCall.Parse(Encoding.UTF8.GetBytes($"{vector["token"]}")).RequireSignature()
            );
            Assert.True(
                (bool)vector["valid"]! ? refusal is null : refusal is OperationRejectedException,
                $"{vector["name"]}: {refusal}"
            );
        }
    }

    [Fact]
    public async Task Each_consent_verifies_for_its_signer()
    {
        Assert.True(ClientId.TryParse($"{(await Vectors.Value)["signer"]!["id"]}", out var signer));
        Assert.All(await ListAsync("consents"), vector =>
            KeyConsent.Require($"{vector["consent"]}", signer, $"{vector["to"]}")
        );
    }

    [Fact]
    public async Task Each_receipt_gives_its_outcome()
    {
        using var relay = new RelayUnderTest();
        foreach (var vector in await ListAsync("receipts"))
        {
            relay.Behaviour = _ => $"{vector["receipt"]}";
            var client = new SigningClient(relay.Key, ClusterOf(vector), relay);
            var outcome = await Record.ExceptionAsync(() =>
                client.ResendAsync($"{vector["token"]}", TestContext.Current.CancellationToken)
            ) switch
            {
                null => "returned",
                PbftCallExpiredException => "expired",
                PbftOutcomeUnknownException => "unknown",
                PbftCallIdConflictException => "conflict",
                UnauthorizedAccessException or PbftOperationException => "failed",
                var other => $"{other}",
            };
            Assert.Equal($"{vector["name"]}: {vector["outcome"]}", $"{vector["name"]}: {outcome}");
        }
    }

    [Fact]
    public async Task Each_history_proves_its_entries()
    {
        foreach (var vector in await ListAsync("histories"))
        {
            GrainHistoryPage? page = null;
            var refusal = Record.Exception(() =>
                page = Receipt.Verify($"{vector["receipt"]}", ClusterOf(vector)).History
            );
            Assert.True(refusal is null or InvalidDataException, $"{refusal}");
            Assert.Equal(vector["numbers"].Deserialize<long[]>(), page?.Entries.Select(static entry => entry.Number));
            Assert.Equal((bool?)vector["isComplete"] == true, page?.IsComplete == true);
        }
    }

    private static async Task<JsonNode[]> ListAsync(string name)
    {
        JsonNode[] vectors = [.. (await Vectors.Value)[name]!.AsArray().OfType<JsonNode>()];
        Assert.NotEmpty(vectors);
        return vectors;
    }

    private static ClusterInfo ClusterOf(JsonNode vector)
    {
        var json = Encoding.UTF8.GetBytes($"{vector.Root["clusters"]![$"{vector["cluster"]}"]}");
        return ClusterInfo.TryParse(json, out var cluster, out _)
            ? cluster
            : new(ClusterFile.Parse(Encoding.UTF8.GetString(json)));
    }

    private static async Task<JsonNode> LoadAsync()
    {
        var path = Path.Combine(Repository.Root, "tests", "vectors", "signed-calls.json");
        var vectors = JsonNode.Parse(await File.ReadAllTextAsync(path))!;
        if (Environment.GetEnvironmentVariable("PBFT_RECORD") == "1")
        {
            using var relay = new RelayUnderTest();
            await new VectorRecorder(relay, vectors).RecordAsync();
            await File.WriteAllTextAsync(path, vectors.ToJsonString(VectorRecorder.Json) + "\n");
        }

        return vectors;
    }
}

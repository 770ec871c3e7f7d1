using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using OrleansPbft.Services.Tests.SignedCalls;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.Organisations.RetiredKeyThief;

namespace OrleansPbft.Services.Tests.Organisations;

/// <summary>
/// The holder of all retired keys proves nothing to whoever has the newest cluster file. TypeScript and the console get
/// the same proofs as test vectors, which PBFT_RECORD=1 makes again.
/// </summary>
public sealed class RetiredKeyTests
{
    private static readonly string VectorsPath = Path.Combine(Repository.Root, "tests", "vectors", "proofs.json");

    [Fact]
    public void Retired_keys_prove_nothing_unless_the_verifier_asks_for_that()
    {
        using var relay = new RelayUnderTest();
        var thief = new RetiredKeyThief(relay);
        var made = JsonSerializer.SerializeToNode(
            new { thief.Clusters, proofs = thief.MakeProofs() },
            VectorRecorder.Json
        )!;
        if (Environment.GetEnvironmentVariable("PBFT_RECORD") == "1")
            File.WriteAllText(VectorsPath, made.ToJsonString(VectorRecorder.Json) + "\n");
        var recorded = JsonNode.Parse(File.ReadAllText(VectorsPath))!;

        Assert.Equal(AssertVerdicts(made), AssertVerdicts(recorded));
    }

    /// <returns>The names of the proofs.</returns>
    private static string[] AssertVerdicts(JsonNode vectors)
    {
        var proofs = vectors["proofs"].Deserialize<Proof[]>(VectorRecorder.Json)!;
        Assert.All(proofs, proof =>
        {
            var file = $"{vectors["clusters"]![proof.Cluster]}";
            Assert.Equal(
                (proof.Name, proof.Verdict, proof.Verdict == Retired ? Valid : proof.Verdict),
                (
                    proof.Name,
                    Judge(proof.Receipt, file, trustRetiredKeys: false),
                    Judge(proof.Receipt, file, trustRetiredKeys: true)
                )
            );
        });
        return Array.ConvertAll(proofs, static proof => proof.Name);
    }

    private static string Judge(string receipt, string file, bool trustRetiredKeys) =>
        Record.Exception(() => Receipt.Verify(receipt, Parse(file), trustRetiredKeys)) switch
        {
            null => Valid,
            PbftRetiredKeysException => Retired,
            InvalidDataException => Invalid,
            var other => $"{other}",
        };

    private static ClusterInfo Parse(string file) =>
        ClusterInfo.TryParse(Encoding.UTF8.GetBytes(file), out var cluster, out _)
            ? cluster
            : new(ClusterFile.Parse(file));
}

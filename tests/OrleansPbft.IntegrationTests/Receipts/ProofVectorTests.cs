using System.Text.Json.Nodes;
using OrleansPbft.ClientConsole;
using OrleansPbft.ClientConsole.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Receipts.Tests;

/// <summary>The console agrees with the libraries of all languages about their shared proofs.</summary>
public sealed class ProofVectorTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("orleanspbft-proofs-");

    [Fact]
    public async Task Each_proof_gets_its_verdict()
    {
        var cancelled = TestContext.Current.CancellationToken;
        var path = Path.Combine(Repository.Root, "tests", "vectors", "proofs.json");
        var vectors = JsonNode.Parse(await File.ReadAllTextAsync(path, cancelled))!;
        var (receipt, cluster) = (Path.Combine(_folder.FullName, "receipt"), Path.Combine(_folder.FullName, "cluster"));
        Assert.NotEmpty(vectors["proofs"]!.AsArray());
        foreach (var proof in vectors["proofs"]!.AsArray().OfType<JsonNode>())
        {
            await File.WriteAllTextAsync(receipt, $"{proof["receipt"]}", cancelled);
            await File.WriteAllTextAsync(cluster, $"{vectors["clusters"]![$"{proof["cluster"]}"]}", cancelled);
            string[] verify = ["ledger", "verify", receipt, "--cluster", cluster];
            var expected = $"{proof["verdict"]}" switch
            {
                "valid" => (ExitCode.Done, ExitCode.Done),
                "retired" => (ExitCode.RetiredKeys, ExitCode.Done),
                _ => (ExitCode.Failure, ExitCode.Failure),
            };

            var strict = await ConsoleRun.OfAsync(verify);
            var trusting = await ConsoleRun.OfAsync([.. verify, "--trust-retired-keys"]);

            Assert.Equal(($"{proof["name"]}", expected), ($"{proof["name"]}", (strict.ExitCode, trusting.ExitCode)));
        }
    }

    public void Dispose() => _folder.Delete(recursive: true);
}

using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>A build describes its grains, and starts no silo for that.</summary>
public sealed class OpenApiCommandTests
{
    [Fact]
    public async Task The_document_of_a_sample_has_its_grains_and_no_path_of_the_operator()
    {
        var folder = Directory.CreateTempSubdirectory("orleanspbft-openapi-");
        var file = Path.Combine(folder.FullName, "api.json");

        await using var console = ProgramProcess.Start(
            "Client",
            ["grains", "openapi", "--out", file, "--", "dotnet", ProgramProcess.PathOf("Register")]
        );

        Assert.True(await console.ExitAsync() == 0, console.Errors);
        var document = await File.ReadAllTextAsync(file, TestContext.Current.CancellationToken);
        folder.Delete(recursive: true);
        Assert.Contains("/v1/grains/Certificate/Issue", document, StringComparison.Ordinal);
        Assert.DoesNotContain("/v1/kv", document, StringComparison.Ordinal);
    }
}

namespace OrleansPbft.EndToEnd;

/// <summary>Standard tools make a typed client from a silo's OpenAPI document.</summary>
[Trait("Category", "Long")]
public sealed class TypeScriptTests
{
    private static readonly NodeProject Project = new("typescript-client");

    [Fact]
    public async Task A_generated_client_compiles_and_gets_results_errors_and_repeated_calls()
    {
        await using var silo = await SiloProcess.StartAsync([], [], "Register");
        var address = silo.Address.GetLeftPart(UriPartial.Authority);
        await File.WriteAllTextAsync(
            Project.PathOf("api.json"),
            await silo.Http.GetStringAsync(
                new Uri("/openapi/v1.json", UriKind.Relative),
                TestContext.Current.CancellationToken
            ),
            TestContext.Current.CancellationToken
        );

        await RunAsync(
            "node_modules/openapi-typescript/bin/cli.js",
            Project.PathOf("api.json"),
            "--output",
            Project.PathOf("api.d.ts")
        );
        await RunAsync(
            "node_modules/typescript/bin/tsc",
            "--strict",
            "--skipLibCheck",
            "--target",
            "es2022",
            "--module",
            "nodenext",
            Project.PathOf("client.ts")
        );

        Assert.Equal(
            """
            before: null
            issued: Turbine blade
            repeated: true
            again: 400 no. 47/11 has a certificate already.
            revoked: Cracked
            mistyped: 400

            """,
            await RunAsync("client.js", address)
        );
    }

    private static async Task<string> RunAsync(string script, params string[] arguments)
    {
        await using var node = await Project.StartAsync(script, arguments);
        Assert.True(await node.ExitAsync() == 0, node.Output + node.Errors);
        return node.Output;
    }
}

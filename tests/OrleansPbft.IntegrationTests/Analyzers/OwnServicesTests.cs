namespace OrleansPbft.Analyzers.Tests;

public sealed class OwnServicesTests
{
    private const string ImplicitUsings =
        "global using System; global using System.Collections.Generic; global using System.Linq; global using System.Threading;";

    [Fact]
    public async Task The_services_of_this_project_are_deterministic()
    {
        string[] folders = ["src/OrleansPbft.Services", "src/OrleansPbft.Services/Store"];
        var files = folders.SelectMany(static folder => Directory.EnumerateFiles(Source.InRepository(folder), "*.cs"));
        Assert.Empty(await Source.WarningsAsync(files.Select(File.ReadAllText).Append(ImplicitUsings)));
    }
}

using System.Xml.Linq;
using OrleansPbft.Tests;

namespace OrleansPbft.Simulator.Tests;

public sealed class ShippingTests
{
    /// <summary>
    /// A package contains the projects that it references, so this test keeps the simulator out of all packages.
    /// </summary>
    [Fact]
    public void No_shipped_project_refers_to_the_simulator_or_anything_else_in_tests()
    {
        string[] shipped = ["src", "silo", "client", "eng/packages", "templates"];
        var references = shipped
            .SelectMany(static folder =>
                Directory.EnumerateFiles(Path.Combine(Repository.Root, folder), "*.csproj", SearchOption.AllDirectories)
            )
            .SelectMany(static project => XDocument.Load(project).Descendants())
            .Where(static item => item.Name.LocalName is "ProjectReference" or "Compile")
            .Select(static item => (string?)item.Attribute("Include") ?? "")
            .ToArray();

        Assert.Contains(references, static path => path.EndsWith("/OrleansPbft.Core.csproj", StringComparison.Ordinal));
        Assert.DoesNotContain(references, static path =>
            path.Split('/', '\\').Any(static folder => folder is "tests" or "benchmarks")
        );
    }
}

using System.Xml.Linq;
using OrleansPbft.Tests;

namespace OrleansPbft.IntegrationTests;

/// <summary>Checks what the projects in eng/packages bring into a program. <c>eng/try-packages</c> installs the result.</summary>
public sealed class PackageTests
{
    [Theory]
    [InlineData("OrleansPbft", typeof(PbftClientOptionsExtensions))]
    [InlineData("OrleansPbft.AspNetCore", typeof(PbftRelayExtensions))]
    public void A_client_needs_neither_the_server_nor_rocksdb(string package, Type used)
    {
        Assert.Contains(used.Assembly.GetName().Name, AssembliesOf(package));
        Assert.DoesNotContain("OrleansPbft.Server", AssembliesOf(package));
        Assert.DoesNotContain("RocksDB", ItemsOf(package, "PackageReference"));
    }

    [Theory]
    [InlineData("OrleansPbft")]
    [InlineData("OrleansPbft.Server")]
    public void Only_the_users_of_circles_get_their_grain_and_their_cryptography(string package)
    {
        Assert.DoesNotContain("OrleansPbft.Circles.Grains", AssembliesOf(package));
        Assert.DoesNotContain("BouncyCastle.Cryptography", ItemsOf(package, "PackageReference"));
    }

    /// <summary>No assembly refers to that of the module, so no build would notice if it were missing.</summary>
    [Fact]
    public void The_servers_package_brings_all_that_grains_need()
    {
        Assert.Contains(
            Server.IGrainsModule.Deployed!.GetType().Assembly.GetName().Name,
            AssembliesOf("OrleansPbft.Server")
        );
        Assert.Contains("RocksDB", ItemsOf("OrleansPbft.Server", "PackageReference"));
    }

    [Theory]
    [InlineData("OrleansPbft")]
    [InlineData("OrleansPbft.AspNetCore")]
    [InlineData("OrleansPbft.Circles")]
    [InlineData("OrleansPbft.Circles.Grains")]
    [InlineData("OrleansPbft.Projections")]
    [InlineData("OrleansPbft.Server")]
    public void A_package_brings_each_of_our_assemblies_that_it_uses(string package)
    {
        var brought = AssembliesOf(package);

        Assert.All(brought, assembly =>
        {
            using var module = LayerTests.Read(assembly["OrleansPbft.".Length..]);
            Assert.Empty(LayerTests.ReferencesOf(module, "OrleansPbft.").Except(brought));
        });
    }

    private static string[] AssembliesOf(string package) =>
        [.. ItemsOf(package, "Bundled").Select(static project => $"OrleansPbft.{project}")];

    /// <summary>Lists the items of a package's project, and of our other packages on which it depends.</summary>
    private static IEnumerable<string> ItemsOf(string package, string kind)
    {
        var project = XDocument.Load(Path.Combine(Repository.Root, "eng", "packages", package, $"{package}.csproj"));
        var dependencies = Included("ProjectReference")
            .Where(static path => !path.Contains("/src/", StringComparison.Ordinal))
            .Select(static path => Path.GetFileNameWithoutExtension(path));
        return Included(kind).Concat(dependencies.SelectMany(dependency => ItemsOf(dependency, kind)));

        IEnumerable<string> Included(string item) =>
            project.Descendants(item).SelectMany(static element => element.Attribute("Include")!.Value.Split(';'));
    }
}

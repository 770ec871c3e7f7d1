using System.Reflection;
using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using OrleansPbft.Core;

namespace OrleansPbft.Server.Tests;

/// <summary>What the product's assemblies may know of each other (ARCHITECTURE.md, "The projects").</summary>
public sealed class ProjectBoundaryTests
{
    private static readonly Dictionary<string, Assembly> Product = Directory
        .EnumerateFiles(AppContext.BaseDirectory, "OrleansPbft.*.dll")
        .Select(Path.GetFileNameWithoutExtension)
        .Where(static name => !name!.EndsWith("Tests", StringComparison.Ordinal))
        .ToDictionary(static name => name!, static name => Assembly.Load(name!));

    [Fact]
    public void No_other_project_uses_a_component_of_the_replica()
    {
        var core = typeof(Replica).Assembly;
        Type[] components = [.. core.GetTypes().Where(static type => type.IsSubclassOf(typeof(ReplicaComponent)))];
        Assert.Contains(typeof(Agreement), components);
        Assert.Contains(typeof(Replica), TypesUsed(Product["OrleansPbft.EventLoop"], core));

        Assert.Empty(Product.Values.SelectMany(user => TypesUsed(user, core)).Intersect(components));
    }

    private static List<Type> TypesUsed(Assembly user, Assembly owner)
    {
        using var file = new PEReader(File.OpenRead(user.Location));
        var metadata = file.GetMetadataReader();
        return
        [
            .. metadata
                .TypeReferences.Select(metadata.GetTypeReference)
                .Where(type => metadata.StringComparer.StartsWith(type.Namespace, "OrleansPbft"))
                .Select(type => owner.GetType($"{metadata.GetString(type.Namespace)}.{metadata.GetString(type.Name)}"))
                .OfType<Type>(),
        ];
    }
}

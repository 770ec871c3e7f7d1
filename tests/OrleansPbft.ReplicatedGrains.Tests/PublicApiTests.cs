using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Runtime.CompilerServices;

namespace OrleansPbft.ReplicatedGrains.Tests;

public sealed class PublicApiTests
{
    private static readonly string[] Libraries = ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(
        Path.PathSeparator
    );

    private static IEnumerable<Type> OurTypes =>
        Libraries
            .Where(static path => Path.GetFileName(path).Split('.') is ["OrleansPbft", _, "dll"])
            .SelectMany(static path => Assembly.Load(AssemblyName.GetAssemblyName(path)).ExportedTypes)
            .Where(static type => type is { IsNested: false, Namespace: "OrleansPbft" or "OrleansPbft.Testing" });

    private static IEnumerable<Type> StableTypes =>
        OurTypes.Where(static type => !type.IsDefined(typeof(ExperimentalAttribute)));

    [Fact]
    public void No_public_type_has_the_name_of_a_type_of_dotnet_or_Orleans()
    {
        var theirs = Libraries
            .Where(static path =>
                Path.GetFileName(path).Split('.')
                    is ["System" or "Orleans", ..]
                        or ["Microsoft", "AspNetCore" or "Extensions", ..]
            )
            .SelectMany(PublicNamesIn)
            .ToHashSet();

        Assert.Superset(new HashSet<string>(["PublicKey", "HttpContext", "GrainId"]), theirs);
        Assert.Contains(typeof(PbftClient), OurTypes);
        Assert.Empty(OurTypes.Select(static type => type.Name).Intersect(theirs));
    }

    [Fact]
    public void Each_option_can_be_set_in_a_Configure_callback()
    {
        var fixedOptions = OurTypes
            .Where(static type => type.Name.EndsWith("Options", StringComparison.Ordinal))
            .SelectMany(static type => type.GetProperties())
            .Where(static option =>
                option.SetMethod?.ReturnParameter.GetRequiredCustomModifiers().Contains(typeof(IsExternalInit)) != false
            );

        Assert.Empty(fixedOptions);
    }

    /// <summary>A positional record freezes its constructor and its <c>Deconstruct</c>, so it can never gain a property.</summary>
    [Fact]
    public void No_public_type_is_a_positional_record() =>
        Assert.DoesNotContain(StableTypes, static type => type.GetMethod("Deconstruct") is not null);

    [Fact]
    public void Only_this_library_can_implement_the_client_so_that_no_wrapper_loses_a_feature() =>
        Assert.Contains(typeof(IPbftClient).GetMethods(BindingFlags.NonPublic | BindingFlags.Instance), static method =>
            method.IsAbstract
        );

    private static string[] PublicNamesIn(string path)
    {
        using var file = new PEReader(File.OpenRead(path));
        var metadata = file.GetMetadataReader();
        return
        [
            .. metadata
                .TypeDefinitions.Select(metadata.GetTypeDefinition)
                .Where(static type => (type.Attributes & TypeAttributes.VisibilityMask) == TypeAttributes.Public)
                .Select(type => metadata.GetString(type.Name)),
        ];
    }
}

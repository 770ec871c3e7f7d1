using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Mono.Cecil;
using OrleansPbft.GrainStore;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Tests;

namespace OrleansPbft.IntegrationTests;

/// <summary>
/// Checks the seam between the runtime of grains and its features (docs/internals/features.md#the-seam).
/// </summary>
/// <remarks>The first tests read the source, because the compiled code does not show whose constant it has.</remarks>
public sealed partial class LayerTests
{
    private static readonly string Runtime = Path.Combine(Repository.Root, "src", "OrleansPbft.ReplicatedGrains");

    /// <summary>The folders of the features from the lowest to the highest, each with the features that it uses.</summary>
    private static readonly (string Name, string Uses)[] Features =
    [
        ("States", ""),
        ("Removals", ""),
        ("CallIds", ""),
        ("Schemas", ""),
        ("Events", ""),
        ("Outbox", ""),
        ("Files", ""),
        ("Migrations", ""),
        ("Holds", ""),
        ("Metadata", ""),
        ("Indexes", "Holds Migrations States"),
        ("Streams", "Events"),
        ("History", "Events"),
        ("Roles", "History"),
        ("Sealing", ""),
        ("Feed", "Events History Migrations States"),
        ("Owners", "Feed History Indexes"),
        ("Work", "Holds Indexes Metadata Migrations Outbox Owners Streams"),
    ];

    [Fact]
    public void A_feature_uses_only_its_listed_features_which_are_below_it()
    {
        var folders = Directory.GetDirectories(Path.Combine(Runtime, "Features"));

        Assert.Equal(
            Features.OrderBy(static feature => feature.Name),
            folders
                .Order()
                .Select(static folder => (Path.GetFileName(folder), FeaturesNamedIn(Directory.GetFiles(folder))))
        );
        Assert.All(Features, static (feature, height) =>
            Assert.Empty(
                feature
                    .Uses.Split(' ', StringSplitOptions.RemoveEmptyEntries)
                    .Except(Features[..height].Select(static lower => lower.Name))
            )
        );
    }

    [Fact]
    public void The_register_names_each_feature_once_and_nothing_else_of_its_folder()
    {
        var named = NameInCode()
            .Matches(File.ReadAllText(Path.Combine(Runtime, "Runner", "GrainFeatures.cs")))
            .Select(static match => match.Groups[1].Value)
            .ToArray();
        var registered = GrainFeatures.Create().Select(static feature => feature.GetType().Name).ToArray();

        Assert.Equal(SubclassesOf<CallFeature>(), registered.Order());
        Assert.All(Features.Where(static feature => feature.Name != "Holds"), feature =>
        {
            var declared = Directory
                .GetFiles(Path.Combine(Runtime, "Features", feature.Name))
                .SelectMany(static file => Declaration().Matches(File.ReadAllText(file)))
                .Select(static type => type.Groups[1].Value);
            Assert.Contains(Assert.Single(named, declared.Contains), registered);
        });
    }

    /// <summary>A row's version counts the writes before it, so another order of the writers needs a new FormatVersion.</summary>
    [Fact]
    public void The_register_creates_each_half_that_runs_after_ordering_in_this_order()
    {
        var classes = new GrainClasses([], new ServiceCollection().BuildServiceProvider());
        var applier = (GrainOutcomeApplier)
            new ReplicatedGrainService(classes) { Options = new() { Cluster = new(4) } }.Applier;

        var created = applier.Features.Select(static feature => feature.GetType().Name).ToArray();

        Assert.Equal(SubclassesOf<BatchFeature>(), created.Order());
        string[] writers = ["CallIdSweeper", "OutboxBacklog", "EventEraser", "HistorySweeper", "WorkBacklog"];
        Assert.Equal(writers, created.Intersect(writers));
    }

    /// <summary>The build bans reflection there, and its references rule out the runner and the codecs of users' classes.</summary>
    [Fact]
    public void What_runs_after_ordering_is_in_a_project_without_reflection()
    {
        using var module = Read("GrainStore");

        Assert.Equal(module.Assembly.Name.Name, typeof(GrainOutcomeApplier).Assembly.GetName().Name);
        Assert.Equal(
            ["System.Type.GetTypeFromHandle", "System.Type.op_Equality"], // the equality of records
            module
                .GetMemberReferences()
                .OfType<MethodReference>()
                .Where(static method =>
                    method.DeclaringType is { FullName: "System.Type" or "System.Activator" }
                    || (
                        method.DeclaringType.Namespace.StartsWith("System.Reflection", StringComparison.Ordinal)
                        && !method.DeclaringType.Name.EndsWith("Attribute", StringComparison.Ordinal)
                    )
                )
                .Select(static method => $"{method.DeclaringType}.{method.Name}")
                .Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public void Only_one_type_of_the_grains_compares_format_versions() =>
        Assert.Empty(
            from project in (string[])[Runtime, Path.Combine(Repository.Root, "src", "OrleansPbft.GrainStore")]
            from file in Repository.FilesBelow(project, "*.cs")
            where VersionComparison().IsMatch(File.ReadAllText(file))
            select file
        );

    [GeneratedRegex(@"(FormatVersion|[fF]ormat\.Version)\s*(:|is|[<>]|[=!]=)\s*[<>=]*\s*\d")]
    private static partial Regex VersionComparison();

    private static IEnumerable<string> SubclassesOf<T>() =>
        from type in typeof(T).Assembly.GetTypes()
        where type.IsSubclassOf(typeof(T)) && !type.IsAbstract
        orderby type.Name
        select type.Name;

    /// <summary>Lists the features of which some files name a type, without the feature that has those files.</summary>
    private static string FeaturesNamedIn(params string[] files)
    {
        var words = files
            .SelectMany(static file => NameInCode().Matches(File.ReadAllText(file)))
            .Select(static match => match.Groups[1].Value)
            .ToHashSet();
        return string.Join(' ', Features.Select(static feature => feature.Name).Where(IsNamed).Order());

        bool IsNamed(string feature) =>
            Directory
                .GetFiles(Path.Combine(Runtime, "Features", feature))
                .Except(files)
                .SelectMany(static file => Declaration().Matches(File.ReadAllText(file)))
                .Any(type => words.Contains(type.Groups[1].Value));
    }

    /// <summary>Captures the words outside of comments that follow no dot.</summary>
    [GeneratedRegex(@"//.*|\.\w+|(\w+)")]
    private static partial Regex NameInCode();
}

using System.Text.RegularExpressions;
using Mono.Cecil;
using OrleansPbft.Core;
using OrleansPbft.Tests;

namespace OrleansPbft.IntegrationTests;

/// <summary>
/// Checks the allowed dependencies between projects and between folders (ARCHITECTURE.md, "The projects").
/// </summary>
public sealed partial class LayerTests
{
    private const string Client = "Core Security Services Client";

    /// <summary>The projects that each project may use, and its folders from the lowest to the highest.</summary>
    /// <remarks>
    /// A folder may use those before it, and those in its group between two bars. A dot stands for the files that are in
    /// no folder. Subfolders count as their folder. With null, <see cref="Dependencies"/> has the folders.
    /// </remarks>
    private static readonly Dictionary<string, (string Projects, string? Folders)> Layers = new()
    {
        ["Core"] = ("", null),
        ["Security"] = ("Core", "Files | . | Keys | Sealing | Signatures | SessionKeys | Envelopes"),
        ["Services"] = ("Core Security", ". | KeyValue | Configuration | Clients | Ledger"),
        ["Client"] = (
            "Core Security Services",
            "Sockets | . Connections Files Grains Ledger Requests Sealing Telemetry | Configuration Circles"
        ),
        ["Gateway"] = (Client, "."),
        ["GrainStore"] = (
            Client,
            "Metering | Encoding | Grains | Batches | Roles | Streams | Events | History | CallIds | Indexes | Migrations | Work | Outbox | Files | ."
        ),
        ["ReplicatedGrains"] = (
            $"{Client} Gateway GrainStore",
            "Abstractions | CompilerServices | Serialization | Keys | Calls | Classes | Execution | Schemas | Upgrades | Features | Runner | Clients | . | Testing"
        ),
        ["Projections"] = ($"{Client} GrainStore ReplicatedGrains", "."),
        ["AspNetCore"] = (Client, "."),
        ["Admin"] = (Client, "Exporters | Documents | ."),
        ["Storage"] = ("Core Security Services", "Files Journal Rows | Backups | . | Recovery"),
        ["Node"] = ($"{Client} Admin Storage", "Faults | EventLoop | Telemetry | . Epochs"),
        ["Server"] = ($"{Client} Gateway AspNetCore Admin Storage Node", null),
        ["Server.ReplicatedGrains"] = (
            $"{Client} Gateway GrainStore ReplicatedGrains AspNetCore Admin Node Server",
            "Clients Replicas Upgrades | HttpApi | ."
        ),
        ["Circles.Grains"] = ($"{Client} GrainStore ReplicatedGrains", "Records | ."),
        ["Circles"] = (
            $"{Client} Gateway GrainStore ReplicatedGrains Admin Storage Server Server.ReplicatedGrains Circles.Grains",
            "Charters | Calling | Engine | Hosting"
        ),
    };

    public static TheoryData<string> Projects => [.. Layers.Keys];

    public static TheoryData<string> ProjectsWithOrderedFolders => [.. Layers.Keys.Except(Dependencies.Keys)];

    [Fact]
    public void Every_project_is_a_layer_except_the_weaver() =>
        Assert.Equal(
            Layers.Keys.Append("Weaver").Select(static name => $"OrleansPbft.{name}.csproj").Order(),
            Directory
                .EnumerateDirectories(Path.Combine(Repository.Root, "src"))
                .SelectMany(static folder => Directory.EnumerateFiles(folder, "*.csproj"))
                .Select(Path.GetFileName)
                .Order()
        );

    [Theory]
    [MemberData(nameof(Projects))]
    public void A_project_uses_only_projects_below_it(string project)
    {
        using var module = Read(project);
        var used = ReferencesOf(module, "OrleansPbft.").Select(static name => name["OrleansPbft.".Length..]);

        Assert.Empty(used.Except(Layers[project].Projects.Split(' ')));
    }

    [Theory]
    [MemberData(nameof(Projects))]
    [InlineData("ClientConsole")]
    public void Only_the_server_the_gateway_and_the_programming_model_need_orleans(string project)
    {
        using var module = Read(project);

        Assert.Equal(
            project
                is "Gateway"
                    or "ReplicatedGrains"
                    or "Projections"
                    or "Server"
                    or "Server.ReplicatedGrains"
                    or "Circles.Grains"
                    or "Circles",
            ReferencesOf(module, "Orleans.").Any()
        );
    }

    [Theory]
    [MemberData(nameof(ProjectsWithOrderedFolders))]
    public void A_folder_uses_only_folders_below_it(string project)
    {
        var heights = Layers[project]
            .Folders!.Split(" | ")
            .SelectMany(static (group, height) => group.Split(' ').Select(folder => (folder, height)))
            .ToDictionary();
        var folders = FoldersOfTypes(project);
        Assert.Equal(heights.Keys.Order(), folders.Values.Distinct().Order());

        var uses = UsesAmong(project, folders);

        Assert.Contains(uses, use => heights.Count == 1 || heights[folders[use.Used]] < heights[folders[use.User]]);
        var upward = uses.Where(use => heights[folders[use.Used]] > heights[folders[use.User]])
            .Select(use => $"{folders[use.User]}/{use.User} uses {folders[use.Used]}/{use.Used}")
            .ToArray();
        Assert.True(upward.Length == 0, string.Join('\n', upward));
    }

    [Fact]
    public void No_other_project_uses_a_component_of_the_replica()
    {
        var components = typeof(Replica)
            .Assembly.GetTypes()
            .Where(static type => type.IsSubclassOf(typeof(ReplicaComponent)))
            .Select(static type => type.FullName!)
            .ToArray();
        var used = new HashSet<string>();
        foreach (var project in Layers.Keys.Append("ClientConsole"))
        {
            using var module = Read(project);
            used.UnionWith(module.GetTypeReferences().Select(static type => type.FullName));
        }

        Assert.Contains(typeof(Agreement).FullName, components);
        Assert.Contains(typeof(Replica).FullName!, used);
        Assert.Empty(used.Intersect(components));
    }

    [Theory]
    [MemberData(nameof(Projects))]
    public void An_application_needs_one_namespace_and_its_tests_one_more(string project)
    {
        // Extension methods are in the namespaces of the builders that they extend, which hosts import anyway.
        string[] namespaces =
        [
            "OrleansPbft",
            "OrleansPbft.Testing",
            "Orleans.Hosting",
            "Microsoft.Extensions.DependencyInjection",
        ];
        using var module = Read(project);
        var written = FoldersOfTypes(project);

        Assert.All(
            module.Types.Where(type => type.IsPublic && written.ContainsKey(NameOf(type)) && !IsExperimental(type)),
            type => Assert.Contains(type.Namespace, namespaces)
        );

        static bool IsExperimental(TypeDefinition type) =>
            type.CustomAttributes.Any(static attribute => attribute.AttributeType.Name == "ExperimentalAttribute");
    }

    internal static ModuleDefinition Read(string project) =>
        ModuleDefinition.ReadModule(Path.Combine(AppContext.BaseDirectory, $"OrleansPbft.{project}.dll"));

    internal static IEnumerable<string> ReferencesOf(ModuleDefinition module, string prefix) =>
        module
            .AssemblyReferences.Select(static reference => reference.Name)
            .Where(name => name.StartsWith(prefix, StringComparison.Ordinal));

    /// <summary>Lists which of these types of a project use each other in the compiled code.</summary>
    private static HashSet<(string User, string Used)> UsesAmong(string project, Dictionary<string, string> folders)
    {
        using var module = Read(project);
        return
        [
            .. from user in module.Types
            where folders.ContainsKey(NameOf(user))
            from used in TypesUsedBy(user)
            where used.Scope == module && folders.ContainsKey(NameOf(used))
            select (NameOf(user), NameOf(used)),
        ];
    }

    /// <summary>Gets the folder of each top-level type in the source. A partial class counts as in its first folder.</summary>
    /// <param name="withSubfolders">True to tell subfolders apart, except those of features, which have their own tests.</param>
    private static Dictionary<string, string> FoldersOfTypes(string project, bool withSubfolders = false)
    {
        var root = Path.Combine(Repository.Root, "src", $"OrleansPbft.{project}");
        var folders = new Dictionary<string, string>();
        foreach (var file in Directory.EnumerateFiles(root, "*.cs", SearchOption.AllDirectories).Order())
        {
            var parts = Path.GetRelativePath(root, Path.GetDirectoryName(file)!).Split(Path.DirectorySeparatorChar);
            if (parts[0] is "bin" or "obj")
                continue;
            var folder = withSubfolders && parts[0] != "Features" ? string.Join('/', parts) : parts[0];
            foreach (Match declaration in Declaration().Matches(File.ReadAllText(file)))
                folders.TryAdd(declaration.Groups[1].Value, folder);
        }

        return folders;
    }

    /// <summary>Gets the name of the outermost type, without its arity.</summary>
    private static string NameOf(TypeReference type) =>
        type.DeclaringType is { } outer ? NameOf(outer) : type.Name.Split('`')[0];

    private static IEnumerable<TypeReference> TypesUsedBy(TypeDefinition type)
    {
        IEnumerable<object?> mentions =
        [
            type.BaseType,
            .. type.Interfaces.Select(static implemented => implemented.InterfaceType),
            .. type.Fields,
            .. type.Methods,
            .. type
                .Methods.Where(static method => method.HasBody)
                .SelectMany(static method => method.Body.Instructions)
                .Select(static instruction => instruction.Operand),
        ];
        return mentions.SelectMany(TypesIn).Concat(type.NestedTypes.SelectMany(TypesUsedBy));
    }

    private static IEnumerable<TypeReference> TypesIn(object? mention) =>
        mention switch
        {
            GenericInstanceType type => type.GenericArguments.Append(type.ElementType).SelectMany(TypesIn),
            TypeSpecification type => TypesIn(type.ElementType),
            TypeReference { IsGenericParameter: false } type => [type],
            FieldReference field => [.. TypesIn(field.DeclaringType), .. TypesIn(field.FieldType)],
            MethodReference method =>
            [
                .. TypesIn(method.DeclaringType),
                .. TypesIn(method.ReturnType),
                .. method.Parameters.SelectMany(static parameter => TypesIn(parameter.ParameterType)),
                .. (method as GenericInstanceMethod)?.GenericArguments.SelectMany(TypesIn) ?? [],
            ],
            _ => [],
        };

    [GeneratedRegex(
        @"^(?:public|internal) (?:[a-z]+ )*?(?:record struct|record|class|struct|interface|enum) (\w+)",
        RegexOptions.Multiline
    )]
    private static partial Regex Declaration();
}

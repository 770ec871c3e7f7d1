using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Mono.Cecil;
using Mono.Cecil.Rocks;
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
        ("CallIds", ""),
        ("Schemas", ""),
        ("Events", ""),
        ("Outbox", ""),
        ("Migrations", ""),
        ("Indexes", "Migrations Schemas"),
        ("Streams", "Events Schemas"),
        ("History", "Events Outbox Schemas Streams"),
        ("Feed", "Events History Migrations Schemas"),
        ("Owners", "History Indexes"),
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

    /// <summary>The public API, the service, the register and the tester put the features together, and so may name any.</summary>
    [Fact]
    public void Only_these_files_of_the_runtime_name_a_feature()
    {
        string[] expected =
        [
            // The runtime must know call ids, because they decide whether a call runs.
            "Execution/GrainRunner.cs: CallIds",
            "Execution/RowPredictor.cs: CallIds",
            // The stored names of the kinds of work, and the history of names and roles.
            "Scheduling/ScheduledWork.cs: Indexes Migrations Outbox Owners Streams",
            "Roles/RoleCalls.cs: History",
            // What a class declares.
            "Classes/GrainCallbacks.cs: Outbox",
            "Classes/GrainClass.cs: History Indexes Schemas",
            "Classes/GrainClassCheck.cs: History",
            "Classes/GrainClasses.cs: Indexes",
            "Classes/KnownTypes.cs: Events",
            // The schema has the defaults that old values rely on, and the migrations that they have needed.
            "Classes/MigrationParameter.cs: Schemas",
            "Upgrades/GrainImport.cs: Schemas",
            "Upgrades/StoredStateCheck.cs: Schemas",
            // Streams and observers are values, and Orleans' own API returns them.
            "Serialization/Codec.cs: Streams",
            "Serialization/Codecs.cs: Streams",
            "Calls/ClientGrainFactory.cs: Streams",
            "Calls/OrleansReferences.cs: Streams",
            "Calls/ReplicatedGrainContext.cs: Streams",
        ];

        var actual =
            from file in Repository.FilesBelow(Runtime, "*.cs")
            let path = Path.GetRelativePath(Runtime, file).Replace('\\', '/')
            where path.Split('/') is [not ("Features" or "Testing"), _, ..]
            let named = FeaturesNamedIn(file)
            where named is not ""
            select $"{path}: {named}";

        Assert.Empty(actual.Except(expected));
        Assert.Empty(expected.Except(actual));
    }

    [Fact]
    public void The_register_names_each_feature_once_and_nothing_else_of_its_folder()
    {
        var named = NameInCode()
            .Matches(File.ReadAllText(Path.Combine(Runtime, "Features", "GrainFeatures.cs")))
            .Select(static match => match.Groups[1].Value)
            .ToArray();
        var registered = GrainFeatures.ForCalls().Select(static feature => feature.GetType().Name).ToArray();

        Assert.Equal(SubclassesOf<CallFeature>(), registered.Order());
        Assert.All(Features, feature =>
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
        var applier = (GrainOutcomeApplier)new ReplicatedGrainService(classes).Applier;

        var created = applier.Features.Select(static feature => feature.GetType().Name).ToArray();

        Assert.Equal(SubclassesOf<BatchFeature>(), created.Order());
        string[] writers = ["CallIdSweeper", "OutboxBacklog", "EventEraser", "HistorySweeper", "WorkBacklog"];
        Assert.Equal(writers, created.Intersect(writers));
    }

    [Fact]
    public void The_runner_of_calls_uses_only_the_entry_to_scheduling_and_nothing_of_upgrades()
    {
        var folders = FoldersOfTypes("ReplicatedGrains");

        Assert.Equal(
            [nameof(ReminderClock), nameof(WorkRunner), nameof(WorkScheduler)],
            from use in UsesAmong("ReplicatedGrains", folders)
            where use.User == nameof(GrainRunner) && folders[use.Used] is "Scheduling" or "Upgrades"
            orderby use.Used
            select use.Used
        );
    }

    /// <summary>A change of what these types write needs a new FormatVersion. So does a change of the codecs of records.</summary>
    [Fact]
    public void Only_these_types_run_after_ordering()
    {
        const string Expected = """
            BatchFeature CallIdSweeper ClassPeriod ClientDirectory EventEraser EventErasure EventLog EventSegment
            EventSegments FailedWorkStore FairQueue GrainHold GrainMetadata GrainOutcomeApplier GrainPath GrainRecord GrainScan
            HeldHead HeldWork HistoryHeader HistoryStore HistorySweeper Hold IdempotencyStore IndexBacklog IndexCatalog
            IndexDrop IndexFill IndexStore Lane LaneHead MemberKeys MigrationBacklog MigrationProgress MigrationScan
            OneWayCall OperationNotes OutboxBacklog OutboxCallback OutboxRequest OutboxStore OwnerFill QueuedWork Refund Reminder
            ReminderClock ScheduledWork SpentId StoredAnswer StoredEntry StoredEvent StoredRecords StreamItem
            StreamPath Subscriptions UpgradePoll WorkBacklog WorkOrigin WorkScheduler WorkStore
            """;
        using var module = Read("ReplicatedGrains");
        var folders = FoldersOfTypes("ReplicatedGrains");
        var overrides = module
            .GetTypes()
            .SelectMany(static type => type.Methods)
            .ToLookup(static method => method.GetOriginalBaseMethod());
        HashSet<MethodDefinition> reached = [];

        Visit(module.GetType(typeof(GrainOutcomeApplier).FullName).Methods);

        var actual = reached.Select(static method => NameOf(method.DeclaringType)).Distinct().Order().ToArray();
        Assert.True(
            actual.SequenceEqual(Expected.Split([' ', '\n', '\r'], StringSplitOptions.RemoveEmptyEntries)),
            $"These types now run after ordering: {string.Join(' ', actual)}"
        );

        void Visit(IEnumerable<MethodDefinition> methods)
        {
            foreach (var method in methods)
            {
                if (
                    folders.GetValueOrDefault(NameOf(method.DeclaringType)) is null or "Serialization" or "."
                    || !reached.Add(method)
                )
                    continue;
                Visit(overrides[method]);
                // An iterator's code is in a class of its own.
                Visit(
                    method
                        .CustomAttributes.SelectMany(static attribute => attribute.ConstructorArguments)
                        .Select(static argument => argument.Value)
                        .OfType<TypeReference>()
                        .SelectMany(static type => type.Resolve().Methods)
                );
                Visit(
                    (method.Body?.Instructions ?? [])
                        .Select(static instruction => instruction.Operand)
                        .OfType<MethodReference>()
                        .Where(called => called.DeclaringType.Scope == module)
                        .Select(static called => called.Resolve())
                );
            }
        }
    }

    private static IEnumerable<string> SubclassesOf<T>() =>
        from type in typeof(T).Assembly.GetTypes()
        where type.IsSubclassOf(typeof(T))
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

using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.ReplicatedGrains.Tests.GeneratedClients;
using OrleansPbft.Server;
using OrleansPbft.Services;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// An import accepts only data that the grain classes can read, and its error names the first unreadable line.
/// </summary>
public sealed class ImportTests : IDisposable
{
    private const string Service = $"\"service\":\"{ReplicatedGrainService.TableName}\"";
    private const string Good =
        $$$$"""{{{{{Service}}}},"key":"ProjectedGrain/a","json":{"state":{"label":"top","changes":0}}}""";

    private static readonly Type[] Grains =
    [
        typeof(ProjectedGrain),
        typeof(ExplicitSubscriberGrain),
        typeof(ProducerGrain),
        typeof(Buyer),
        typeof(CounterGrain),
    ];

    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_import_restores_collections_roles_and_subscriptions()
    {
        var old = new ReplicatedGrainTester(Grains);
        old.SignInAs("ada", "reader");
        await old.GetGrain<IProjectedGrain>("a").Fill(300);
        await old.GetGrain<IProjectedGrain>("a").Replace("rice"); // some replaced entries are not purged yet
        await old.GetGrain<IProjectedGrain>("b").Label(new('x', 200_000)); // a value this large is stored in parts
        await old.GetGrain<IExplicitSubscriberGrain>("ada").Subscribe("jazz");
        await old.GetGrain<ICounterGrain>("a").ScheduleReminder();
        var lines = old.ExportRows();

        var state = Import(lines);

        Assert.Equal(state.Digest, Import(lines).Digest);
        Assert.Contains(
            "~reminder/",
            Export(Import(string.Join('\n', lines.Split('\n').Reverse()))),
            StringComparison.Ordinal
        );
        Assert.NotEqual(state.Digest, Import(lines.Replace("jazz", "rock", StringComparison.Ordinal)).Digest);
        var grains = new ReplicatedGrainTester(Grains);
        grains.Import(Export(state));
        await grains.GetGrain<IProducerGrain>("jazz").Send("item");
        await grains.GetGrain<IProjectedGrain>("a").Put("tea", 2);
        grains.RunScheduledWork();
        Assert.Equal(new() { ["rice"] = 1, ["tea"] = 2 }, await grains.GetGrain<IProjectedGrain>("a").List());
        Assert.Equal(
            (200_000, "item"),
            (
                await grains.GetGrain<IProjectedGrain>("b").LabelLength(),
                await grains.GetGrain<IExplicitSubscriberGrain>("ada").Received()
            )
        );
        Assert.Contains("~client-name/ada", grains.ExportRows(), StringComparison.Ordinal);
    }

    /// <param name="extra">By how many bytes the stored value exceeds one row.</param>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(100_000)]
    public async Task A_large_value_is_exported_as_one_line_of_json(int extra)
    {
        var old = new ReplicatedGrainTester(Grains);
        var label = new string('x', Services.ServiceState.PartBytes - 37 + extra);
        foreach (var key in (string[])["a", "ab", "a\u00E9"])
            await old.GetGrain<IProjectedGrain>(key).Label(label);

        var lines = Export(Import(old.ExportRows())).Split('\n');

        Assert.Equal(
            3,
            lines.Count(line =>
                line.Contains($$"""json":{"$fields":{},"state":{"label":"{{label}}",""", StringComparison.Ordinal)
            )
        );
    }

    [Theory]
    [InlineData("\"key\":\"ProjectedGrain/a\",\"json\":{\"state\":{}}", "An earlier line has the same key")]
    [InlineData("\"key\":\"ProjectedGrain/b\",\"json\":{\"state\":{\"lable\":\"x\"}}", "lable")]
    [InlineData("\"key\":\"ProjectedGrain/b\",\"json\":{\"state\":{\"changes\":\"many\"}}", "changes")]
    [InlineData("\"key\":\"ProjectedGrain/b\",\"json\":{\"label\":\"x\"}", "label")]
    [InlineData("\"key\":\"ProjectedGrain/b\",\"json\":7", "must be an object")]
    [InlineData("\"key\":\"Pantri/b\",\"json\":{\"state\":{}}", "Pantri")]
    [InlineData("\"key\":\"b\",\"json\":{\"state\":{}}", "such as Account/alice")]
    [InlineData("\"key\":\"~client/b\",\"json\":null", "is null")]
    [InlineData("\"key\":\"~b\",\"json\":{}", "tilde")]
    [InlineData("\"key\":\"ProjectedGrain/b\",\"json\":{\"items/\":[1,2,0]}", "the number of its entries")]
    [InlineData("\"key\":\"ProjectedGrain/b\",\"jsn\":{}", "json or a value")]
    [InlineData("\"key\":\"ProjectedGrain/b\",\"json\":{", "json or a value")]
    [InlineData("\"Key\":\"ProjectedGrain/b\",\"json\":{}", "'Key' is none of these. Did you mean 'key'?")]
    [InlineData("\"key\":7,\"json\":{}", "'key' must be a string.")]
    [InlineData("\"keyBase64\":\"?\",\"json\":{}", "'keyBase64' is not Base64.")]
    [InlineData("\"json\":{}", "It lacks 'key' or 'keyBase64'.")]
    [InlineData("\"key\":\"ProjectedGrain/b\",\"json\":{},\"value\":\"{}\"", "It has both 'json' and 'value'.")]
    [InlineData("\"key\":\"ProjectedGrain/b\",\"json\":{},\"version\":1.5", "'version' must be a whole number")]
    public void A_bad_line_is_refused_with_its_number_and_reason(string members, string reason)
    {
        var refusal = Assert.Throws<InvalidDataException>(() => Import($"{Good}\n\n{{{Service},{members}}}\n"));

        Assert.StartsWith("Line 3 cannot be imported. ", refusal.Message, StringComparison.Ordinal);
        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_file_as_Windows_saves_it_gives_the_same_state()
    {
        var clean = Import(Good);

        File.WriteAllText(_file, $"{Good}\r\n\r\n", System.Text.Encoding.Unicode);

        Assert.Equal(clean.Digest, ImportFile(_file, Grains).Digest);
    }

    [Fact]
    public async Task A_pending_payment_is_neither_dropped_nor_repeated()
    {
        var old = new ReplicatedGrainTester(Grains);
        await old.GetGrain<IBuyer>("ada").Ask("replica-0", 1);

        Assert.Contains(
            "work that was under way",
            Assert.Throws<InvalidDataException>(() => Import(old.ExportRows())).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task No_position_from_before_an_import_or_of_another_import_is_accepted()
    {
        var old = new ReplicatedGrainTester(Grains);
        var stream = new StreamPath("items", "jazz");
        var early = LatestIn(old);
        await old.GetGrain<IProducerGrain>("jazz").Send("left out");
        var (grains, other) = (new ReplicatedGrainTester(Grains), new ReplicatedGrainTester(Grains));
        grains.Import(Export(Import(old.ExportRows())));
        other.Import(Export(Import(old.ExportRows() + Good)));
        var start = LatestIn(grains);
        await grains.GetGrain<IProducerGrain>("jazz").Send("new");

        Assert.All([early, LatestIn(old), LatestIn(other)], position => Assert.True(Read(position).IsExpired));
        Assert.Single(Read(start).Events);

        EventPosition LatestIn(ReplicatedGrainTester tester) =>
            tester.Run(GrainCall.LatestEvent(stream.Log, stream.Key), isReadOnly: true).Deserialize<EventPosition>();

        EventPage Read(EventPosition after) =>
            grains
                .Run(GrainCall.ReadEvents(stream.Log, stream.Key, after), isReadOnly: true)
                .Deserialize<EventPage>(GrainClient.Json)!;
    }

    [Fact]
    public async Task A_time_that_ends_with_Z_is_imported()
    {
        const string Json = """{"$fields":{"order":{"placed":"2020-01-01T00:00:00Z"}}}""";
        var line = $$"""{{{Service}},"key":"OrderDesk/a","json":{{Json}}}""";
        await File.WriteAllTextAsync(_file, line, TestContext.Current.CancellationToken);
        var grains = new ReplicatedGrainTester(typeof(OrderDesk));

        grains.Import(Export(CreateImport([typeof(OrderDesk)]).Run(_file, allowsDefaults: true).State));

        var order = await grains.GetGrain<IOrderDesk>("a").Load();
        Assert.Equal(new DateTimeOffset(2020, 1, 1, 0, 0, 0, TimeSpan.Zero), order!.Placed);
    }

    [Fact]
    public void A_version_that_JavaScript_would_round_is_refused()
    {
        File.WriteAllText(_file, """{"service":"KeyValueStore/1","key":"a","value":"b","version":9007199254740993}""");

        var refusal = Assert.Throws<InvalidDataException>(() => ImportFile(_file, Grains, new KeyValueStore()));

        Assert.Contains("Leave the version out", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_report_names_a_role_that_no_longer_counts()
    {
        var id = new ClientId(1);
        File.WriteAllText(
            _file,
            $$$"""{"service":"{{{ExportedEntry.GrainsTable}}}","key":"~client/{{{id}}}","json":{"id":"{{{id}}}","name":"ada@bank","roles":["keeper","teller"]}}"""
        );

        var (_, report) = CreateImport(Grains, "domain=bank roles=teller").Run(_file);

        Assert.Collection(
            report,
            static line =>
                Assert.EndsWith(
                    "1 line, with 0 grains, and the names and roles of 1 client.",
                    line,
                    StringComparison.Ordinal
                ),
            static line => Assert.StartsWith("The domain bank lacks the role keeper", line, StringComparison.Ordinal)
        );
    }

    internal static string Export(StateSnapshot state) =>
        TestReplica.Export(new StateTable(new StateBuffer(state).Tables[1]));

    private StateSnapshot Import(string lines)
    {
        File.WriteAllText(_file, lines);
        return ImportFile(_file, Grains);
    }

    /// <summary>Imports a file as <c>pbft cluster import</c> does.</summary>
    internal static StateSnapshot ImportFile(string path, Type[] grains, params IReplicatedService[] otherServices) =>
        CreateImport(grains, otherServices).Run(path).State;

    internal static StateImport CreateImport(Type[] grains, params IReplicatedService[] otherServices) =>
        CreateImport(grains, authority: "", otherServices);

    internal static StateImport CreateImport(
        Type[] grains,
        string authority,
        params IReplicatedService[] otherServices
    ) => CreateImport(grains, FormatVersions.Newest, authority, otherServices);

    internal static StateImport CreateImport(
        Type[] grains,
        int format,
        string authority,
        IReplicatedService[] otherServices
    )
    {
        var classes = new GrainClasses(grains, new ServiceCollection().BuildServiceProvider());
        var empty = new ReplicatedState(
            new() { Cluster = new(4), FormatVersion = format },
            default,
            new MemoryStateStorage(),
            ReplicatedState.DefaultCacheBytes,
            [
                new ReplicatedGrainService(classes)
                {
                    Options = new() { Cluster = new(4) },
                    RoleAuthority = RoleAuthorityList.Parse(authority),
                },
                .. otherServices,
            ]
        );
        return new StateImport(empty, new ServiceCollection().AddSingleton(classes).BuildServiceProvider(), static _ =>
        { });
    }
}

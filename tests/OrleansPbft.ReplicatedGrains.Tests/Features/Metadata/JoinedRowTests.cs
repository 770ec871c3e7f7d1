using System.Text;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A small grain shares one row with its metadata, and nothing but the costs shows it.</summary>
public sealed class JoinedRowTests
{
    private const int Large = 2000;

    private static readonly string[] Keys = ["", "a", "b/c", "\uFFFD", "😀"];

    private static readonly GrainClasses NoClasses = new([], new ServiceCollection().BuildServiceProvider());

    /// <summary>The grains grow, shrink, publish, are erased, deleted and made again, so they move between both layouts.</summary>
    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 40)]
    [InlineData(3, 80)]
    public void Readers_get_what_they_get_from_separate_rows(int seed, int raisedAt)
    {
        var random = new Random(seed);
        var (separate, joined) = (Start(version: 2), Start(version: 2));
        HashSet<int> counts = [];
        for (var step = 0; step < 120; step++)
        {
            if (step == raisedAt)
                joined = joined.UpgradeTo(OptionsOf(version: 3), removals: [], typeof(Crate));
            var key = Keys[random.Next(Keys.Length)];
            var call = random.Next(20) switch
            {
                0 => CallOf(key, nameof(ICrate.Erase)),
                < 4 => CallOf(key, nameof(ICrate.Delete)),
                < 8 => CallOf(key, nameof(ICrate.Ring)),
                < 10 => GrainCall.Remind,
                _ => Store(key, new('x', random.Next(3) == 0 ? 300 : random.Next(3)), random.Next(4) == 0 ? Large : 0),
            };

            separate.Call(call);
            joined.Call(call);

            Assert.Equal(ReadAll(separate), ReadAll(joined));
            counts.Add(CountJoined(joined));
        }

        Assert.Equal(0, CountJoined(separate));
        Assert.Superset(new HashSet<int> { 1, 2 }, counts);
        joined.State.TakeSnapshot().Verify();
    }

    [Fact]
    public void A_scan_joins_the_rows_of_an_older_format_and_their_export_stays_the_same()
    {
        var old = Start(version: 2);
        old.Submit(
            ExecutedGrains.Authority,
            Enumerable.Range(0, 250).Select(static key => Store($"{key}", "x").Encode())
        );
        old.Call(Store("large", "x", Large));
        old.Call(CallOf("0", nameof(ICrate.Delete)));
        old.Call(CallOf("1", nameof(ICrate.Erase)));
        old.RunScheduled();
        var raised = old.UpgradeTo(OptionsOf(version: 3), removals: [], typeof(Crate));

        raised.Call(GrainCall.Remind);
        raised.Call(GrainCall.Remind);
        Assert.InRange(CountJoined(raised), 1, GrainScan.MaxSliceGrains);
        raised.RestartFirst();
        raised.RunScheduled();

        Assert.Equal(["0", "1", "large"], raised.Service.Values.Keys("~meta/Crate/"));
        Assert.Equal(ExportGrains(old), ExportGrains(raised));
        Assert.Empty(new WorkStore(raised.Service.Values).All);
    }

    [Fact]
    public void An_outcome_has_no_listing_but_its_member_pays_for_it()
    {
        var grains = Start(version: 3);
        grains.Call(Store("a", "x"));
        var (service, size) = (grains.Service, grains.Service.State.Size);

        var changes = service.Apply(Store("a", "xyz").Encode(), new(default, new(9), new(9), 0, 0, 3)).Changes;

        Assert.DoesNotContain(changes, static change => change.After.KeySpan.StartsWith("~index/"u8));
        Assert.Equal(2, changes.Sum(static change => DerivedListings.Measure(change).Size));
        Assert.Equal(service.State.Size - size, changes.Sum(GrainOutcomeApplier.GrowthOf));
    }

    /// <summary>Most of that metadata is in further rows, which the derivation does not see.</summary>
    [Fact]
    public void A_term_is_found_after_the_metadata_has_outgrown_one_row()
    {
        var grains = Start(version: 3);
        grains.Call(Store("a", "x"));
        var metadata = new GrainMetadata(grains.Service.Values, new(nameof(Crate), "a"));
        metadata.Set("0", Formats.Text.Encode(new('p', ServiceState.PartBytes)));
        grains.State.Commit();
        Assert.Equal(["a"], Find(grains, "x"));

        grains.Call(Store("a", "y"));

        Assert.Empty(Find(grains, "x"));
        Assert.Equal(["a"], Find(grains, "y"));
        grains.State.TakeSnapshot().Verify();
    }

    [Fact]
    public void An_idle_cluster_begins_the_scan_by_itself()
    {
        var old = Start(version: 2);
        old.Call(Store("a", "x"));
        var raised = old.UpgradeTo(OptionsOf(version: 3), removals: [], typeof(Crate));

        raised.RunScheduled();

        Assert.Equal(1, CountJoined(raised));
    }

    [Fact]
    public void The_change_feed_does_not_notice_a_change_of_only_the_metadata()
    {
        var grains = Start(version: 3, typeof(FedCrate));
        grains.Call(Store("a", "x"));
        var feed = new EventLog(grains.Service.Values, ChangeFeed.Log);
        var before = feed.Latest;

        grains.Call(CallOf("a", nameof(ICrate.Ring)));
        Assert.Equal((1, before), (CountJoined(grains), feed.Latest));

        grains.Call(Store("a", "y"));
        Assert.Equal("Crate/a", Assert.Single(feed.After(before)).Key);
    }

    [Fact]
    public void A_deleted_publisher_leaves_only_a_marker_that_expires_and_its_deletion_frees_space()
    {
        var service = Start(version: 3, typeof(FedCrate)).Service;
        service.Apply(Store("a", "").Encode(), new(default, new(1), new(1), 0, 0, 3));
        Assert.Empty(service.Values.Keys(EventLog.MarkerPrefix));

        var deletion = CallOf("a", nameof(ICrate.Delete));
        var changes = service.Apply(deletion.Encode(), new(default, new(2), new(2), 0, 0, 3)).Changes;

        Assert.Equal(["Crate/0/a"], service.Values.Keys(EventLog.MarkerPrefix));
        Assert.Empty(service.Values.Keys(GrainMetadata.Prefix));
        var withoutFeed = Array.FindAll(changes, static change => change.After.KeySpan.IndexOf("~changes"u8) < 0);
        Assert.True(GrainQuota.IsDeletion(withoutFeed, new(3)));
    }

    [Fact]
    public void A_removed_index_leaves_no_term_of_a_grain_that_is_deleted_before_the_scan_reaches_it()
    {
        var indexed = Start(version: 3);
        Array.ForEach(Keys, key => indexed.Call(Store(key, "x")));
        var plain = indexed.UpgradeTo(removals: [], Unindexed.Class);

        plain.Call(CallOf("a", nameof(ICrate.Delete)));
        Assert.Contains(ExportGrains(plain), static line => line.Contains("x\\u0000", StringComparison.Ordinal));
        Assert.NotEqual(0, CountListings(plain));
        plain.RunScheduled();

        Assert.Equal(0, CountListings(plain));
        Assert.DoesNotContain(ExportGrains(plain), static line => line.Contains("x\\u0000", StringComparison.Ordinal));
    }

    [Fact]
    public void The_listings_of_a_removed_type_go_with_its_rows()
    {
        var grains = Start(version: 3);
        grains.Call(Store("a", "x"));
        grains.Call(Store("b", "x", Large));
        Assert.Equal(2, CountListings(grains));

        var without = grains.UpgradeTo(removals: ["type:Crate"], typeof(Dossier));
        without.RunScheduled();

        Assert.Equal(0, CountListings(without));
        without.State.TakeSnapshot().Verify();
    }

    [Fact]
    public void An_export_can_be_imported_while_the_joined_rows_of_a_removed_type_wait_for_their_deletion()
    {
        var grains = Start(version: 3);
        grains.Call(Store("a", "x"));
        new RemovedTypes(grains.Service.Values, NoClasses).Hide(nameof(Crate));
        var rows = TestReplica
            .Export(grains.Service.State)
            .Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(static line => ExportedEntry.Parse(line).Entry)
            .ToList();
        var import = new GrainImport(NoClasses, new(), OptionsOf(version: 3), GrainFeatures.CreateChecked());

        rows.ForEach(import.Write);
        import.EndWriting();
        rows.ForEach(row => import.Check(row));

        Assert.Contains(rows, static row => row.KeySpan.SequenceEqual("~meta/Crate/a"u8));
        Assert.Empty(import.State.Keys(GrainMetadata.Prefix));
    }

    private static ProtocolOptions OptionsOf(int version) =>
        new()
        {
            Cluster = new(4),
            FormatVersion = version,
            LedgerMiB = 16,
        };

    private static ExecutedGrains Start(int version, Type? grain = null) =>
        new(replicas: 1, OptionsOf(version), new ServiceCollection(), grain ?? typeof(Crate));

    private static GrainCall CallOf(string key, string method, params object[] arguments) =>
        ExecutedGrains.CallOf<Crate>(method, arguments) with
        {
            Key = key,
        };

    private static GrainCall Store(string key, string label, int padding = 0) =>
        CallOf(key, nameof(ICrate.Store), label, padding);

    private static IReadOnlyList<string> Find(ExecutedGrains grains, string label)
    {
        var query = GrainCall.FindKeys(nameof(Crate), nameof(Crate.Label), ValueRange.Of(label).Query, null, limit: 10);
        return ServiceJson.Decode<IndexPage>(grains.Service.Query(query.Encode()).Result.Data.Span).Keys;
    }

    private static int CountListings(ExecutedGrains grains) =>
        grains.Service.State.Scan(KeyRange.OfPrefix(DerivedListings.Prefix)).Count();

    private static int CountJoined(ExecutedGrains grains) =>
        grains.Service.State.Rows.Count(static row => !JoinedRow.Split(row).Metadata.IsEmpty);

    private static string[] ExportGrains(ExecutedGrains grains) =>
        [
            .. from line in TestReplica.Export(grains.Service.State).Split('\n', StringSplitOptions.RemoveEmptyEntries)
            let row = ExportedEntry.Parse(line).Entry
            let key = Encoding.UTF8.GetString(row.KeySpan)
            where key.Contains("Crate/", StringComparison.Ordinal) && row.KeySpan is not [OrderedStore.HiddenMark, ..]
            where !key.StartsWith("~due/", StringComparison.Ordinal)
            orderby key
            select $"{key} {Encoding.UTF8.GetString(StoredForm.ToJson(row.Value))}",
        ];

    private static string[] ReadAll(ExecutedGrains grains) =>
        [
            .. Keys.SelectMany(static key =>
                    (GrainCall[])
                        [
                            GrainCall.GetState(nameof(Crate), key),
                            GrainCall.ReadHistory(nameof(Crate), key, new() { Limit = 2 }),
                            GrainCall.ReadEvents(nameof(Crate), key, after: null),
                        ]
                )
                .Append(GrainCall.FindKeys(nameof(Crate), nameof(Crate.Label), ValueRange.All.Query, null, limit: 10))
                .Select(read => Encoding.UTF8.GetString(grains.Service.Query(read.Encode()).Result.Data.Span)),
        ];

    public interface ICrate : IReplicatedGrain, IGrainWithStringKey
    {
        Task Store(string label, int padding);

        Task Ring();

        Task Erase();

        Task Delete();
    }

    public sealed record Rung;

    public abstract class CrateBase : ReplicatedGrain, ICrate
    {
        protected string Text { get; private set; } = "";

        protected byte[] Padding { get; private set; } = [];

        public Task Store(string label, int padding)
        {
            (Text, Padding) = (label, new byte[padding]);
            return Ring();
        }

        public async Task Ring() => Publish(new Rung());

        public async Task Erase() => EraseHistory();

        public async Task Delete() => DeleteGrain();
    }

    [KeepHistory, AllowRead(GrainData.Keys | GrainData.State | GrainData.Events | GrainData.History)]
    private sealed class Crate : CrateBase
    {
        [Indexed]
        public string Label => Text;
    }

    [AllowRead(GrainData.Changes)]
    private sealed class FedCrate : CrateBase;

    public static class Unindexed
    {
        [KeepHistory]
        private sealed class Crate : CrateBase;

        public static Type Class => typeof(Crate);
    }
}

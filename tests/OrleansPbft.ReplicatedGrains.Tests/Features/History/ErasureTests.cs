using System.IO.Compression;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Erasure does what docs/guides/erasure.md says, and that page lists each copy that remains.</summary>
public sealed class ErasureTests
{
    private const string Marker = ErasureMarker.Text;
    private const string Stream = StreamPath.LogPrefix + "dossiers";

    private static readonly ClientId Reader = ExecutedGrains.Authority;

    // With so few sessions, the table keeps only one that has expired.
    private ExecutedGrains _grains = new(
        replicas: 3,
        new()
        {
            Cluster = new(4),
            LedgerMiB = 16,
            MaxSessions = 32,
        },
        new ServiceCollection(),
        typeof(Dossier)
    );

    public ErasureTests() => _grains.Call(GrainCall.SetRoles($"{Reader}", "ann", ["auditor"]));

    private EventLog Log => new(_grains.Service.Values, nameof(Dossier));

    [Fact]
    public void The_manual_lists_each_copy_that_remains_after_an_erasure()
    {
        _grains.RunScheduled();
        var feed = new EventLog(_grains.Service.Values, ChangeFeed.Log).Latest;
        _grains.Call(CallOf(nameof(IDossier.Rename), Marker) with { Id = "registration" });
        _grains.Call(CallOf(nameof(IDossier.RenameBoth), "a", Marker + " junior", "agent") with { Key = "agent" });
        _grains.Call(CallOf(nameof(IDossier.File), Marker, Marker, 0));
        _grains.Call(CallOf(nameof(IDossier.Move), Marker, 5000));
        var onlyMessages = _grains.Call(CallOf(nameof(IDossier.Schedule), Marker)).LedgerIndex!.Value;
        _grains.RunScheduled();
        var proof = _grains.Call(GrainCall.ReadHistory(nameof(Dossier), "a", new() { Number = 1 })).LedgerIndex!.Value;
        Assert.Superset(
            new HashSet<string>(["Dossier/", "~entry/", "~event/", "~history/", "~index/"]),
            SearchBackup().ToHashSet()
        );
        Assert.Equal(
            [
                "state",
                "entries",
                "history",
                "events",
                "all events",
                "stream",
                "changes",
                "scan",
                "value",
                "index",
                "ledger",
            ],
            SearchReads(feed)
        );

        var history = new HistoryStore(_grains.Service.Values, new(nameof(Dossier), "a")).Read(new());
        foreach (var entry in history.Entries.Where(static entry => entry.Cause == HistoryCause.Call))
            EraseInLedger(
                ServiceJson.Decode<long>(
                    _grains.Ledger.Inspect(new FindEntry(entry.Sequence.Value, entry.Operation).Encode())
                )
            );
        _grains.Call(CallOf(nameof(IDossier.Close), true, true));

        Assert.Equal(["changes", "ledger"], SearchReads(feed)); // only the operator reads that ledger
        var page = File.ReadAllLines(Path.Combine(Repository.Root, "docs", "guides", "erasure.md"))
            .Select(static line => line.Split('|', StringSplitOptions.TrimEntries));
        Assert.All(SearchBackup(), place =>
            Assert.Contains(page, row =>
                row is ["", _, _, { Length: > 0 }, var rows, ""]
                && rows.Contains($"`{place}`", StringComparison.Ordinal)
            )
        );

        // Each copy ends as the page says. The two that are left wait for 16 MiB of other traffic.
        AssertEnds(["~event/", "~history/"], () => _grains.RunScheduled());
        AssertEnds([ILedger.ServiceName], () => Array.ForEach([proof, onlyMessages], EraseInLedger));
        _grains.Wait(TimeSpan.FromHours(25));
        AssertEnds(["~call/", "~outbox/"], () => _grains.RunScheduled());
        AssertEnds(["sessions"], () => _grains.Call(CallOf(nameof(IDossier.Rename), "another") with { Key = "b" }));
        Assert.Equal(["~event/~changes/", "~event/~stream:"], SearchBackup());
        Assert.Equal(["changes"], SearchReads(feed));
    }

    [Fact]
    public void A_removed_type_is_deleted_although_nobody_calls_and_only_if_it_was_named()
    {
        _grains.Call(CallOf(nameof(IDossier.File), Marker, Marker, 0));
        _grains.Call(CallOf(nameof(IDossier.Move), Marker, 100_000));
        for (var i = 0; i < 10; i++)
        {
            _grains.Call(CallOf(nameof(IDossier.Announce), Marker, 17) with { Key = Marker + i });
            _grains.Call(CallOf(nameof(IDossier.Schedule), "item") with { Key = Marker + i });
        }

        _grains.RunScheduled();
        string[] planted =
        [
            "Dossier/",
            "~entry/",
            "~event-of/",
            "~event/",
            "~history-due/",
            "~history/",
            "~reminder/",
            "~subscriber/",
            "~subscription/",
        ];
        _grains = _grains.UpgradeTo(["type:Other"], typeof(RemovalTests.Plain.Badge));
        _grains.Poll();
        Assert.Empty(planted.Except(SearchBackup()));

        _grains = _grains.UpgradeTo(["type:Dossier"], typeof(RemovalTests.Plain.Badge));
        _grains.RunScheduled();
        Assert.Empty(planted.Intersect(SearchBackup()));
        _grains.Wait(TimeSpan.FromMinutes(3)); // the requests of the outbox end
        _grains.RunScheduled();

        Assert.DoesNotContain(_grains.Service.Values.Keys(""), static key => key.Contains("Dossier"));
        // The stream's keys have the marker too.
        Assert.Equal([ILedger.ServiceName, "~event-last/", "~event/~changes/", "~event/~stream:"], SearchBackup());
        Assert.Empty(new WorkStore(_grains.Service.Values).All);
        Assert.Contains(
            "A removed grain type Dossier has published stream items",
            Assert.Single(_grains.UpgradeTo([], typeof(Dossier)).Service.Preview(_grains.Service.State).Losses)
        );
    }

    [Fact]
    public void Retired_values_are_deleted_although_nobody_calls_and_only_if_they_were_named()
    {
        string[] removals = ["field:Badge.0", "member:Badge.Visit.reason", "state:Badge.notes"];
        _grains = _grains.UpgradeTo([], typeof(RemovalTests.First.Badge));
        _grains.Call(ExecutedGrains.CallOf<RemovalTests.First.Badge>("Issue", Marker));
        foreach (var missing in removals)
        {
            _grains = _grains.UpgradeTo([.. removals.Except([missing])], typeof(RemovalTests.Second.Badge));
            _grains.Poll();
            var refusal = _grains.Submit(Reader, ExecutedGrains.CallOf<RemovalTests.First.Badge>("Issue", "").Encode());
            Assert.Contains($"the removal {missing} is not approved", Encoding.UTF8.GetString(refusal[0].Data.Span));
            Assert.Equal(3, TestReplica.Export(_grains.Service.State).Split(Marker).Length - 1);
        }

        _grains = _grains.UpgradeTo(removals, typeof(RemovalTests.Second.Badge));
        _grains.Wait(TimeSpan.FromMinutes(1));
        _grains.RunScheduled();

        Assert.Equal([ILedger.ServiceName], SearchBackup());
    }

    [Fact]
    [Trait("Category", "Long")]
    public void Erasing_costs_the_same_for_any_length_and_spares_other_grains_and_later_events()
    {
        _grains.Call(CallOf(nameof(IDossier.Announce), Marker, 1) with { Key = "b" });
        _grains.Call(CallOf(nameof(IDossier.Announce), "neighbour", 1) with { Key = "a/" });
        _grains.Submit(Reader, Enumerable.Repeat(CallOf(nameof(IDossier.Announce), Marker, 2).Encode(), 300));
        var position = Log.Read("a", after: null).Position;
        _grains.Call(CallOf(nameof(IDossier.Close), false, true) with { Key = "b" });
        var (steps, bytes) = (_grains.Steps, _grains.OutcomeBytes);

        _grains.Call(CallOf(nameof(IDossier.Close), false, true));

        Assert.InRange(_grains.Steps, 1, steps * 1.1);
        Assert.InRange(_grains.OutcomeBytes, 1, bytes * 1.1);
        _grains.Call(CallOf(nameof(IDossier.Announce), "later", 1));
        _grains.Poll();
        Assert.Contains("~event/", SearchBackup());
        AssertEvents();
        _grains.RestartFirst();
        _grains.RunScheduled();
        Assert.Empty(SearchBackup().Except([ILedger.ServiceName]));
        AssertEvents();

        void AssertEvents()
        {
            Assert.Equal(
                ["neighbour", "later"],
                Log.All.Select(static published => $"{published.ToDocument().Data.GetProperty("title")}")
            );
            Assert.False(Log.Read("a", position).IsExpired);
        }
    }

    [Theory]
    [InlineData("")]
    [InlineData("1")]
    [InlineData("12")]
    public void The_search_finds_encoded_and_compressed_markers(string prefix)
    {
        foreach (var encoding in new[] { Encoding.UTF8, Encoding.Unicode })
        {
            var plain = encoding.GetBytes(prefix + Marker + new string('.', 100));
            using var packed = new MemoryStream();
            using (var gzip = new GZipStream(packed, CompressionLevel.Optimal))
                gzip.Write(plain);

            Assert.All<byte[]>(
                [plain, Encoding.ASCII.GetBytes(Convert.ToBase64String(plain)), [1, .. packed.ToArray()]],
                static bytes => Assert.True(ErasureMarker.IsIn(bytes))
            );
            Assert.False(ErasureMarker.IsIn(plain[8..]));
        }
    }

    private static GrainCall CallOf(string method, params object[] arguments) =>
        ExecutedGrains.CallOf<Dossier>(method, arguments);

    private static string PlaceOf(string table, Row row)
    {
        var key =
            table != ReplicatedGrainService.TableName ? null
            : row.KeySpan.StartsWith(DerivedListings.Prefix) ? IndexRows.Prefix
            : Encoding.UTF8.GetString(row.KeySpan.TrimStart(ServiceState.FurtherPart));
        return key?.Split('/', ':') switch
        {
            null when table.Length == 0 => "sessions", // that table has no name
            null => table.Split('/')[0],
            ["~event", ['~', ..] log, ..] => key[..("~event/".Length + log.Length + 1)],
            var segments => segments[0] + "/",
        };
    }

    private void AssertEnds(string[] places, Action step)
    {
        var before = SearchBackup();
        step();
        Assert.Equal(places, before.Except(SearchBackup()));
    }

    private void EraseInLedger(long index)
    {
        var numbered = _grains.RequestOf(Reader);
        var request = new Core.Request(
            numbered.Id,
            [ServiceAddress.Add(new EraseBody(index).Encode(), 1, 2)],
            numbered.Envelope
        );
        Assert.Equal(ExecutionStatus.Done, _grains.ExecuteWithoutTrial(request)[0].Status);
    }

    /// <summary>Reads the chunks of which a backup file consists, and names the places that have the marker.</summary>
    /// <remarks>The values of a place are joined, because data can span rows.</remarks>
    private string[] SearchBackup()
    {
        using var backup = new StateReader(_grains.State.TakeSnapshot().ReadAll());
        return
        [
            .. backup
                .ReadEntries()
                .GroupBy(row => PlaceOf(backup.Header.Tables[row.Table].Name, row.Entry), static row => row.Entry)
                .Where(static rows =>
                    ErasureMarker.IsIn([
                        .. rows.SelectMany(static row => row.Key.ToArray()),
                        .. rows.SelectMany(static row => row.Value.ToArray()),
                    ])
                )
                .Select(static rows => rows.Key)
                .Order(StringComparer.Ordinal),
        ];
    }

    /// <summary>Names the reads whose answers have the marker, or that find a grain by it.</summary>
    private List<string> SearchReads(EventPosition feed)
    {
        const string Grain = nameof(Dossier);
        string[] sources = ["Dossier/$fields", "Dossier/state", "Dossier/files/", "Dossier/labels/"];
        (string Name, GrainCall Call)[] reads =
        [
            ("keys", GrainCall.ListKeys(Grain, after: null, limit: 100)),
            ("state", GrainCall.GetState(Grain, "a")),
            ("entries", GrainCall.ReadEntries(Grain, "a", new("files", RangeQuery.All, null, 10))),
            ("history", GrainCall.ReadHistory(Grain, "a", new())),
            ("caller's history", GrainCall.ReadHistory(Grain, "agent", new())),
            ("events", GrainCall.ReadEvents(Grain, "a", after: null)),
            ("all events", GrainCall.ReadEvents(Grain, key: null, after: null)),
            ("stream", GrainCall.ReadEvents(Stream, "a", after: null)),
            ("changes", GrainCall.ReadChanges(sources, seen: null, feed)),
            ("scan", GrainCall.ScanValues(sources, seen: null, after: "")),
            ("value", GrainCall.ReadValue(sources[0], seen: null, "Dossier/a", offset: 0, digest: null)),
        ];
        List<string> found =
        [
            .. reads.Where(read => ErasureMarker.IsIn(Read(read.Call))).Select(static read => read.Name),
        ];
        if (
            ServiceJson
                .Decode<IndexPage>(Read(GrainCall.FindKeys(Grain, "Title", new([], Prefix: Marker), null, 100)))
                .Keys.Count > 0
        )
            found.Add("index");
        if (
            Enumerable
                .Range(0, (int)_grains.Ledger.Range.Count)
                .Any(index => ErasureMarker.IsIn(_grains.Ledger.Inspect(new ReadEntry(index, 0).Encode())))
        )
            found.Add("ledger");
        return found;

        byte[] Read(GrainCall call) => _grains.Service.Query(call.Encode(), Reader).Result.Data.ToArray();
    }
}

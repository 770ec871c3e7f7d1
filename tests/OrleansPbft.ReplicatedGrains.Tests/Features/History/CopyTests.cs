using System.Text;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests.Charts;

/// <summary>No stream, history or ledger serves what was erased, removed, or is closed to its reader.</summary>
public sealed class CopyTests
{
    private const string Secret = "gout";

    private static readonly ClientId Doctor = new(7);
    private static readonly ClientId Auditor = new(8);
    private static readonly ClientId Nurse = new(9);
    private static readonly string Wards = new StreamPath("wards", "any").Log;

    private ExecutedGrains _grains = null!;

    private string History => Read(GrainCall.ReadHistory("Chart", "a", new()));

    [Fact]
    public void The_ledger_shows_the_calls_of_others_only_to_a_reader_of_history_and_state()
    {
        Start<FullChart>();

        var call = Call("a", nameof(IChart.Note), Secret);

        ClientId[] readers = [Doctor, Auditor, Nurse, ExecutedGrains.Authority];
        Assert.Equal([true, false, false, true], readers.Select(reader => _grains.IsInLedgerFor(reader, call)));
    }

    [Fact]
    public void An_erasure_hides_the_earlier_items_and_calls_of_its_grain_from_every_client()
    {
        Start<NamedChart>();
        OperationResult[] erased =
        [
            Call("a", nameof(IChart.Note), Secret),
            Call("a", nameof(IChart.Report), "a", Secret, "/observer"),
            Call("a", nameof(IChart.Report), "north", Secret, "/observer"),
            _grains.Call(GrainCall.GetState("Chart", "a"), Doctor),
            _grains.Call(GrainCall.ReadState("Chart", "a", offset: 0, digest: null), Doctor),
            _grains.Call(GrainCall.ListStates("Chart", after: null, limit: 9), Doctor),
            _grains.Call(GrainCall.ReadHistory("Chart", "a", new()), Doctor),
        ];
        var other = Call("b", nameof(IChart.Report), "a", "of b", "/observer");
        Assert.All(erased, call => Assert.True(_grains.IsInLedgerFor(Doctor, call)));
        Assert.Equal($"{Secret}, {Secret}, of b", ItemsOf(Wards, key: null));

        OperationResult[] kept =
        [
            other,
            Call("a", nameof(IChart.Forget), "north"),
            Call("a", nameof(IChart.Report), "north", "later", "/observer"),
        ];

        Assert.Equal("of b, forgotten, later", ItemsOf(Wards, key: null));
        Assert.Equal("of b", ItemsOf(Wards, "a"));
        Assert.Equal("forgotten, later", ItemsOf(Wards, "north"));
        Assert.Matches("^[^,]*observer.*of b.*later", ItemsOf(ObserverCall.Log, key: null, ExecutedGrains.Authority));
        Assert.DoesNotContain(Secret, ItemsOf(ObserverCall.Log, key: null, ExecutedGrains.Authority));
        foreach (var reader in new[] { Doctor, ExecutedGrains.Authority })
        {
            Assert.DoesNotContain(erased, call => _grains.IsInLedgerFor(reader, call));
            Assert.All(kept, call => Assert.True(_grains.IsInLedgerFor(reader, call)));
        }
    }

    [Fact]
    public void An_erasure_hides_what_format_1_has_recorded()
    {
        Start<NamedChart>(format: 1);
        var early = Call("early", nameof(IChart.Note), Secret);
        Call("early", nameof(IChart.Forget), "south");
        Call("a", nameof(IChart.Report), "a", Secret, "/observer");
        Assert.DoesNotContain("erasure\"", TestReplica.Export(_grains.Service.State));

        _grains = _grains.UpgradeTo(_grains.State.Options with { FormatVersion = 2 }, [], typeof(NamedChart));
        Call("a", nameof(IChart.Forget), "a");

        Assert.Equal("forgotten", ItemsOf(Wards, "a"));
        Assert.False(_grains.IsInLedgerFor(Doctor, early));
    }

    [Fact]
    public void A_removal_hides_its_values_in_histories_events_streams_and_the_ledger()
    {
        Start<FullChart>();
        var call = Call("a", nameof(IChart.Note), Secret);
        Assert.Contains(Secret, History);

        Upgrade<BareChart>();
        var later = Call("a", nameof(IChart.Note), "well");

        Assert.DoesNotContain(Secret, History);
        Assert.All(["north", "first", "monday", "tuesday", "\"well\"", "Abridged"], kept =>
            Assert.Contains(kept, History, StringComparison.OrdinalIgnoreCase)
        );
        var oldest = HistoryJson.Decode(Encoding.UTF8.GetBytes(History)).Entries[^1];
        Assert.DoesNotContain(Secret, Encoding.UTF8.GetString(Assert.Single(oldest.Events!).Stored ?? []));
        Assert.StartsWith("""{"day":"tuesday"}, {"day":"well""", ItemsOf("Chart", "a"));
        Assert.Equal("""{"day":"friday"}""", ItemsOf(Wards, "all"));
        Assert.All([Doctor, ExecutedGrains.Authority], reader =>
            Assert.Equal((false, true), (_grains.IsInLedgerFor(reader, call), _grains.IsInLedgerFor(reader, later)))
        );
    }

    [Fact]
    public void A_rename_hides_nothing_and_does_not_save_a_value_from_a_later_removal()
    {
        Start<NamedChart>();
        Call("a", nameof(IChart.Note), Secret);

        Upgrade<RenamedChart>();
        Call("a", nameof(IChart.Note), "well");
        Assert.Contains(Secret, History);

        Upgrade<EmptyChart>();
        Assert.DoesNotMatch($"{Secret}|well", History);
    }

    [Fact]
    public void A_removal_of_format_1_is_hidden_without_a_row_and_under_each_later_format()
    {
        Start<FullChart>(format: 1);
        var call = Call("a", nameof(IChart.Note), Secret);
        Upgrade<BareChart>();

        foreach (var format in new[] { 1, 2, 3 })
        {
            _grains = _grains.UpgradeTo(_grains.State.Options with { FormatVersion = format }, [], typeof(BareChart));
            _grains.Wait(TimeSpan.FromMinutes(1));
            var later = Call("a", nameof(IChart.Note), "well");

            Assert.DoesNotContain(Secret, History + ItemsOf("Chart", "a") + ItemsOf(Wards, "all"));
            Assert.Contains("monday", History);
            Assert.False(_grains.IsInLedgerFor(Doctor, call));
            Assert.True(_grains.IsInLedgerFor(ExecutedGrains.Authority, later));
            Assert.Equal(format == 3, _grains.IsInLedgerFor(Doctor, later));
            Assert.Equal(format == 3, _grains.Service.Values.Contains(RemovalTimes.Key));
        }
    }

    [Fact]
    public void A_removal_of_format_1_hides_no_call_of_the_current_epoch()
    {
        Start<FullChart>(format: 1);
        var call = Call("a", nameof(IChart.Note), Secret);
        var start = _grains.State.LastExecuted;
        Upgrade<BareChart>();
        var later = Call("a", nameof(IChart.Note), "well");

        _grains.Service.Options = _grains.Service.Options with { Start = new(start, default) };

        Assert.DoesNotContain(Secret, History);
        Assert.All([Doctor, ExecutedGrains.Authority], reader =>
            Assert.Equal((false, true), (_grains.IsInLedgerFor(reader, call), _grains.IsInLedgerFor(reader, later)))
        );
    }

    [Fact]
    public void A_type_that_format_1_has_removed_has_no_calls_in_the_ledger()
    {
        Start<NamedChart>(format: 1);
        var call = Call("a", nameof(IChart.Note), Secret);

        Upgrade<Dossier>();

        Assert.False(_grains.IsInLedgerFor(ExecutedGrains.Authority, call));
    }

    [Fact]
    public void A_later_type_with_the_name_of_a_removed_one_does_not_expose_its_calls()
    {
        Start<NamedChart>();
        var call = Call("a", nameof(IChart.Note), Secret);
        Upgrade<Dossier>();

        _grains = _grains.UpgradeTo([], typeof(NamedChart));

        Assert.False(_grains.IsInLedgerFor(Doctor, call));
        Assert.True(_grains.IsInLedgerFor(Doctor, Call("a", nameof(IChart.Note), "well")));
    }

    [Fact]
    public async Task A_removal_by_an_import_hides_its_values_also_after_a_further_import()
    {
        var ending = TestContext.Current.CancellationToken;
        var tester = new ReplicatedGrainTester(typeof(FullChart));
        await tester.GetGrain<IChart>("a").Note(Secret);
        var file = Path.GetTempFileName();
        try
        {
            for (var round = 0; round < 2; round++)
            {
                await File.WriteAllTextAsync(file, tester.ExportRows(), ending);
                var import = ImportTests.CreateImport([typeof(BareChart)]);
                import.AllowsRemovals = true;
                tester = new(typeof(BareChart));
                tester.Import(ImportTests.Export(import.Run(file, allowsDefaults: true).State));
                tester.Time += TimeSpan.FromDays(round + 1);
                await tester.GetGrain<IChart>("a").Note($"well {round}");
            }
        }
        finally
        {
            File.Delete(file);
        }

        tester.SignInAs("doc", "doctor");
        var history = await tester.GetHistoryAsync<IChart>("a", new() { OldestFirst = true }, ending);
        Assert.Equal(
            ["well 0", "well 1"],
            history
                .Entries.SelectMany(static entry => entry.Changes!)
                .Where(static change => change is { Name: "diagnosis", Value: not null })
                .Select(static change => $"{change.Value}")
        );
    }

    private void Start<TChart>(int format = FormatVersions.Newest)
    {
        _grains = new(
            replicas: 1,
            new()
            {
                Cluster = new(4),
                LedgerMiB = 16,
                FormatVersion = format,
            },
            new ServiceCollection(),
            typeof(TChart)
        );
        foreach (var (client, role) in new[] { (Doctor, "doctor"), (Auditor, "auditor"), (Nurse, "nurse") })
            _grains.Call(GrainCall.SetRoles($"{client}", role, [role]));
    }

    private void Upgrade<TGrain>()
    {
        _grains = _grains.UpgradeTo(["*"], typeof(TGrain));
        _grains.Wait(TimeSpan.FromMinutes(1));
        _grains.RunScheduled();
    }

    private OperationResult Call(string key, string method, params object[] arguments) =>
        _grains.Call(ExecutedGrains.CallOf<IChart>(method, arguments) with { Grain = "Chart", Key = key });

    private string Read(GrainCall read, ClientId? reader = null)
    {
        var result = _grains.Service.Query(read.Encode(), reader ?? Doctor).Result;
        Assert.True(result.Status == ExecutionStatus.Done, $"{result}");
        return Encoding.UTF8.GetString(result.Data.Span);
    }

    private string ItemsOf(string log, string? key, ClientId? reader = null) =>
        string.Join(
            ", ",
            JsonElement
                .Parse(Read(GrainCall.ReadEvents(log, key, after: null), reader))
                .GetProperty("events")
                .EnumerateArray()
                .Select(static published => $"{published.GetProperty("data")}")
        );
}

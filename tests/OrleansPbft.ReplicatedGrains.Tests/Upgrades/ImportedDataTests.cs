using Microsoft.AspNetCore.Authorization;
using Orleans.Streams;
using OrleansPbft.Core;
using OrleansPbft.Server;
using OrleansPbft.Services;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>An import keeps its values, carries failed work and call ids, and counts truly.</summary>
public sealed class ImportedDataTests : IDisposable
{
    private const string Service = $"\"service\":\"{ExportedEntry.GrainsTable}\"";

    private static readonly Type[] Grains = [typeof(FailedWorkTests.KeptPurse), typeof(LimitCard)];
    private static readonly ClientId Alice = new(21);
    private static readonly ClientId Bob = new(22);

    private readonly string _file = Path.GetTempFileName();
    private ReplicatedGrainTester _tester = new(Grains);
    private string[] _report = [];

    [Alias("LimitCard")]
    public interface ILimitCard : IReplicatedGrain, IGrainWithStringKey
    {
        Task<long> Spend(long cents);
    }

    [Alias("TownCrier")]
    public interface ITownCrier : IReplicatedGrain, IGrainWithStringKey
    {
        Task Cry();

        Task Forget();
    }

    private ILimitCard Card => _tester.GetGrain<ILimitCard>("a");

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("", 9000)]
    [InlineData("\"$fields\":null,", 500)]
    public async Task A_written_grain_is_activated_only_if_its_line_asks_for_that(string fields, long limit)
    {
        Import(
            $$$$"""{{{{{Service}}}},"key":"LimitCard/a","json":{{{{{fields}}}}"state":{"limit":9000,"holder":"ada"}}}"""
        );

        Assert.Equal(limit, await Card.Spend(0));
    }

    [Theory]
    [InlineData("""{"state":{"limit":1,"holder":null}}""", "state.holder is null")]
    [InlineData("""{"state":null}""", "state is null")]
    [InlineData("""{"$fields":{"bank":null}}""", "$fields.bank is null")]
    public async Task A_forbidden_null_is_refused_unless_an_export_has_written_it(string json, string refusal)
    {
        await Card.Spend(1);
        var (exported, line) = (_tester.ExportRows(), $$"""{{{Service}},"key":"LimitCard/b","json":{{json}}""");

        Assert.Contains(refusal, Assert.Throws<InvalidDataException>(() => Import($"{exported}{line}}}")).Message);
        Import($"{exported}{line},\"version\":1}}");
        Import($"{line}}}", format: 2);
    }

    [Fact]
    public async Task The_report_counts_the_lines_that_are_left_out()
    {
        for (var i = 0; i < 40; i++)
            await Card.Spend(1);
        var lines = _tester.ExportRows();
        var segments = lines
            .Split('\n')
            .Count(static line => line.Contains("\"key\":\"~event/", StringComparison.Ordinal));

        Import(lines);

        Assert.InRange(segments, 2, 20);
        Assert.StartsWith($"Left out: {segments} lines,", _report[^1]);
    }

    [Fact]
    public async Task Failed_work_runs_once_and_in_order_after_two_imports()
    {
        await FailAsync(
            static ada => ada.Pay("bob", 30),
            static ada => ada.Announce("implicit", 7, 0),
            static ada => ada.Pay("bob", 5)
        );
        Assert.Contains(
            "FormatVersion 3",
            Assert.Throws<InvalidDataException>(() => Import(_tester.ExportRows(), format: 2)).Message
        );

        Import(string.Join('\n', _tester.ExportRows().Split('\n').Reverse()));
        Import(_tester.ExportRows());
        await FailAsync(static ada => ada.Pay("bob", 1));

        Assert.Contains(_report, static line => line.Contains("3 calls and 0 gaps", StringComparison.Ordinal));
        Assert.Equal((4, 0), (_tester.RetryFailedWork(), _tester.RetryFailedWork()));
        Assert.Equal("30 7 5 1", await Purse("bob").Log());
        Assert.DoesNotContain("~failed", _tester.ExportRows());
    }

    [Theory]
    [InlineData("bob", "was deleted after this work had failed")]
    [InlineData("ada", "has erased its history since")]
    public async Task A_retry_that_was_refused_is_still_refused_and_later_work_is_not(string closed, string refusal)
    {
        await FailAsync(static ada => ada.Announce("implicit", 7, 0));
        await Purse(closed).Close();
        await FailAsync(static ada => ada.Announce("implicit", 8, 0));

        Import(string.Join('\n', _tester.ExportRows().Split('\n').Reverse()));
        Import(_tester.ExportRows());

        Assert.Contains(refusal, Assert.Throws<PbftOperationException>(() => _tester.RetryFailedWork()).Message);
        Assert.Equal("8", await Purse("bob").Log());
        Assert.Equal(1, _tester.DiscardFailedWork());
    }

    [Theory]
    [InlineData("bob", "was deleted after this work had failed")]
    [InlineData("ada", "has erased its history since")]
    public async Task A_deletion_or_an_erasure_after_the_import_refuses_the_retry(string closed, string refusal)
    {
        await FailAsync(static ada => ada.Announce("implicit", 7, 0));
        Import(_tester.ExportRows());
        Assert.Equal(default, Assert.Single(new FailedWorkStore(_tester.Values).All).Id.Sequence); // before all batches

        await Purse(closed).Close();

        Assert.Contains(refusal, Assert.Throws<PbftOperationException>(() => _tester.RetryFailedWork()).Message);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_erased_item_stays_refused_if_its_publishers_type_is_removed_and_returns(bool isByImport)
    {
        const string Refusal = "publisher was removed";
        Type[] all = [.. Grains, typeof(TownCrier)];
        _tester = new(all);
        var crier = _tester.GetGrain<ITownCrier>("a");
        await FailAsync(_ => crier.Cry());
        await crier.Forget();
        var lines = _tester.ExportRows();

        _tester = new(Grains);
        if (isByImport)
            Import(lines, prepare: static import => import.AllowsRemovals = true);
        else
            _tester.Import(lines, "*");
        _tester.RunScheduledWork();
        Assert.Contains(Refusal, Assert.Throws<PbftOperationException>(() => _tester.RetryFailedWork()).Message);
        Import(_tester.ExportRows());
        Assert.Contains(_report, static line => line.StartsWith("Nobody can retry 1 ", StringComparison.Ordinal));
        (lines, _tester) = (_tester.ExportRows(), new ReplicatedGrainTester(all));
        _tester.Import(lines);

        Assert.Contains(Refusal, Assert.Throws<PbftOperationException>(() => _tester.RetryFailedWork()).Message);
        Assert.Equal(1, _tester.DiscardFailedWork());
        await FailAsync(_ => _tester.GetGrain<ITownCrier>("a").Cry());
        Assert.Equal(1, _tester.RetryFailedWork());
    }

    [Fact]
    public async Task A_call_id_keeps_its_outcome_until_it_expires()
    {
        await Card.WithCallId("paid").Spend(100);
        await Assert.ThrowsAsync<InvalidOperationException>(() => Card.WithCallId("declined").Spend(450));
        await Card.Spend(-1000);

        Import(_tester.ExportRows());

        Assert.Equal(400, await Card.WithCallId("paid").Spend(100));
        await Assert.ThrowsAsync<InvalidOperationException>(() => Card.WithCallId("declined").Spend(450));
        Assert.Equal(1400, await Card.Spend(0));
        Assert.Contains("It carries 2 call ids.", _report);
        _tester.Time += TimeSpan.FromDays(2);
        await Card.Spend(0);
        Assert.DoesNotMatch("~(call|expiry|room)/", _tester.ExportRows());
    }

    [Theory]
    [InlineData("null", true)]
    [InlineData("\"carol\"", true)]
    [InlineData("\"alice\"", false)]
    public async Task An_old_silos_ids_hold_at_its_members_new_silo_or_else_at_all(string member, bool holdsAtBob)
    {
        await Card.WithCallId("paid").Spend(100);

        Import(
            _tester.ExportRows()
                + $$"""{{{Service}},"key":"~silos","json":[{"key":"{{_tester.Client}}","member":{{member}},"until":0}]}"""
        );
        Import(_tester.ExportRows());

        Assert.Equal(400, await SpendAsAsync(Alice));
        Assert.Equal(
            CallIdStatus.Done,
            (await _tester.GetOutcomeAsync("paid", cancellationToken: TestContext.Current.CancellationToken)).Status
        );
        await Assert.ThrowsAsync<PbftCallIdConflictException>(() => Card.WithCallId("paid").Spend(1));
        Assert.Equal(holdsAtBob ? 400 : 300, await SpendAsAsync(Bob));
        Assert.Equal(holdsAtBob ? 300 : 200, await SpendAsAsync(new(99)));
    }

    [Fact]
    public async Task An_older_export_names_a_silo_by_its_list_or_the_founders_do()
    {
        await Card.WithCallId("paid").Spend(100);
        var (lines, old) = (_tester.ExportRows(), _tester.Client);

        Import(
            lines
                + $$$"""{"service":"Clients/1","key":"{{{old}}}","json":{"client":"{{{old}}}","name":"alice","mayChange":true,"by":""}}"""
        );
        Assert.Equal((400, 300), (await SpendAsAsync(Alice), await SpendAsAsync(Bob)));
        var unasked = Assert.Throws<InvalidDataException>(() =>
            Import(lines, prepare: import => import.OldSilos = null)
        );
        Assert.Contains("'--silo-id none'", unasked.Message, StringComparison.Ordinal);
        Import(lines, prepare: import => import.OldSilos = [old]);
        Assert.Equal((400, 400), (await SpendAsAsync(Alice), await SpendAsAsync(Bob)));
    }

    [Theory]
    [InlineData("~call/short", """[1,{"$base64":""},"1",null]""")]
    [InlineData("~call/AAAAAAAAAAAAAAAAAAAAAA", """[1,{"$base64":""},"1","LimitCard/a"]""")]
    [InlineData("~call/AAAAAAAAAAAAAAAAAAAAAA", "[1]")]
    [InlineData("~call/AAAAAAAAAAAAAAAAAAAAAA", "{}")]
    [InlineData("~silos", "[null]")]
    [InlineData("~failed/1", "null")]
    [InlineData("~failed/1", """{"work":null,"error":"","missed":0,"discards":[]}""")]
    public void A_malformed_line_is_refused_with_its_number(string key, string json) =>
        Assert.StartsWith(
            "Line 1 ",
            Assert
                .Throws<InvalidDataException>(() => Import($$"""{{{Service}},"key":"{{key}}","json":{{json}}}"""))
                .Message
        );

    private IKeptPurse Purse(string key) => _tester.GetGrain<IKeptPurse>(key);

    private Task<long> SpendAsAsync(ClientId key)
    {
        _tester.Client = key;
        return Card.WithCallId("paid").Spend(100);
    }

    private async Task FailAsync(params Func<IKeptPurse, Task>[] sends)
    {
        await Purse("bob").Freeze(true);
        foreach (var send in sends)
        {
            await send(Purse("ada"));
            Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);
        }

        await Purse("bob").Freeze(false);
    }

    private void Import(string lines, int format = FormatVersions.Newest, Action<StateImport>? prepare = null)
    {
        File.WriteAllText(_file, lines);
        var import = ImportTests.CreateImport(Grains, format, authority: "", []);
        import.NewSilos = new Dictionary<ClientId, string> { [Alice] = "alice", [Bob] = "bob" };
        prepare?.Invoke(import);
        (var state, _report) = import.Run(_file, allowsDefaults: true);
        _tester = new(Grains);
        _tester.Import(ImportTests.Export(state));
    }

    [AllowAnonymous, KeepHistory, AllowRead(GrainData.History | GrainData.State), AllowSubscribers(typeof(IKeptPurse))]
    public sealed class TownCrier : ReplicatedGrain, ITownCrier
    {
        public Task Cry() => this.GetStreamProvider("any").GetStream<string>("implicit", "bob").OnNextAsync("7");

        public Task Forget()
        {
            EraseHistory();
            return Task.CompletedTask;
        }
    }

    public sealed class CardState
    {
        public long Limit { get; set; }

        public string Holder { get; set; } = "";
    }

    public sealed record CardUsed(long Cents);

    [AllowAnonymous]
    public sealed class LimitCard : ReplicatedGrain<CardState>, ILimitCard
    {
        [Id(0)]
        public string Bank { get; set; } = "north";

        public override Task OnActivateAsync(CancellationToken cancellationToken) => Task.FromResult(State.Limit = 500);

        public Task<long> Spend(long cents)
        {
            if (cents > State.Limit)
                throw new InvalidOperationException("Declined.");
            Publish(new CardUsed(cents));
            return Task.FromResult(State.Limit -= cents);
        }
    }
}

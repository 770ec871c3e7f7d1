using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

public interface IMonthEnd : IReplicatedGrain, IGrainWithStringKey
{
    Task Schedule(string work);

    Task Repair();

    Task RequireRepaired();

    [OneWay]
    Task Book(string text);

    [ReadOnly]
    Task<string> Log();
}

/// <summary>Work that is tried again shows its grain and its last error, and can be retried at once.</summary>
public sealed class RetriedWorkTests
{
    private ReplicatedGrainTester _tester = new(typeof(MonthEnd));

    private IMonthEnd January => _tester.GetGrain<IMonthEnd>("january");

    private IMonthEnd Office => _tester.GetGrain<IMonthEnd>("office");

    private RetriedWork Retried => new(_tester.Values);

    private string[] Listed => [.. Retried.After("").Select(static work => $"{work.Title()}: {work.LastError}")];

    [Theory]
    [InlineData("reminder", "The reminder MonthEnd/january.close")]
    [InlineData("periodic reminder", "The reminder MonthEnd/january.close")]
    [InlineData("callback", "The callback of the outbox MonthEnd/january.OnAnswered")]
    public async Task A_failure_is_listed_until_a_retry_succeeds_without_waiting(string work, string title)
    {
        await January.Schedule(work);
        Assert.Throws<PbftOperationException>(() => _tester.AnswerOutbox<Statement, int>(static (_, _) => 1));
        var id = RetriedWork.IdOf(Assert.Single(Retried.After("")));
        _tester.Time += TimeSpan.FromSeconds(1);
        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);
        var again = Assert.Throws<PbftOperationException>(() => _tester.RetryFailedWork());

        Assert.Equal([$"{title}: It is closed at second 1."], Listed);
        Assert.Equal(Listed[0], Retried.Example);
        Assert.NotNull(Retried.Find(id));
        Assert.EndsWith("has failed again. It is closed at second 1.", again.Message, StringComparison.Ordinal);

        await Office.Repair();
        Assert.Equal(1, _tester.RetryFailedWork());
        Assert.Equal("closed", await January.Log());
        Assert.Empty(Listed);
        _tester.Time += TimeSpan.FromDays(1);
        _tester.RunScheduledWork();
        Assert.Equal(work == "periodic reminder" ? "closed closed" : "closed", await January.Log());
    }

    [Fact]
    public async Task A_failed_reminder_that_is_replaced_or_imported_is_listed_accordingly()
    {
        await January.Schedule("reminder");
        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);
        var listed = Assert.Single(Listed);

        Import<MonthEnd>();
        Assert.Equal([listed], Listed);

        await January.Schedule("reminder");
        Assert.Empty(Listed);
    }

    [Fact]
    public async Task A_failed_scan_and_the_work_that_it_holds_are_listed_and_retried_in_order()
    {
        await January.Schedule("nothing");
        Import<MigratedMonthEnd>();
        await Office.Schedule("calls");
        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);

        Assert.Collection(
            Listed,
            static scan =>
                Assert.EndsWith(
                    "MonthEnd/january has failed. It is closed at second 0.",
                    scan,
                    StringComparison.Ordinal
                ),
            static held =>
                Assert.StartsWith(
                    "The one-way call MonthEnd/january.Book: MonthEnd/january waits",
                    held,
                    StringComparison.Ordinal
                )
        );
        Assert.Contains("waits for its migration", new HeldWork(_tester.Values).Oldest!.Name, StringComparison.Ordinal);
        var again = Assert.Throws<PbftOperationException>(() => _tester.RetryFailedWork());
        Assert.Equal(WorkDecision.StillFailsText, again.Message);

        await Office.Repair();
        Assert.Equal(2, _tester.RetryFailedWork());
        _tester.RunScheduledWork();
        Assert.Equal("migrated first second", await January.Log());
        Assert.Empty(Listed);
    }

    [Fact]
    public async Task Postponed_work_is_listed()
    {
        await January.Schedule("differing reminder");

        Assert.Throws<ReplicasDisagreeException>(_tester.RunScheduledWork);

        Assert.StartsWith(
            "The reminder MonthEnd/january.differ: The replicas did not agree",
            Assert.Single(Listed),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task The_migration_of_a_subscriber_is_no_effect_of_its_error_handler()
    {
        await January.Schedule("nothing");
        await Office.Repair();
        _tester.Time -= TimeSpan.FromSeconds(1); // so that the item comes before the scan
        await Office.Schedule("item");
        _tester.Time += TimeSpan.FromSeconds(1);
        Import<MigratedMonthEnd>();

        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);

        Assert.Equal(1, _tester.DiscardFailedWork());
    }

    [Fact]
    public async Task FormatVersion_2_stores_no_error_that_its_other_builds_would_refuse()
    {
        _tester.FormatVersion = 2;
        await January.Schedule("reminder");

        Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);

        Assert.DoesNotMatch("lastError|~lane/retried", _tester.Export());
    }

    private void Import<TGrain>()
    {
        var old = _tester;
        _tester = new(typeof(TGrain)) { Time = old.Time };
        _tester.Import(old.Export());
    }

    internal sealed record Statement(string Month) : IOutboxRequest<int>;

    internal abstract class MonthEndBase : ReplicatedGrain, IMonthEnd, IRemindable, IAsyncObserver<string>
    {
        private readonly List<string> _log = [];
        private bool _isRepaired;

        public async Task Schedule(string work)
        {
            var january = GrainFactory.GetGrain<IMonthEnd>("january");
            if (work.EndsWith("reminder", StringComparison.Ordinal))
                await RegisterOrUpdateReminder(
                    work == "differing reminder" ? "differ" : "close",
                    TimeSpan.Zero,
                    work == "periodic reminder" ? TimeSpan.FromDays(1) : Timeout.InfiniteTimeSpan
                );
            if (work == "callback")
                Outbox.Send("replica-0", new Statement(Key), OnAnswered);
            if (work == "calls")
                await Task.WhenAll(january.Book("first"), january.Book("second"));
            if (work == "item")
                await this.GetStreamProvider("any").GetStream<string>("month-end", "january").OnNextAsync(work);
        }

        public Task Repair() => Task.FromResult(_isRepaired = true);

        public Task RequireRepaired() =>
            _isRepaired
                ? Task.CompletedTask
                : throw new InvalidOperationException($"It is closed at second {Now.Second}.");

        public Task Book(string text)
        {
            _log.Add(text);
            return Task.CompletedTask;
        }

        public Task<string> Log() => Task.FromResult(string.Join(' ', _log));

        public Task ReceiveReminder(string reminderName, TickStatus status) =>
            reminderName == "differ" ? Book(Differ()) : BookIfRepaired("closed");

        public Task OnNextAsync(string item, StreamSequenceToken? token = null) =>
            throw new InvalidOperationException(item);

        public Task OnErrorAsync(Exception ex) => Task.CompletedTask;

        protected async Task BookIfRepaired(string text)
        {
            if (Key != "office")
                await GrainFactory.GetGrain<IMonthEnd>("office").RequireRepaired();
            await Book(text);
        }

        [Trusted]
        private static string Differ() => Path.GetRandomFileName();

        private Task OnAnswered(OutboxResult<int> result) => BookIfRepaired("closed");
    }

    [AllowAnonymous]
    [ImplicitStreamSubscription("month-end")]
    internal sealed class MonthEnd : MonthEndBase;

    [AllowAnonymous]
    [ImplicitStreamSubscription("month-end")]
    internal sealed class MigratedMonthEnd : MonthEndBase
    {
        [Migration(1)]
        private Task Migrate() => BookIfRepaired("migrated");
    }
}

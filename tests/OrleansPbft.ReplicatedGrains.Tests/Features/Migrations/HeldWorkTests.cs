using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests.Migrations;

public interface IDispatcher : IReplicatedGrain, IGrainWithStringKey
{
    Task Call(string receiver, string text);

    Task Publish(string text, int padding);
}

public interface IGate : IReplicatedGrain, IGrainWithStringKey
{
    [OneWay]
    Task Take(string text);

    Task Subscribe();

    Task Remind(bool isCancelled);

    [ReadOnly]
    Task<string> Log();
}

/// <summary>The same grain, after an upgrade has removed its one-way method.</summary>
[Alias("Gate")]
public interface IClosedGate : IReplicatedGrain, IGrainWithStringKey
{
    [ReadOnly]
    Task<string> Log();
}

/// <summary>Scheduled work that cannot run yet waits in order, and never vanishes.</summary>
public sealed class HeldWorkTests
{
    [Fact]
    public async Task Work_that_waits_for_an_index_keeps_its_order_and_holds_up_no_other_grain()
    {
        var old = await StartAsync(["0", "1", "2", "3"], subscribers: 2);
        old.Time -= TimeSpan.FromSeconds(1);
        foreach (var text in (string[])["grant-0", "revoke"])
            await Sender(old).Publish(text, padding: 0);
        await Sender(old).Call("2", "grant-2");
        await Sender(old).Call("2", "revoke");
        await Sender(old).Call("3", "revoke");
        old.Time += TimeSpan.FromSeconds(1);
        var tester = Upgrade<IndexedGate>(old);

        // The fill is due only now, so all older work is tried before it.
        tester.Time -= TimeSpan.FromMilliseconds(500);
        tester.RunScheduledWork();
        var others = $"{await LogAsync(tester, "1")}, {await LogAsync(tester, "3")}";
        var (held, state) = (await LogAsync(tester, "0") + await LogAsync(tester, "2"), StateOf(tester, "0"));
        tester.Time += TimeSpan.FromMilliseconds(500);
        tester.RunScheduledWork();

        Assert.Equal(("", "grant-0 revoke, revoke"), (held, others));
        Assert.Contains(
            "\"method\":\"OnNextAsync\",\"waitsFor\":\"the index Gate.Length\"",
            state,
            StringComparison.Ordinal
        );
        Assert.Equal("grant-0 revoke", await LogAsync(tester, "0"));
        Assert.Equal("grant-2 revoke", await LogAsync(tester, "2"));
        Assert.DoesNotContain("~held/", tester.Export(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1, "", "^(ask ask later|ask later ask)$")] // a reminder has no order
    [InlineData(2, "later", "^later ask ask$")]
    public async Task Work_waits_for_the_migration_of_a_grain_that_it_calls(int version, string meanwhile, string log)
    {
        var tester = Upgrade<FailingGate>(await StartAsync(["a", "stuck"]));
        tester.FormatVersion = version;
        await Sender(tester).Call("a", "ask");
        await Sender(tester).Call("a", "later");
        await tester.GetGrain<IGate>("a").Remind(isCancelled: false);

        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);
        var oldest = new HeldWork(tester.Values).Oldest;
        Assert.Equal(meanwhile, await LogAsync(tester, "a"));
        tester = Upgrade<MigratedGate>(tester);
        tester.RunScheduledWork();

        Assert.Matches("^Gate/a.(Take|ReceiveReminder) waits for the migration 1 ", oldest!.Name);
        Assert.Matches(log, await LogAsync(tester, "a"));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task A_failed_migration_delays_only_the_items_that_need_its_grain_and_those_keep_their_order(
        int heldUnder
    )
    {
        var tester = Upgrade<FailingGate>(await StartAsync(["a", "stuck"], subscribers: 1));
        tester.FormatVersion = heldUnder;
        foreach (var text in (string[])["ask-1", "other-1", "ask-2", "other-2"])
            await Sender(tester).Publish(text, padding: 0);
        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);
        (tester.FormatVersion, tester.Time) = (2, tester.Time + TimeSpan.FromHours(1));
        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);
        var meanwhile = await LogAsync(tester, "a");

        // This item is due before the held ones are woken, and could migrate the grain itself.
        tester = Upgrade<MigratedGate>(tester);
        tester.Time -= TimeSpan.FromSeconds(1);
        await Sender(tester).Publish("ask-3", padding: 0);
        tester.RunScheduledWork();
        tester.Time += TimeSpan.FromSeconds(1);
        tester.RunScheduledWork();

        Assert.Equal("other-1 other-2", meanwhile);
        Assert.Equal("other-1 other-2 ask-1 ask-2 ask-3", await LogAsync(tester, "a"));
        Assert.DoesNotMatch("~held/|~due/held/", tester.Export());
    }

    [Fact]
    public async Task A_held_reminder_can_be_cancelled()
    {
        var tester = Upgrade<FailingGate>(await StartAsync(["a", "stuck"]));
        await tester.GetGrain<IGate>("a").Remind(isCancelled: false);
        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);
        var before = StateOf(tester, "a");

        await tester.GetGrain<IGate>("a").Remind(isCancelled: true);

        Assert.Contains("waitsFor", before, StringComparison.Ordinal);
        Assert.DoesNotContain("$waiting", StateOf(tester, "a"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1, Traits = ["Category", "Nightly"])]
    [InlineData(2)]
    [Trait("Category", "Long")]
    public async Task Only_FormatVersion_1_bounds_the_held_items_at_16_MiB(int version)
    {
        const int Items = ((16 << 20) / 16_000) + 10;
        var tester = Upgrade<FailingGate>(await StartAsync(["stuck"], subscribers: 1));
        tester.FormatVersion = version;
        for (var item = 0; item < Items; item++)
            await Sender(tester).Publish($"{item}", padding: 16_000);
        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);

        tester = Upgrade<MigratedGate>(tester);
        tester.RunScheduledWork();
        await Sender(tester).Publish("last", padding: 0);
        tester.RunScheduledWork();

        var log = (await LogAsync(tester, "stuck")).Split(' ');
        var kept = version == 1 ? log.Length - 2 : Items;
        string[] gap = version == 1 ? [$"missed-{Items - kept}"] : [];
        Assert.InRange(kept, Items - 100, Items);
        Assert.Equal([.. Enumerable.Range(0, kept).Select(static item => $"{item}"), .. gap, "last"], log);
    }

    [Fact]
    public async Task Unreadable_work_waits_for_a_build_that_reads_it_or_for_consent()
    {
        var old = await StartAsync(["a"]);
        await Sender(old).Call("a", "first");
        await Sender(old).Call("a", "second");
        var closed = UpgradeAfterCheck<ClosedGate>(old);
        Assert.Throws<PbftOperationException>(closed.RunScheduledWork);
        closed.Time += TimeSpan.FromSeconds(1);
        Assert.Throws<PbftOperationException>(closed.RunScheduledWork);

        var restored = Upgrade<Gate>(closed);
        restored.RunScheduledWork();
        var refusal = Assert.Throws<InvalidDataException>(() => Upgrade<ClosedGate>(closed));
        var givenUp = Upgrade<ClosedGate>(closed, "work:Gate.Take");
        Assert.Throws<PbftOperationException>(givenUp.RunScheduledWork);

        Assert.Equal("first second", await LogAsync(restored, "a"));
        Assert.Contains("work:Gate.Take gives up 2 held calls", refusal.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("~due/", givenUp.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_item_is_held_only_if_an_upgrade_has_made_it_unreadable()
    {
        var old = await StartAsync(["a"], subscribers: 1);
        await Sender(old).Publish("early", padding: 0);
        var numeric = UpgradeAfterCheck<NumericGate>(old);
        Assert.Throws<PbftOperationException>(numeric.RunScheduledWork);
        var never = new ReplicatedGrainTester(typeof(Dispatcher), typeof(NumericGate));
        await never.GetGrain<IGate>("a").Subscribe();
        await Sender(never).Publish("early", padding: 0);

        var restored = UpgradeAfterCheck<Gate>(numeric);
        restored.RunScheduledWork();
        Assert.Throws<PbftOperationException>(never.RunScheduledWork);

        Assert.Equal("early", await LogAsync(restored, "a"));
        Assert.Equal("error", await LogAsync(never, "a"));
    }

    [Fact]
    public async Task The_observer_that_is_left_never_reads_the_items_of_a_removed_one()
    {
        var old = new ReplicatedGrainTester(typeof(Dispatcher), typeof(DoubleGate));
        await old.GetGrain<IGate>("a").Subscribe();
        await Sender(old).Publish("x", padding: 0);

        var refusal = Assert.Throws<InvalidDataException>(() => Upgrade<UriGate>(old));
        var reduced = UpgradeAfterCheck<UriGate>(old);
        Assert.Throws<PbftOperationException>(reduced.RunScheduledWork);
        var restored = Upgrade<DoubleGate>(reduced);
        restored.RunScheduledWork();

        Assert.Contains("has no observer", refusal.Message, StringComparison.Ordinal);
        Assert.Equal("", await LogAsync(reduced, "a"));
        Assert.Equal("x", await LogAsync(restored, "a"));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Held_copies_of_an_item_count_for_those_who_have_subscribed(int version)
    {
        var old = await StartAsync(["a", "b", "c"], subscribers: 3);
        var subscriber = old.Client;
        var publisher = old.SignInAs("publisher");
        await Sender(old).Publish("first", padding: 0);
        await Sender(old).Publish("second", padding: 0);
        var tester = UpgradeAfterCheck<NumericGate>(old);
        tester.FormatVersion = version;
        var last = version == 1 ? publisher : subscriber;

        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);

        Assert.Equal(
            [("a", subscriber), ("a", subscriber), ("b", subscriber), ("b", subscriber), ("c", last), ("c", last)],
            new WorkStore(tester.Values).All.Select(static work =>
                (work.Key, WorkOrigin.Parse(work.Origin)!.Value.Client)
            )
        );
    }

    [Fact]
    public async Task Items_that_find_no_room_leave_a_gap_and_one_error()
    {
        var old = await StartAsync(["a"], subscribers: 1);
        await Sender(old).Publish("first", padding: 0);
        var tester = UpgradeAfterCheck<NumericGate>(old);
        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);
        await Sender(tester).Publish("second", padding: 0);
        await Sender(tester).Publish("third", padding: 0);
        tester.IsStateFull = true;

        var failure = Assert.Throws<PbftOperationException>(tester.RunScheduledWork);
        tester = UpgradeAfterCheck<Gate>(tester);
        var state = StateOf(tester, "a");
        tester.RunScheduledWork();

        Assert.Contains("misses this item", failure.Message, StringComparison.Ordinal);
        Assert.All([state, StateOf(tester, "a")], static shown => Assert.Matches("gaps.*\"missed\":2,", shown));
        Assert.Equal("first missed-2", await LogAsync(tester, "a"));
    }

    [Fact]
    public async Task A_tester_does_not_use_the_positions_of_imported_work_again()
    {
        var old = await StartAsync(["a", "b", "c"]);
        await Sender(old).Call("a", "first");
        var tester = Upgrade<Gate>(old);

        await Sender(tester).Call("a", "second");
        tester.RunScheduledWork();

        Assert.Equal("first second", await LogAsync(tester, "a"));
    }

    [Fact]
    public async Task A_call_of_a_removed_type_is_given_up_with_an_error()
    {
        var old = await StartAsync(["a"]);
        await Sender(old).Call("a", "first");
        var tester = Upgrade<Members.Till>(old, "*");

        var failure = Assert.Throws<PbftOperationException>(tester.RunScheduledWork);

        Assert.Contains("has removed the grain type Gate", failure.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("~due/", tester.Export(), StringComparison.Ordinal);
    }

    private static IDispatcher Sender(ReplicatedGrainTester tester) => tester.GetGrain<IDispatcher>("sender");

    private static Task<string> LogAsync(ReplicatedGrainTester tester, string key) => tester.GetGrain<IGate>(key).Log();

    private static string StateOf(ReplicatedGrainTester tester, string key) =>
        tester.Run(GrainCall.GetState("Gate", key), isReadOnly: true).GetRawText();

    private static async Task<ReplicatedGrainTester> StartAsync(string[] keys, int subscribers = 0)
    {
        var tester = new ReplicatedGrainTester(typeof(Dispatcher), typeof(Gate));
        foreach (var (index, key) in keys.Index())
        {
            var gate = tester.GetGrain<IGate>(key);
            await (index < subscribers ? gate.Subscribe() : gate.Remind(isCancelled: true));
        }

        return tester;
    }

    private static ReplicatedGrainTester Upgrade<TGate>(ReplicatedGrainTester old, params string[] removals)
    {
        var tester = new ReplicatedGrainTester(typeof(Dispatcher), typeof(TGate)) { Time = old.Time };
        tester.Import(old.Export(), removals);
        return tester;
    }

    private static ReplicatedGrainTester UpgradeAfterCheck<TGate>(ReplicatedGrainTester old)
    {
        var tester = new ReplicatedGrainTester(typeof(Dispatcher), typeof(TGate)) { Time = old.Time };
        tester.ImportUnchecked(old.Export());
        return tester;
    }

    [AllowSubscribers(typeof(IGate))]
    internal sealed class Dispatcher : ReplicatedGrain, IDispatcher
    {
        public Task Call(string receiver, string text) => GrainFactory.GetGrain<IGate>(receiver).Take(text);

        public Task Publish(string text, int padding) =>
            this.GetStreamProvider("any")
                .GetStream<string>("rights", "all")
                .OnNextAsync(text + new string(' ', padding));
    }

    [AllowRead(GrainData.Keys | GrainData.State)]
    internal abstract class LoggingGate : ReplicatedGrain
    {
        protected List<string> Entries { get; } = [];

        public Task<string> Log() => Task.FromResult(string.Join(' ', Entries));
    }

    internal abstract class GateOf<TItem> : LoggingGate, IGate, IAsyncObserver<TItem>, IRemindable
    {
        public virtual async Task Take(string text)
        {
            if (text.StartsWith("ask", StringComparison.Ordinal))
                await GrainFactory.GetGrain<IGate>("stuck").Log();
            Entries.Add(text);
        }

        public Task Subscribe() => this.GetStreamProvider("any").GetStream<TItem>("rights", "all").SubscribeAsync(this);

        public async Task Remind(bool isCancelled)
        {
            var reminder = await this.RegisterOrUpdateReminder("ask", TimeSpan.Zero, Timeout.InfiniteTimeSpan);
            if (isCancelled)
                await this.UnregisterReminder(reminder);
        }

        public Task ReceiveReminder(string reminderName, TickStatus status) => Take(reminderName);

        public Task OnNextAsync(TItem item, StreamSequenceToken? token = null) => Take($"{item}".TrimEnd());

        public Task OnErrorAsync(Exception ex) =>
            Take(ex.Message.Split(' ') is [_, "has", "missed", var count, ..] ? $"missed-{count}" : "error");
    }

    internal sealed class Gate : GateOf<string>;

    internal sealed class NumericGate : GateOf<int>;

    /// <summary>It could read any string.</summary>
    internal sealed class UriGate : GateOf<Uri>;

    internal sealed class DoubleGate : GateOf<Uri>, IAsyncObserver<string>
    {
        public Task OnNextAsync(string item, StreamSequenceToken? token = null) => Take(item);
    }

    internal sealed class ClosedGate : LoggingGate, IClosedGate;

    internal sealed class IndexedGate : GateOf<string>
    {
        [Indexed]
        public int Length => Key.Length;

        public override Task Take(string text)
        {
            if (text == $"grant-{Key}")
                FindKeys<IGate>(new(nameof(Length)), ValueRange.Of(1));
            return base.Take(text);
        }
    }

    internal sealed class FailingGate : GateOf<string>
    {
        [Migration(1)]
        private void Convert() => ArgumentOutOfRangeException.ThrowIfEqual(Key, "stuck");
    }

    internal sealed class MigratedGate : GateOf<string>
    {
        [Migration(1)]
        private void Convert() => Entries.TrimExcess();
    }
}

using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Providers.Streams.Common;
using Orleans.Streams;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Events, stream items and answers that were stored before an upgrade arrive as they were, or are reported.</summary>
public sealed partial class MessageUpgradeTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose() => File.Delete(_file);

    [Fact]
    public async Task An_item_reaches_the_implicit_subscriber_whose_attribute_has_changed()
    {
        var old = await DepositAsync();

        var next = Start(old.Export(), typeof(Cashier<Deposit>), typeof(MovedDaybook));
        await next.GetGrain<ICashier>("a").Take(7);
        next.RunScheduledWork();

        Assert.Equal("deposit 5000;", await next.GetGrain<IDaybook>("a").Entries());
    }

    [Fact]
    public async Task An_item_that_is_renamed_under_its_alias_reaches_its_observer_and_passes_both_checks()
    {
        var old = await DepositAsync();
        old.CheckSchema(_file);
        File.WriteAllText(_file, MoveDeposit(File.ReadAllText(_file)));

        var next = Start(MoveDeposit(old.Export()), typeof(Cashier<Credit>), typeof(CreditDaybook));
        next.CheckSchema(_file);
        next.RunScheduledWork();

        Assert.Equal("credit 5000;", await next.GetGrain<IDaybook>("a").Entries());
    }

    [Fact]
    public async Task Observers_whose_items_share_a_name_are_told_apart()
    {
        var grains = new ReplicatedGrainTester(typeof(Cashier<Deposit>), typeof(TwinDaybook));

        await grains.GetGrain<ICashier>("a").Take(1);
        grains.RunScheduledWork();

        Assert.Equal("deposit 1;", await grains.GetGrain<IDaybook>("a").Entries());
    }

    [Fact]
    public async Task An_upgrade_must_keep_the_observer_of_a_waiting_item()
    {
        var lines = (await DepositAsync()).Export();

        var refusal = Assert.Throws<InvalidDataException>(() =>
            Start(lines, typeof(Cashier<Deposit>), typeof(EuroDaybook))
        );

        Assert.Contains("Daybook/a has no observer for the stream deposits/a", refusal.Message);
    }

    [Theory]
    [InlineData(typeof(EuroCashier), typeof(EuroDaybook))]
    [InlineData(typeof(EuroCashier), typeof(OnlyEuroDaybook))]
    [InlineData(typeof(QualifiedEuroCashier), typeof(OnlyEuroDaybook))]
    public async Task A_retired_item_is_reported_to_a_replicated_subscriber_and_skipped_outside(Type cashier, Type book)
    {
        var next = Start((await DepositAsync()).Export(), cashier, book);
        await next.GetGrain<ICashier>("a").Take(60);
        var items = Channel.CreateUnbounded<object>();

        Assert.Contains(
            "has retired the class Deposit",
            Assert.Throws<PbftOperationException>(next.RunScheduledWork).Message
        );
        var subscription = await next.GetStreamProvider()
            .GetStream<Euros>("deposits", "a")
            .SubscribeAsync(
                (item, _) => items.Writer.WriteAsync(item).AsTask(),
                failure => items.Writer.WriteAsync(failure).AsTask(),
                new EventSequenceTokenV2(0, 0)
            );

        Assert.Equal("error;euros 60;", await next.GetGrain<IDaybook>("a").Entries());
        Assert.Equal(new Euros { Amount = 60 }, await items.Reader.ReadAsync(Cancelled).InTime());
        await subscription.UnsubscribeAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_watcher_gets_past_whole_pages_of_retired_events()
    {
        var old = new ReplicatedGrainTester(typeof(Cashier<Deposit>));
        for (var i = 0; i < 8; i++)
            await old.GetGrain<ICashier>("a").Announce(count: 150);

        var next = Start(old.Export(), typeof(EuroCashier));
        await next.GetGrain<ICashier>("a").Announce(count: 1);

        Assert.Equal(nameof(Euros), (await FirstEventAsync(next)).Name);
    }

    [Fact]
    public async Task A_grain_cannot_publish_what_it_has_retired()
    {
        var cashier = new ReplicatedGrainTester(typeof(ForgetfulCashier)).GetGrain<ICashier>("a");

        Assert.Contains("cannot publish Deposit", await FailureOf(() => cashier.Take(1)));
        Assert.Contains("cannot publish Deposit", await FailureOf(() => cashier.Announce(count: 1)));

        static async Task<string> FailureOf(Func<Task> call) =>
            (await Assert.ThrowsAsync<PbftOperationException>(call)).Message;
    }

    [Fact]
    public async Task An_event_that_is_renamed_under_its_alias_keeps_its_name()
    {
        var grains = new ReplicatedGrainTester(typeof(Cashier<Credit>));
        await grains.GetGrain<ICashier>("a").Announce(count: 1);

        var published = await FirstEventAsync(grains);

        Assert.Equal("Deposit", published.Name);
        Assert.True(published.TryGet<Credit>(out _));
        Assert.False(published.TryGet<Deposit>(out _)); // of another namespace
    }

    [Theory]
    [InlineData(typeof(Credit), "Deposit", "Till.Deposit")]
    [InlineData(typeof(List<Credit[]>), "List<Deposit[]>", "System.Collections.Generic.List<Deposit[]>")]
    [InlineData(typeof(Nested), "Inner", "Till.Outer.Inner")]
    public void An_alias_stands_for_a_full_name(Type type, string name, string nameOfRequest) =>
        Assert.Equal((name, nameOfRequest), (TypeNames.DescribeByAlias(type), OutboxHandler.NameOf(type)));

    [Fact]
    public void A_class_is_found_only_by_the_name_that_its_subscribers_know()
    {
        var known = ClassesOf(typeof(Cashier<Credit>)).Get("Cashier").KnownTypes;

        Assert.Equal(typeof(Nested), known.Find("Till.Outer.Inner"));
        Assert.Null(known.Find(typeof(Credit).FullName!));
    }

    [Fact]
    public async Task Both_checks_retire_a_renamed_class_by_the_name_of_its_events()
    {
        var old = new ReplicatedGrainTester(typeof(Cashier<Credit>));
        await old.GetGrain<ICashier>("a").Announce(count: 1);
        old.CheckSchema(_file);
        File.WriteAllText(_file, Remove(File.ReadAllText(_file)));

        Start(Remove(old.Export()), typeof(EuroCashier)).CheckSchema(_file);

        Assert.Contains("  event Gone.Deposit name=Credit", File.ReadAllLines(_file));

        static string Remove(string text) =>
            text.Replace("Till.", "Gone.", StringComparison.Ordinal)
                .Replace("\"Till\"", "\"Gone\"", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(typeof(MovedDaybook), "Daybook no longer subscribes to 'deposits'")]
    [InlineData(typeof(EuroDaybook), "Daybook's observer Deposit is gone. Keep")]
    [InlineData(typeof(OnlyFeeDaybook), "Daybook's observer Deposit is gone. Keep that observer")]
    public async Task The_check_names_a_changed_subscriber_although_no_item_waits(Type book, string risk)
    {
        var old = await DepositAsync();
        old.RunScheduledWork();

        Assert.Contains(risk, Assert.Single(Preview(old, typeof(Cashier<Deposit>), book)));
        Assert.Empty(Preview(old, typeof(Cashier<Deposit>), typeof(Daybook)));
    }

    [Fact]
    public async Task The_check_names_a_removed_callback_although_no_request_waits()
    {
        var old = new ReplicatedGrainTester(typeof(Payer));
        await old.GetGrain<IPayer>("a").Pay(toAll: false);
        old.AnswerOutbox(static (Remittance _, string _) => new Voucher("R1", []));

        Assert.Equal(
            "It endangers work that begins after this check: Payer's callback OnPaid is gone. Keep that method until nothing waits for it.",
            Assert.Single(Preview(old, typeof(DeafPayer)))
        );
    }

    [Theory]
    [InlineData(typeof(DeafPayer))]
    [InlineData(typeof(Daybook))] // lacks the grain type
    public async Task An_answer_whose_callback_is_gone_ends_its_request_and_waits_for_the_callback(Type unfit)
    {
        var old = new ReplicatedGrainTester(typeof(Payer));
        var id = await old.GetGrain<IPayer>("a").Pay(toAll: false);
        var service = StartUnchecked(old, unfit);

        Assert.Throws<OperationRejectedException>(() => Answer(service, id, member: 0, "{"));
        Assert.Throws<OperationRejectedException>(() => Answer(service, id, member: 0, VoucherOf(new('x', 40_000))));
        Answer(service, id, member: 0, VoucherOf("R1"));
        service.Apply(GrainCall.Remind.Encode(), Later(old));

        Assert.Null(new OutboxStore(service.Values).Find(id));
        Assert.Equal("Answered R1 0102 replica-0", await RestoreAsync(service, old));
    }

    /// <summary>A digit is the member that answers, and a bar is an upgrade that removes or restores the callback.</summary>
    [Theory]
    [InlineData("0|1|", "Answered R1 0102 replica-0,replica-1")]
    [InlineData("|01|", "Answered R1 0102 replica-0,replica-1")]
    [InlineData("|0|1", "Answered R1 0102 replica-0,replica-1")]
    [InlineData("|3|01", "Answered R1 0102 replica-0,replica-1")]
    [InlineData("|302|", "Answered R1 0102 replica-0,replica-2")]
    public async Task Equal_answers_agree_whether_or_not_their_callback_existed(string steps, string result)
    {
        var old = new ReplicatedGrainTester(typeof(Payer));
        var id = await old.GetGrain<IPayer>("a").Pay(toAll: true);
        var lines = old.Export();

        foreach (var (version, members) in steps.Split('|').Index())
        {
            var service = StartUnchecked(lines, old, version == 1 ? typeof(DeafPayer) : typeof(Payer));
            foreach (var member in members.Select(static digit => digit - '0'))
                Answer(service, id, member, member == 3 ? "[\"a lie\"]" : VoucherOf("R1"));
            lines = TestReplica.Export(service.State);
        }

        Assert.Equal(result, await RestoreAsync(StartUnchecked(lines, old, typeof(Payer)), old));
    }

    [Fact]
    public async Task A_stored_answer_that_the_restored_callback_cannot_read_is_unusable()
    {
        var old = new ReplicatedGrainTester(typeof(Payer));
        var id = await old.GetGrain<IPayer>("a").Pay(toAll: false);
        var service = StartUnchecked(old, typeof(DeafPayer));

        Answer(service, id, member: 0, "[]");

        var preview = UpgradeCheck.Preview(
            ClassesOf(typeof(Payer)),
            service.State,
            new() { Cluster = new(4) },
            RemovalConsent.None
        );
        Assert.StartsWith("Payer/a.OnPaid cannot use the answer of replica-0.", Assert.Single(preview.Work));
        Assert.StartsWith("AnswerUnusable The answer cannot be read", await RestoreAsync(service, old));
    }

    /// <summary>One assembly cannot have two versions of a class under one name.</summary>
    private static string MoveDeposit(string text) =>
        text.Replace(typeof(Deposit).FullName!, "Till.Deposit", StringComparison.Ordinal);

    private static string VoucherOf(string number) => $$"""{"number":"{{number}}","seal":"AQI="}""";

    private static GrainClasses ClassesOf(params Type[] grains) =>
        new(grains, new ServiceCollection().BuildServiceProvider());

    private static async Task<ReplicatedGrainTester> DepositAsync()
    {
        var grains = new ReplicatedGrainTester(typeof(Cashier<Deposit>), typeof(Daybook));
        await grains.GetGrain<ICashier>("a").Take(5000);
        return grains;
    }

    private static ReplicatedGrainTester Start(string lines, params Type[] grains)
    {
        var next = new ReplicatedGrainTester(grains);
        next.Import(lines, "*");
        return next;
    }

    private static string[] Preview(ReplicatedGrainTester old, params Type[] grains)
    {
        var classes = ClassesOf(grains);
        var state = new TestReplica(classes).Parse(old.Export());
        var preview = UpgradeCheck.Preview(classes, state, new() { Cluster = new(4) }, RemovalConsent.None);
        Assert.Empty(preview.Losses);
        return preview.Work;
    }

    private static async Task<GrainEvent> FirstEventAsync(ReplicatedGrainTester grains) =>
        await grains.WatchAsync<ICashier>(cancellationToken: Cancelled).FirstAsync(Cancelled).InTime();

    private static ReplicatedGrainService StartUnchecked(ReplicatedGrainTester old, Type grain) =>
        StartUnchecked(old.Export(), old, grain);

    private static ReplicatedGrainService StartUnchecked(string lines, ReplicatedGrainTester old, Type grain)
    {
        var classes = ClassesOf(grain);
        var service = new ReplicatedGrainService(classes)
        {
            Options = new() { Cluster = new(4) },
            Members = new([.. old.Members], []),
        };
        service.Restore(new TestReplica(classes).Parse(lines));
        return service;
    }

    private static OperationContext Later(ReplicatedGrainTester old) =>
        new(new(1), new(old.Time.AddMinutes(1).ToUnixTimeMilliseconds() * 1000), new(99), 0, 0, FormatVersions.Newest);

    private static void Answer(ReplicatedGrainService service, Guid id, int member, string json) =>
        service.Apply(
            GrainCall
                .Answer(id, new MemberAnswer(MemberKeys.LocalName(member), OutboxStatus.Answered, json), [])
                .Encode(),
            new(new(1), new(new OutboxStore(service.Values).Find(id)!.Sent), new(98), 0, 0, FormatVersions.Newest)
        );

    private static Task<string> RestoreAsync(ReplicatedGrainService service, ReplicatedGrainTester old)
    {
        var restored = Start(TestReplica.Export(service.State), typeof(Payer));
        restored.Time = old.Time.AddMinutes(30);
        restored.RunScheduledWork();
        return restored.GetGrain<IPayer>("a").Status();
    }
}

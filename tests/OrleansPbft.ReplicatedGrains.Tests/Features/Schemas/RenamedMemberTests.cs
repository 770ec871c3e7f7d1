using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// An upgrade keeps the values that are under way, or is refused. Projections see what the grain sees. An edited
/// export stands for the data of the earlier version.
/// </summary>
public sealed class RenamedMemberTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Cashbox));

    public interface ICashbox : IReplicatedGrain, IGrainWithStringKey
    {
        Task Send(int cents);

        [OneWay]
        Task Receive(Remittance remittance);

        Task<string[]> Received();

        Task ReadClock();
    }

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private ICashbox Box => _grains.GetGrain<ICashbox>("a");

    [Fact]
    public async Task A_member_that_keeps_its_id_can_be_renamed_despite_pending_work()
    {
        await Box.Send(7);
        Upgrade("#0:cents", "#0:amount");
        _grains.AnswerOutbox(static (Remittance request, string _) => request, "replica-0");
        Upgrade("#0:cents", "#0:amount"); // the first answer must still count as equal to the second
        _grains.AnswerOutbox(static (Remittance request, string _) => request, "replica-1");
        _grains.RunScheduledWork();

        Assert.Equal(["answer 7", "call 7", "item 7"], (await Box.Received()).Order(StringComparer.Ordinal));
        var published = await _grains.WatchAsync<ICashbox>(cancellationToken: Cancelled).FirstAsync(Cancelled);
        Assert.True(published.TryGet<Remittance>(out var remittance));
        Assert.Equal((7, """{"amount":7}"""), (remittance.Cents, $"{published.Data}"));
    }

    [Theory]
    [InlineData("(~outbox/.*)#0:cents", "has the waiting request")]
    [InlineData("(~event/Cashbox.*inner.*)#0:cents", "has a kept event Wrapped<Remittance> that cannot be read")]
    [InlineData("(~outbox/.*)Remittance", "its class is gone")]
    [InlineData("(\"item\":..)#0:cents", "its item cannot be read")]
    [InlineData("(\"args\":...)#0:cents", "has the waiting call")]
    [InlineData("(~event/~stream.*)#0:cents", "has a kept stream item Remittance that cannot be read")]
    [InlineData("(~event/~stream.*)Remittance", "has kept stream items of the class")]
    public async Task An_upgrade_that_could_not_read_a_waiting_value_is_refused(string pattern, string problem)
    {
        await Box.Send(7);

        Assert.Contains(problem, Assert.Throws<InvalidDataException>(() => Upgrade(pattern, "$1other")).Message);
    }

    [Fact]
    public void A_subscriber_whose_class_has_other_ids_gets_an_error_instead_of_swapped_values()
    {
        var codecs = Codecs.For(typeof(Swapped).Assembly);
        var item = ValueWriter.ToPayload(codecs.Of<Remittance>(), new Remittance(7), "The item");

        var refusal = Assert.Throws<OperationRejectedException>(() =>
            new ValueReader(References: null).ReadPayload(codecs.Of<Swapped>(), item, "The item")
        );

        Assert.Contains("Use the writer's ids", refusal.Message);
    }

    [Fact]
    public async Task A_projection_gets_names_and_defaults_and_cannot_ask_for_a_member_that_the_class_lacks()
    {
        await Box.Send(701);
        Upgrade(",\"limit\":500", "");
        var changes = new ChangeReader(_grains, ["Cashbox/$fields"]);

        var fields = Assert.Single((await changes.ScanAsync("", Cancelled)).Changes).Value.Bytes;

        Assert.Equal(new Projected(701, 500), Read<Projected>());
        Assert.Contains("no member 'limt'", Assert.Throws<OperationRejectedException>(Read<Mistyped>).Message);
        Assert.Contains("\"sent\":701,\"limit\":500", $"{await _grains.GetStateAsync<ICashbox>("a", Cancelled)}");

        object? Read<T>() =>
            changes.Values.ReadStored(Codecs.For(typeof(T).Assembly).Of<T>(), fields, ValueUse.Feed, "It");
    }

    [Fact]
    public async Task A_projection_is_filled_again_after_a_version_that_did_not_feed_its_class()
    {
        await Box.Send(1);
        var changes = new ChangeReader(_grains, ["Cashbox/$fields"]);
        var position = await changes.GetLatestAsync(Cancelled);
        _grains.Import(_grains.Export());
        Assert.NotNull(await changes.ReadAsync(position, Cancelled));

        Upgrade("(~feed.*)Cashbox", "$1Other");

        Assert.Null(await changes.ReadAsync(position, Cancelled));
    }

    [Fact]
    public async Task An_operator_reads_the_numbers_that_differed_with_their_member()
    {
        var ticks = 700L;
        var services = new ServiceCollection().AddSingleton<Func<long>>(() => ++ticks).BuildServiceProvider();
        var box = new ReplicatedGrainTester(services, typeof(Cashbox)).GetGrain<ICashbox>("a");
        await box.Send(1);

        Assert.Matches(
            "\"limit\":701.* here and .*\"limit\":702.* there",
            (await Assert.ThrowsAsync<ReplicasDisagreeException>(box.ReadClock)).Message
        );
    }

    private void Upgrade(string pattern, string before)
    {
        Assert.Matches(pattern, _grains.Export());
        _grains.Import(Regex.Replace(_grains.Export(), pattern, before));
    }

    public sealed record Remittance([property: Id(0)] int Cents) : IOutboxRequest<Remittance>;

    private sealed record Projected(int Sent, long Limit);

    private sealed record Mistyped(int Sent, long Limt = 0);

    private sealed record Wrapped<T>(T Inner);

    private sealed record Swapped([property: Id(1)] int Cents = 0, [property: Id(0)] int Fee = 0);

    [AllowRead(GrainData.Events | GrainData.Changes | GrainData.State)]
    public sealed class Cashbox([Trusted] Func<long>? machineClock = null) : ReplicatedGrain, ICashbox
    {
        private readonly List<string> _received = [];

        [Id(0)]
        public int Sent { get; set; }

        public long Limit { get; set; } = 500;

        public async Task Send(int cents)
        {
            var remittance = new Remittance(Sent = cents);
            var stream = this.GetStreamProvider("any").GetStream<Remittance>("remittances", Key);
            await stream.SubscribeAsync(OnItem);
            await stream.OnNextAsync(remittance);
            await GrainFactory.GetGrain<ICashbox>(Key).Receive(remittance);
            Outbox.SendToAll(remittance, OnAnswer, TimeSpan.FromDays(1));
            Publish(remittance);
            Publish(new Wrapped<Remittance>(remittance));
        }

        public Task Receive(Remittance remittance) => Note("call", remittance);

        public Task<string[]> Received() => Task.FromResult(_received.ToArray());

        public Task ReadClock() => Task.FromResult(Limit = machineClock!());

        private Task OnItem(Remittance item, StreamSequenceToken? token) => Note("item", item);

        private Task OnAnswer(OutboxResult<Remittance> result) => Note("answer", result.Answer);

        private Task Note(string kind, Remittance? remittance)
        {
            _received.Add($"{kind} {remittance?.Cents}");
            return Task.CompletedTask;
        }
    }
}

using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A caller with older types than the replicas gets the right value, or an error that says what happened.</summary>
public sealed class OlderCallerTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(TollBooth));

    private Version1.ITollBooth Older => _grains.GetGrain<Version1.ITollBooth>(1);

    private ITollBooth Current => _grains.GetGrain<ITollBooth>(1);

    [Fact]
    public async Task Added_members_and_optional_parameters_change_nothing_for_an_older_caller() =>
        Assert.Equal(new(100), await Older.Pay(new(100)));

    [Fact]
    public async Task Arguments_reach_the_parameters_of_their_names() =>
        Assert.Equal("fee 3, cents 500", await Older.Reordered(3, 500));

    [Fact]
    public async Task A_removed_parameter_and_a_new_required_one_are_refused()
    {
        var removed = await Assert.ThrowsAsync<PbftOperationException>(() => Older.Shortened(3, 500));
        var added = await Assert.ThrowsAsync<PbftOperationException>(() => Older.Extended(500));

        Assert.EndsWith("has no parameter 'fee'.", removed.Message, StringComparison.Ordinal);
        Assert.EndsWith("fee is missing.", added.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_renamed_member_and_a_rounded_number_are_reported_as_executed()
    {
        foreach (var call in new Func<Task>[] { Older.Renamed, Older.Widened })
        {
            var failure = await Assert.ThrowsAsync<PbftResultUnreadableException>(call);
            Assert.True(failure.MayHaveExecuted);
            Assert.Contains("was executed", failure.Message, StringComparison.Ordinal);
        }

        Assert.Equal(2, (await Current.Pay(new(0))).Cents);
    }

    [Fact]
    public async Task A_removed_member_of_a_result_does_not_become_a_default()
    {
        await Assert.ThrowsAsync<PbftResultUnreadableException>(Older.Removed);
        for (var attempt = 0; attempt < 2; attempt++)
            await Assert.ThrowsAsync<PbftResultUnreadableException>(Older.WithCallId("a").Removed);
    }

    [Fact]
    public async Task A_kept_result_gets_the_members_that_were_added_since()
    {
        await Current.WithCallId("a").Pay(new(1));
        _grains.Import(_grains.Export().Replace("\\\"note\\\":\\\"paid\\\",", "", StringComparison.Ordinal));

        var repeated = await Current.WithCallId("a").Pay(new(1));

        Assert.Equal(1, repeated.Cents);
        Assert.Null(repeated.Note);
    }

    [Fact]
    public async Task An_argument_is_not_rounded()
    {
        Assert.Equal(0.1, await Older.Narrowed(0.1));
        await Assert.ThrowsAsync<PbftOperationException>(() => Older.Narrowed(16_777_217));
    }

    [Fact]
    public async Task Both_versions_repeat_each_others_calls()
    {
        Assert.Equal(1, (await Older.WithCallId("a").Pay(new(1))).Cents);
        Assert.Equal(3, (await Current.WithCallId("b").Pay(new(2))).Cents);

        Assert.Equal(1, (await Current.WithCallId("a").Pay(new(1))).Cents);
        Assert.Equal(3, (await Older.WithCallId("b").Pay(new(2))).Cents);
        await Assert.ThrowsAsync<PbftCallIdConflictException>(() => Current.WithCallId("a").Pay(new(1, "CHF")));
    }

    [Theory]
    [InlineData("""[{"cents":1},3]""", """{"axles":3,"toll":{"note":null,"cents":1}}""", true)]
    [InlineData("""[{"note":"é"}]""", """[{"note":"\u00e9"}]""", true)]
    [InlineData("[{},2]", "[{},0]", false)]
    [InlineData("""[{"note":null}]""", """[{"note":""}]""", false)]
    [InlineData("""[{"extras":{"a":0}}]""", """[{"extras":{"b":0}}]""", false)]
    [InlineData("""[{"extras":{"a":1,"cents":0}}]""", """[{"extras":{"a":1}}]""", false)]
    [InlineData("[[1,23]]", "[[12,3]]", false)]
    [InlineData("[[1,2]]", "[[2,1]]", false)]
    [InlineData("[[[1],2]]", "[[[1,2]]]", false)]
    public void A_repeated_call_may_differ_only_in_formatting_member_order_and_defaults(
        string first,
        string second,
        bool isRepetition
    ) => Assert.Equal(isRepetition, Repeats<ITollBooth>(first, second));

    [Fact]
    public void The_same_bytes_are_a_repetition_whatever_an_upgrade_does_to_the_defaults() =>
        Assert.True(Repeats<Version1.ITollBooth>("""{"axles":2}""", """{"axles":2}"""));

    [Fact]
    public void An_observer_skips_an_added_parameter_and_refuses_a_renamed_one()
    {
        var method = GrainMethod.Of(typeof(ITollBooth).GetMethod(nameof(ITollBooth.Shortened))!);
        var reader = RemoteGrainFactory.CreateReader(references: null);
        Payload[] sent = [new([1]), new([2]), new([3])];

        Assert.Equal([3L, 2L], new ObserverCall("", "", sent, ["added", "tip", "cents"]).ReadArguments(method, reader));
        Assert.Throws<PbftResultUnreadableException>(() =>
            new ObserverCall("", "", sent[..2], ["cents", "gratuity"]).ReadArguments(method, reader)
        );
    }

    [Fact]
    public void A_subscriber_skips_an_added_member_and_refuses_a_renamed_one()
    {
        var codecs = Codecs.For(typeof(Toll).Assembly);
        var document = new GrainEventDocument(
            default,
            default,
            "1",
            nameof(Toll),
            System.Text.Json.JsonElement.Parse("""{"cents":5,"note":null}""")
        );
        var published = new GrainEvent(document, new ClientGrainFactory(_grains).Reader);

        Assert.Equal(new Version1.Toll(5), published.Read(codecs.Of<Version1.Toll>()));
        Assert.Throws<PbftResultUnreadableException>(() => published.Read(codecs.Of<Version1.Total>()));
    }

    [Theory]
    [InlineData("[[{}]]", """[[{"fee":0}]]""", false)]
    [InlineData("""[[{"fee":0}]]""", "[[{}]]", false)]
    [InlineData("[[{}]]", """[[{"fee":500}]]""", true)]
    [InlineData("""[[{"$type":"NightFare","fee":1}]]""", """[[{"$type":"NightFare","fee":1,"extra":0}]]""", false)]
    [InlineData("""[[{"fee":1,"$type":"NightFare"}]]""", """[[{"$type":"NightFare","fee":1,"extra":7}]]""", true)]
    public void A_missing_member_has_the_value_of_its_initializer(string first, string second, bool isRepetition)
    {
        _grains.Run(CallOf(nameof(ITollBooth.Charge), first), isReadOnly: false);

        var failure = Record.Exception(() => _grains.Run(CallOf(nameof(ITollBooth.Charge), second), isReadOnly: false));

        Assert.Equal(isRepetition ? null : typeof(PbftCallIdConflictException), failure?.GetType());
    }

    private static GrainCall CallOf(string method, string arguments) =>
        GrainCall.Decode(
            Encoding.UTF8.GetBytes(
                $$"""{"grain":"TollBooth","key":"1","call":"{{method}}","args":{{arguments}},"id":"a"}"""
            )
        );

    private static bool Repeats<TFirst>(string first, string second) =>
        CallDigest.Matches(
            CallDigest.Of(CallOf("Pay", first), GrainMethod.Of(typeof(TFirst).GetMethod("Pay")!), () =>
                CallOf("Pay", first)
            ),
            CallOf("Pay", second),
            GrainMethod.Of(typeof(ITollBooth).GetMethod("Pay")!),
            () => CallOf("Pay", second)
        );

    public record Fare
    {
        public long Fee { get; init; } = 500;
    }

    public sealed record NightFare : Fare
    {
        public long Extra { get; init; } = 7;
    }

    public static class Version1
    {
        public sealed record Toll(long Cents);

        public sealed record Paid(long Cents);

        public sealed record Total(long Amount = 0);

        public interface ITollBooth : IReplicatedGrain, IGrainWithIntegerKey
        {
            Task<Paid> Pay(Toll toll);

            Task<string> Reordered(long fee, long cents);

            Task Shortened(long fee, long cents);

            Task Extended(long cents);

            Task<Total> Renamed();

            Task<OlderCallerTests.Toll> Removed();

            Task<float> Widened();

            Task<double> Narrowed(double weight);
        }
    }

    public sealed record Toll(long Cents, string Currency = "EUR", string? Note = null)
    {
        public bool IsExpress { get; init; }

        public Dictionary<string, int> Extras { get; init; } = [];
    }

    public interface ITollBooth : IReplicatedGrain, IGrainWithIntegerKey
    {
        Task<Toll> Pay(Toll toll, int axles = 2);

        Task Charge(Fare[] fares);

        Task<string> Reordered(long cents, long fee);

        Task Shortened(long cents, long tip = 0);

        Task Extended(long fee, long cents = 0);

        Task<Toll> Renamed();

        Task<Version1.Toll> Removed();

        Task<double> Widened();

        Task<float> Narrowed(float weight);
    }

    public sealed class TollBooth : ReplicatedGrain, ITollBooth
    {
        private long _cents;

        public Task<Toll> Pay(Toll toll, int axles = 2) =>
            Task.FromResult(new Toll(_cents += toll.Cents, Note: "paid"));

        public Task Charge(Fare[] fares) => Pay(new(fares[0].Fee));

        public Task<string> Reordered(long cents, long fee) => Task.FromResult($"fee {fee}, cents {cents}");

        public Task Shortened(long cents, long tip = 0) => Pay(new(cents + tip));

        public Task Extended(long fee, long cents = 0) => Pay(new(fee + cents));

        public Task<Toll> Renamed() => Pay(new(1));

        public Task<Version1.Toll> Removed() => Task.FromResult(new Version1.Toll(_cents));

        public Task<double> Widened() => Task.FromResult(++_cents / 3.0);

        public Task<float> Narrowed(float weight) => Task.FromResult(weight);
    }
}

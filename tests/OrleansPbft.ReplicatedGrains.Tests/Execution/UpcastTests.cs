using System.Globalization;
using Orleans.Concurrency;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The date of a journal's event changes from a string to a <see cref="DateOnly"/>, and then gets a time.</summary>
public sealed class UpcastTests
{
    public interface IRoll : IReplicatedGrain, IGrainWithStringKey
    {
        Task Join(string day);

        /// <summary>Applies all events to a new state.</summary>
        [ReadOnly]
        Task<string> Replay();
    }

    [Fact]
    public async Task A_type_in_an_event_changes_twice_and_only_the_newest_class_is_applied()
    {
        var first = await StartAsync(typeof(First), from: null, "2020-01-02");
        var second = await StartAsync(typeof(Second), first, "2021-03-04");

        var third = await StartAsync(typeof(Third), second, "2022-05-06");

        Assert.Equal("2020-01-02;2021-03-04;", await second.GetGrain<IRoll>("a").Replay());
        Assert.Equal("2020-01-02 12:00;2021-03-04 12:00;2022-05-06 12:00;", await third.GetGrain<IRoll>("a").Replay());
        Assert.Equal(
            [nameof(Joined), nameof(JoinedOn), nameof(JoinedAt)],
            third
                .Export()
                .Split('\n')
                .Where(static line => line.Contains("\"~entry/", StringComparison.Ordinal))
                .Select(static line => line.Split("\"$type\":\"")[1].Split('"')[0])
        );
    }

    [Fact]
    public async Task A_reader_outside_of_the_grain_gets_the_new_class()
    {
        var grains = await StartAsync(typeof(Second), await StartAsync(typeof(First), from: null, "2020-01-02"));

        var page = await grains.ReadEntriesAsync<IRoll, RollEvent>(
            "a",
            new("$events"),
            cancellationToken: TestContext.Current.CancellationToken
        );

        Assert.Equal([new JoinedOn(new(2020, 1, 2))], page.Entries);
    }

    [Fact]
    public async Task Events_with_a_declared_base_class_are_converted_too()
    {
        var grains = await StartAsync(
            typeof(TypedSecond),
            await StartAsync(typeof(TypedFirst), from: null, "2020-01-02")
        );

        Assert.Equal("2020-01-02;", await grains.GetGrain<IRoll>("a").Replay());
    }

    [Fact]
    public async Task A_conversion_that_fails_loses_no_event_and_the_next_upgrade_can_correct_it()
    {
        var broken = await StartAsync(typeof(Broken), await StartAsync(typeof(First), from: null, "2020-01-02"));

        var failure = await Assert.ThrowsAsync<PbftOperationException>(broken.GetGrain<IRoll>("a").Replay);

        Assert.Contains("Broken.Convert has returned null", failure.Message, StringComparison.Ordinal);
        Assert.Equal("2020-01-02;", await (await StartAsync(typeof(Second), broken)).GetGrain<IRoll>("a").Replay());
    }

    [Theory]
    [InlineData(typeof(Circular), "Circular.Back has [Upcast], but the result of Forth may be a JoinedOn again")]
    [InlineData(typeof(Vague), "the result of Convert may be a Joined again")]
    [InlineData(typeof(Twice), "One converts Joined too")]
    [InlineData(typeof(NotStatic), "it must be static")]
    [InlineData(typeof(Foreign), "Both must derive from RollEvent")]
    [InlineData(typeof(Plain), "only the events of a ReplicatedJournaledGrain")]
    public void A_class_with_a_wrong_method_does_not_start(Type grain, string problem) =>
        Assert.Contains(GrainClassCheck.Run([grain], container: null).Problems, found =>
            found.Problem.Contains(problem, StringComparison.Ordinal)
        );

    private static async Task<ReplicatedGrainTester> StartAsync(
        Type version,
        ReplicatedGrainTester? from,
        string? day = null
    )
    {
        var grains = new ReplicatedGrainTester(version);
        grains.Import(from?.Export() ?? "");
        if (day is not null)
            await grains.GetGrain<IRoll>("a").Join(day);
        return grains;
    }

    private static JoinedOn Parse(Joined old) => new(DateOnly.Parse(old.Day, CultureInfo.InvariantCulture));

    public abstract record RollEvent;

    public sealed record Joined(string Day) : RollEvent;

    public sealed record JoinedOn(DateOnly Day) : RollEvent;

    public sealed record JoinedAt(DateTime Time) : RollEvent;

    public abstract class Roll
    {
        public string Text { get; set; } = "";
    }

    public sealed class Texts : Roll
    {
        public void Apply(Joined joined) => Text += $"{joined.Day};";
    }

    public sealed class Days : Roll
    {
        public void Apply(JoinedOn joined) => Text += $"{joined.Day:yyyy-MM-dd};";
    }

    public sealed class Times : Roll
    {
        public void Apply(JoinedAt joined) => Text += $"{joined.Time:yyyy-MM-dd HH:mm};";
    }

    /// <summary>Each version still raises the oldest class.</summary>
    [AllowRead(GrainData.State | GrainData.Events)]
    public abstract class RollGrain<TState, TEvent> : ReplicatedJournaledGrain<TState, TEvent>, IRoll
        where TState : Roll, new()
        where TEvent : class
    {
        public Task Join(string day) => RaiseConditionalEvent((TEvent)(object)new Joined(day));

        public async Task<string> Replay()
        {
            var state = new TState();
            foreach (var stored in await RetrieveConfirmedEvents(0, Version))
                TransitionState(state, stored);
            return state.Text;
        }
    }

    private sealed class First : RollGrain<Texts, object>;

    private sealed class Second : RollGrain<Days, object>
    {
        [Upcast]
        private static JoinedOn Convert(Joined old) => Parse(old);
    }

    private sealed class Third : RollGrain<Times, object>
    {
        [Upcast]
        private static JoinedAt Convert(JoinedOn old) => new(old.Day.ToDateTime(new(12, 0)));

        [Upcast]
        private static JoinedOn Convert(Joined old) => Parse(old);
    }

    private sealed class Broken : RollGrain<Days, object>
    {
        [Upcast]
        private static JoinedOn? Convert(Joined old) => null;
    }

    private sealed class TypedFirst : RollGrain<Texts, RollEvent>;

    private sealed class TypedSecond : RollGrain<Days, RollEvent>
    {
        [Upcast]
        private static JoinedOn Convert(Joined old) => Parse(old);
    }

    private sealed class Circular : RollGrain<Days, RollEvent>
    {
        [Upcast]
        private static JoinedOn Forth(Joined old) => Parse(old);

        [Upcast]
        private static Joined Back(JoinedOn old) => new($"{old.Day}");
    }

    private sealed class Vague : RollGrain<Days, RollEvent>
    {
        [Upcast]
        [System.Diagnostics.CodeAnalysis.SuppressMessage(
            "Performance",
            "CA1859",
            Justification = "That is the mistake."
        )]
        private static RollEvent Convert(Joined old) => old;
    }

    private sealed class Twice : RollGrain<Days, RollEvent>
    {
        [Upcast]
        private static JoinedOn One(Joined old) => Parse(old);

        [Upcast]
        private static JoinedOn Two(Joined old) => Parse(old);
    }

    private sealed class NotStatic : RollGrain<Days, RollEvent>
    {
        [Upcast]
        private JoinedOn Convert(Joined old) => Parse(old with { Day = Key });
    }

    private sealed class Foreign : RollGrain<Days, RollEvent>
    {
        [Upcast]
        private static Texts Convert(Joined old) => new() { Text = old.Day };
    }

    private sealed class Plain : ReplicatedGrain, IRoll
    {
        public Task Join(string day) => Task.CompletedTask;

        public Task<string> Replay() => Task.FromResult("");

        [Upcast]
        private static JoinedOn Convert(Joined old) => Parse(old);
    }
}

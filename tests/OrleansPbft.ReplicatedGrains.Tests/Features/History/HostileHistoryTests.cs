using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Callers try to keep a change out of a history, to read too much, and to cause unpaid work.</summary>
public sealed class HostileHistoryTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Cashbook), typeof(BidBook));

    public interface ICashbook : IReplicatedGrain, IGrainWithStringKey
    {
        /// <summary>Replaces so many notes by notes of this length.</summary>
        Task Pay(int cents, int notes, int chars);

        [OneWay]
        Task PayOneWay(int cents, int notes, int chars);

        Task PayLater(int cents, int notes, int chars);

        Task PayOften(string payee, int times);

        /// <summary>Writes one short note, and publishes so many large events.</summary>
        [OneWay]
        Task Advertise(int events);

        Task AdvertiseLater(int events);
    }

    public interface IBidBook : IReplicatedGrain, IGrainWithStringKey
    {
        Task Bid(int cents);
    }

    private ICashbook Book => _grains.GetGrain<ICashbook>("a");

    [Fact]
    public async Task A_call_that_frees_a_little_space_cannot_hide_its_values()
    {
        await Book.Pay(1, notes: 120, chars: 4200);

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => Book.Pay(2, notes: 120, chars: 4000));

        Assert.Contains("writes too much", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_padding_of_a_one_way_call_displaces_only_itself()
    {
        await Book.PayLater(7, notes: 120, chars: 4000);
        _grains.RunScheduledWork();

        List<HistoryEntry> entries = [];
        for (long? after = 1; after is not null; )
        {
            var page = await ReadAsync<ICashbook>(new() { After = after, OldestFirst = true });
            entries.AddRange(page.Entries);
            after = page.Next;
        }

        var changes = entries.SelectMany(static entry => entry.Changes!).ToLookup(static change => change.Name);
        Assert.Contains(entries, static entry => entry.Notes.HasFlag(HistoryNotes.Abridged));
        Assert.Equal("7", $"{Assert.Single(changes["cents"]).Value}");
        Assert.InRange(changes["notes"].Count(), 1, 119);
        Assert.Single(entries.SelectMany(static entry => entry.Events!));
    }

    [Fact]
    public async Task Large_events_do_not_displace_a_small_change()
    {
        await Book.AdvertiseLater(events: 35);
        _grains.RunScheduledWork();

        var entries = (await ReadAsync<ICashbook>(new() { Parts = HistoryParts.Values })).Entries;

        Assert.Contains(entries, static entry => entry.Notes.HasFlag(HistoryNotes.Abridged));
        Assert.Single(entries.SelectMany(static entry => entry.Changes!), static change => change.Name == "notes");
    }

    [Fact]
    public async Task Entries_that_could_never_be_stored_use_up_the_steps()
    {
        var key = new string('€', GrainInterface.MaxKeyChars - 1);

        var refusal = await Assert.ThrowsAnyAsync<PbftOperationException>(() =>
            _grains.GetGrain<ICashbook>(key).PayOften(key + "b", times: 1000)
        );

        Assert.Contains("so it was stopped", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("clerk", null, false)]
    [InlineData("auditor", HistoryParts.Values, false)]
    [InlineData("auditor", null, true)]
    public async Task The_log_of_a_journaled_grain_is_shown_only_with_the_events(
        string role,
        HistoryParts? parts,
        bool isShown
    )
    {
        _grains.SignInAs("ann", role);
        await _grains.GetGrain<IBidBook>("a").Bid(7);

        var entry = Assert.Single((await ReadAsync<IBidBook>(new() { Parts = parts })).Entries);

        Assert.Equal(isShown, entry.Changes!.Any(static change => change.Name == "$events"));
    }

    private Task<GrainHistoryPage> ReadAsync<TGrain>(HistoryQuery query)
        where TGrain : IReplicatedGrain =>
        _grains.GetHistoryAsync<TGrain>("a", query, TestContext.Current.CancellationToken);

    public sealed record Amount(int Cents);

    public sealed record Slogan(string Text);

    public sealed class BidCount
    {
        public int Bids { get; set; }

        public void Apply(Amount _) => Bids++;
    }

    [KeepHistory, AllowRead(GrainData.History | GrainData.State), AllowRead(GrainData.Events, Roles = "auditor")]
    public sealed class BidBook : ReplicatedJournaledGrain<BidCount, Amount>, IBidBook
    {
        public Task Bid(int cents) => RaiseConditionalEvents([new Amount(cents)]);
    }

    [KeepHistory, AllowRead(GrainData.History | GrainData.State | GrainData.Events)]
    public sealed class Cashbook([FromKeyedServices("notes")] IReplicatedDictionary<int, string> texts)
        : ReplicatedGrain,
            ICashbook
    {
        public int Cents { get; private set; }

        public Task Pay(int cents, int notes, int chars)
        {
            Cents += cents;
            for (var note = 0; note < notes; note++)
                texts[note] = new((char)('a' + cents), chars);
            if (notes > 0)
                Publish(new Amount(cents));
            return Task.CompletedTask;
        }

        public Task PayOneWay(int cents, int notes, int chars) => Pay(cents, notes, chars);

        public Task PayLater(int cents, int notes, int chars) =>
            GrainFactory.GetGrain<ICashbook>(Key).PayOneWay(cents, notes, chars);

        public Task Advertise(int events)
        {
            texts[0] = "short";
            for (var i = 0; i < events; i++)
                Publish(new Slogan(new('x', 15_000)));
            return Task.CompletedTask;
        }

        public Task AdvertiseLater(int events) => GrainFactory.GetGrain<ICashbook>(Key).Advertise(events);

        public async Task PayOften(string payee, int times)
        {
            for (var i = 0; i < times; i++)
                await GrainFactory.GetGrain<ICashbook>(payee).Pay(1, notes: 0, chars: 0);
        }
    }
}

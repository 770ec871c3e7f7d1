using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>Ranges of durable collections, inside a grain and page by page from outside.</summary>
public sealed class CollectionReaderTests
{
    private const string Owner = "a";

    private static readonly string[] Names = ["", "al", "al\0", "alice", "am", "é"];

    private readonly ReplicatedGrainTester _grains = new(typeof(CoinBox), typeof(ReadableJournaledGrain));

    public CollectionReaderTests() => _grains.SignInAs(Owner);

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private ICoinBox Own => _grains.GetGrain<ICoinBox>(Owner);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_prefix_selects_the_same_keys_inside_and_outside(bool isDescending)
    {
        await Own.Fill(Names);
        await _grains.GetGrain<ICoinBox>("ab").Fill(["also"]);

        foreach (var prefix in Names.Append("a").Append("z"))
        {
            var names = Names.Where(name => name.StartsWith(prefix, StringComparison.Ordinal));
            var coins = Names
                .Where(name => name == prefix)
                .SelectMany(static _ => new[] { long.MinValue, 0, long.MaxValue });
            if (isDescending)
                (names, coins) = (names.Reverse(), coins.Reverse());

            Assert.Equal(names, await Own.NamesStartingWith(prefix, isDescending));
            Assert.Equal(coins.Reverse(), await Own.ReversedCoinsOf(prefix, isDescending));
            Assert.Equal(
                names,
                await ReadAllAsync<string>("names", CoinBox.Turn(ValueRange.All.StartingWith(prefix), isDescending))
            );
            var entries = await ReadAllAsync<KeyValuePair<(string, long), Coin>>(
                "coins",
                CoinBox.Turn(ValueRange.Of(prefix), isDescending)
            );
            Assert.Equal(
                coins.Select(id => ((prefix, id), id, (byte)255)),
                entries.Select(static entry => (entry.Key, entry.Value.Cents, entry.Value.Seal[0]))
            );
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_empty_cursor_gives_the_first_page_and_no_page_ends_with_one(bool isDescending)
    {
        await Own.Fill(Names);
        var range = CoinBox.Turn(ValueRange.All, isDescending);
        List<string> names = [];

        for (var after = ""; after is not null && names.Count <= Names.Length; )
        {
            var page = await _grains.ReadEntriesAsync<ICoinBox, string>(
                Owner,
                new("names"),
                range,
                after,
                1,
                Cancelled
            );
            names.AddRange(page.Entries);
            after = page.Next;
        }

        Assert.Equal(isDescending ? Enumerable.Reverse(Names) : Names, names);
    }

    [Fact]
    public async Task A_queue_is_read_from_either_end_without_its_removed_entries()
    {
        await Own.Note(1, count: 40);
        await Own.ClearNotes();
        Assert.Empty(await ReadAllAsync<string>("notes"));

        for (var length = 1; length <= 3; length++)
            await Own.Note(length, count: 1);

        Assert.Equal(["<", "<<", "<<<"], await ReadAllAsync<string>("notes"));
        Assert.Equal(["<<<", "<<", "<"], await ReadAllAsync<string>("notes", ValueRange.All.Descending()));
    }

    [Fact]
    public async Task Large_entries_shorten_a_page_and_an_oversized_one_hides_no_other()
    {
        await Own.Note(15_000, count: 12);
        await Own.Note(110_000, count: 1);
        await Own.Note(1, count: 1);

        var pages = await ReadPagesAsync<string>("notes", range: null, limit: 1000);

        Assert.Equal(12, pages[..^2].Sum(static page => page.Entries.Count));
        Assert.Contains(
            "larger than 102400 bytes",
            Assert.Throws<InvalidOperationException>(() => pages[^2].Entries).Message,
            StringComparison.Ordinal
        );
        Assert.Equal(["<"], pages[^1].Entries);
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(1, 3)]
    [InlineData(60_000, 3)]
    [InlineData(110_000, 3)]
    public void The_operator_gets_the_same_page_from_a_copy(int length, int limit)
    {
        var grains = new ExecutedGrains(typeof(CoinBox));
        for (var i = 0; i < 3; i++)
            grains.Call(ExecutedGrains.CallOf<CoinBox>(nameof(ICoinBox.Note), length, 1));
        var query = new EntryQuery("notes", RangeQuery.All, After: null, limit);
        var read = GrainCall.ReadEntries(nameof(CoinBox), Owner, query);

        var copy = grains.Service.CopyEntries(new(nameof(CoinBox), Owner), query);

        Assert.True(JsonElement.DeepEquals(grains.Service.Inspect(read), copy.Inspect(read)));
    }

    [Fact]
    public async Task Reading_entries_needs_access_to_the_state_and_a_journal_also_needs_access_to_events()
    {
        await _grains.GetGrain<IReadableJournaledGrain>("d").Write("dear");
        _grains.SignInAs("stranger");

        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => ReadAllAsync<string>("names"));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(ReadJournalAsync);
        _grains.SignInAs("audrey", "auditor");
        Assert.Equal([new("dear")], (await ReadJournalAsync()).Entries);

        Task<EntryPage<Written>> ReadJournalAsync() =>
            _grains.ReadEntriesAsync<IReadableJournaledGrain, Written>(
                "d",
                new("$events"),
                cancellationToken: Cancelled
            );
    }

    [Theory]
    [InlineData("coin", null, 1, "It has: coins, names, notes.")]
    [InlineData("notes", null, 1, "has no keys")]
    [InlineData("names", "?", 1, "cursor is malformed")]
    [InlineData("names", null, 0, "1 to 1000 entries")]
    [InlineData("names", null, 1, "do not fit the type Int32")]
    public async Task An_invalid_read_is_refused_with_the_reason(
        string collection,
        string? after,
        int limit,
        string expected
    )
    {
        await Own.Fill(Names);

        var failure = await Assert.ThrowsAnyAsync<PbftException>(() =>
            _grains.ReadEntriesAsync<ICoinBox, int>(
                Owner,
                new(collection),
                ValueRange.Of("al"),
                after,
                limit,
                Cancelled
            )
        );

        Assert.Contains(expected, failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Looking_up_a_missing_key_returns_the_default()
    {
        await Own.Fill(["al"]);

        Assert.Equal([0, 0], await Own.CentsOf("al"));
        Assert.Equal([null, 7], await Own.CentsOf("bo"));
    }

    private async Task<IEnumerable<T>> ReadAllAsync<T>(string collection, ValueRange? range = null)
    {
        var pages = await ReadPagesAsync<T>(collection, range, limit: 2);
        var entries = pages.SelectMany(static page => page.Entries).ToList();
        Assert.Equal(Math.Max(1, (entries.Count + 1) / 2), pages.Count);
        return entries;
    }

    private async Task<List<EntryPage<T>>> ReadPagesAsync<T>(string collection, ValueRange? range, int limit)
    {
        List<EntryPage<T>> pages = [];
        while (pages is not [.., { Next: null }])
            pages.Add(
                await _grains.ReadEntriesAsync<ICoinBox, T>(
                    Owner,
                    new(collection),
                    range,
                    pages.LastOrDefault()?.Next,
                    limit,
                    Cancelled
                )
            );
        return pages;
    }

    public interface ICoinBox : IReplicatedGrain, IGrainWithStringKey
    {
        Task Fill(string[] holders);

        Task Note(int length, int count);

        Task ClearNotes();

        [ReadOnly]
        Task<string[]> NamesStartingWith(string prefix, bool isDescending);

        [ReadOnly]
        Task<long[]> ReversedCoinsOf(string holder, bool isDescending);

        [ReadOnly]
        Task<List<long?>> CentsOf(string holder);
    }

    public interface IReadableJournaledGrain : IReplicatedGrain, IGrainWithStringKey
    {
        Task Write(string text);
    }

    public sealed record Coin([property: Id(1)] long Cents, [property: Id(2)] byte[] Seal);

    public sealed record Written(string Text);

    public sealed class ReadableJournaledState
    {
        public int Length { get; private set; }

        public void Apply(Written written) => Length += written.Text.Length;
    }

    [AllowRead(GrainData.State)]
    [AllowRead(GrainData.Events, Roles = "auditor")]
    public sealed class ReadableJournaledGrain
        : ReplicatedJournaledGrain<ReadableJournaledState, Written>,
            IReadableJournaledGrain
    {
        public Task Write(string text)
        {
            RaiseEvent(new Written(text));
            return ConfirmEvents();
        }
    }

    [AllowRead(GrainData.State, OwnerOnly = true)]
    public sealed class CoinBox(
        [FromKeyedServices("coins")] IReplicatedDictionary<(string Holder, long Id), Coin> coins,
        [FromKeyedServices("names")] IReplicatedSet<string> names,
        [FromKeyedServices("notes")] IReplicatedQueue<string> notes
    ) : ReplicatedGrain, ICoinBox
    {
        public static ValueRange Turn(ValueRange range, bool isDescending) => isDescending ? range.Descending() : range;

        public Task Fill(string[] holders)
        {
            names.UnionWith(holders);
            foreach (var holder in holders)
            {
                foreach (var id in new[] { 0, long.MaxValue, long.MinValue })
                    coins[(holder, id)] = new(id, [255]);
            }

            return Task.CompletedTask;
        }

        public Task Note(int length, int count)
        {
            for (var i = 0; i < count; i++)
                notes.Enqueue(new('<', length));
            return Task.CompletedTask;
        }

        public Task ClearNotes()
        {
            notes.Clear();
            return Task.CompletedTask;
        }

        public Task<string[]> NamesStartingWith(string prefix, bool isDescending) =>
            Task.FromResult(names.Within(Turn(ValueRange.All.StartingWith(prefix), isDescending)).ToArray());

        public Task<long[]> ReversedCoinsOf(string holder, bool isDescending) =>
            Task.FromResult(
                coins
                    .Within(Turn(ValueRange.Of(holder), isDescending))
                    .Reverse()
                    .Select(static entry => entry.Key.Id)
                    .ToArray()
            );

        public Task<List<long?>> CentsOf(string holder) =>
            Task.FromResult<List<long?>>([
                coins.GetValueOrDefault((holder, 0))?.Cents,
                coins.GetValueOrDefault((holder, 0), new(7, [])).Cents,
            ]);
    }
}

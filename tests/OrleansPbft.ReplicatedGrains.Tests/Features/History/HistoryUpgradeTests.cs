using Microsoft.Extensions.DependencyInjection;
using Orleans.Concurrency;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What a history says of an upgrade, and how it keeps its old events readable.</summary>
public sealed class HistoryUpgradeTests
{
    public interface IPatron : IReplicatedGrain, IGrainWithStringKey
    {
        /// <summary>Adds to the fields, the state and the card. With 0, it only reads all of them.</summary>
        Task Pay(int cents);

        Task Ping();

        Task Forget();

        [ReadOnly]
        Task<Guid> Token();
    }

    public interface IHerald : IReplicatedGrain, IGrainWithStringKey
    {
        Task Announce();
    }

    [Fact]
    public async Task What_an_upgrade_has_converted_has_an_entry_of_its_own_without_a_caller()
    {
        var grains = await UpgradeAsync<Second>();

        await grains.GetGrain<IPatron>("a").Pay(2);
        await grains.GetGrain<IPatron>("a").Pay(1);

        Assert.Equal(
            [
                "Upgrade $convert by nobody: Removed isBlocked, Set limit 500, Removed state.note, Set state.level 3, "
                    + """Set cards {"cents":5,"level":3}, Removed draft, Cleared tags""",
                """Call Pay by visitor: Set cents 7, Set state.cents 7, Set cards {"cents":7,"level":3}""",
                """Call Pay by visitor: Set cents 8, Set state.cents 8, Set cards {"cents":8,"level":3}""",
            ],
            await ReadAsync(grains)
        );
    }

    [Fact]
    public async Task A_visitor_who_changes_nothing_has_no_entry_and_each_value_is_converted_when_it_is_stored()
    {
        var grains = await UpgradeAsync<Second>();

        await grains.GetGrain<IPatron>("a").Ping();
        await grains.GetGrain<IPatron>("a").Pay(0);
        await grains.GetGrain<IPatron>("a").Pay(0);

        Assert.Equal(
            [
                "Upgrade $convert by nobody: Removed isBlocked, Set limit 500, Removed draft, Cleared tags",
                """Upgrade $convert by nobody: Removed state.note, Set state.level 3, Set cards {"cents":5,"level":3}""",
            ],
            await ReadAsync(grains)
        );
    }

    [Fact]
    public async Task A_retired_id_keeps_its_name_through_later_upgrades()
    {
        var second = await UpgradeAsync<Second>();
        await second.GetGrain<IPatron>("other").Pay(1);
        var grains = Start(typeof(Third), second.Export());

        var token = await grains.GetGrain<IPatron>("a").Token();

        Assert.Equal(
            [
                $"Upgrade $convert by nobody: Removed isBlocked, Set limit 500, Set token {token}, Removed draft, Cleared tags",
            ],
            await ReadAsync(grains)
        );
    }

    [Fact]
    public async Task A_new_grain_gets_its_defaults_from_its_first_caller()
    {
        var grains = Start(typeof(Second), lines: "");

        await grains.GetGrain<IPatron>("a").Ping();

        Assert.Equal(["Call Ping by visitor: Set cents 0, Set limit 500"], await ReadAsync(grains, after: 0));
    }

    [Fact]
    public async Task An_erasure_leaves_no_entry_with_converted_values()
    {
        var grains = await UpgradeAsync<Second>();

        await grains.GetGrain<IPatron>("a").Forget();

        Assert.Equal(["Call Forget by visitor: "], await ReadAsync(grains));
    }

    [Theory]
    [InlineData("\"Announced\"", "\"Proclaimed\"", "Proclaimed, which is gone. Give a renamed class its old full name")]
    [InlineData("{\"text\"", "{\"words\"", "has no member 'words'")]
    public async Task An_upgrade_must_read_the_events_that_only_a_history_still_has(
        string current,
        string old,
        string reason
    )
    {
        var grains = new ReplicatedGrainTester(typeof(Herald));
        await grains.GetGrain<IHerald>("a").Announce();
        var withoutLog = string.Join(
            '\n',
            grains.Export().Split('\n').Where(static line => !line.Contains("\"~event", StringComparison.Ordinal))
        );
        var older = withoutLog.Replace(current, old, StringComparison.Ordinal);

        var refusal = Assert.Throws<InvalidDataException>(() => Start(typeof(Herald), older)).Message;

        Assert.Contains("The history of Herald/a would have an unreadable event.", refusal, StringComparison.Ordinal);
        Assert.Contains(reason, refusal, StringComparison.Ordinal);
        Assert.Contains("[RetiredEvent(", refusal, StringComparison.Ordinal);
        Start(typeof(Herald), withoutLog);
        Start(typeof(ForgetfulHerald), older);
    }

    private static async Task<ReplicatedGrainTester> UpgradeAsync<TVersion>()
    {
        var first = new ReplicatedGrainTester(typeof(First));
        await first.GetGrain<IPatron>("a").Pay(5);
        return Start(typeof(TVersion), first.Export());
    }

    private static ReplicatedGrainTester Start(Type version, string lines)
    {
        var grains = new ReplicatedGrainTester(version);
        grains.Import(lines, "*");
        grains.SignInAs("visitor");
        return grains;
    }

    private static async Task<IEnumerable<string>> ReadAsync(IPbftClient client, long after = 1)
    {
        var page = await client.GetHistoryAsync<IPatron>(
            "a",
            new() { OldestFirst = true, After = after },
            TestContext.Current.CancellationToken
        );
        return page.Entries.Select(static entry =>
            $"{entry.Cause} {entry.Method} by {entry.Caller?.ClientName ?? "nobody"}: "
            + string.Join(
                ", ",
                entry.Changes!.Select(static change => $"{change.Kind} {change.Name} {change.Value}".TrimEnd())
            )
        );
    }

    public sealed record Announced(string Text);

    public sealed class OldCard
    {
        public int Cents { get; set; }

        public string? Note { get; set; }
    }

    /// <summary>Has a first id, a new member and a retired one.</summary>
    [Retired("Note")]
    public sealed class NewCard
    {
        [Id(0)]
        public int Cents { get; set; }

        [Id(1)]
        public int Level { get; set; } = 3;
    }

    [KeepHistory, AllowRead(GrainData.History | GrainData.State)]
    public abstract class Patron<TCard> : ReplicatedGrain<TCard>, IPatron
        where TCard : class, new()
    {
        public abstract Task Pay(int cents);

        public Task Ping() => Task.CompletedTask;

        public Task Forget()
        {
            EraseHistory();
            return Task.CompletedTask;
        }

        public virtual Task<Guid> Token() => Task.FromResult(Guid.Empty);

        protected static Task Pay(int cents, NewCard state, NewCard card) =>
            Task.FromResult((state.Cents += cents, card.Cents += cents));
    }

    private sealed class First(
        [FromKeyedServices("cards")] IReplicatedDictionary<string, OldCard> cards,
        [PersistentState("draft")] IPersistentState<OldCard> draft,
        [FromKeyedServices("tags")] IReplicatedSet<string> tags
    ) : Patron<OldCard>
    {
        [Id(0)]
        private int _cents;

        [Id(1)]
        private bool _isBlocked;

        public override Task Pay(int cents)
        {
            State.Cents = draft.State.Cents = _cents += cents;
            cards["gold"] = new() { Cents = cents };
            _isBlocked = !_isBlocked;
            return Task.FromResult(tags.Add("new"));
        }
    }

    [Retired(1), RetiredState("draft"), RetiredState("tags")]
    private sealed class Second([FromKeyedServices("cards")] IReplicatedDictionary<string, NewCard> cards)
        : Patron<NewCard>
    {
        [Id(0)]
        private int _cents;

        [Id(2)]
        private readonly int _limit = 500;

        public override Task Pay(int cents)
        {
            _cents = Math.Min(_cents + cents, _limit);
            return Pay(cents, State, cards.GetValueOrDefault("gold") ?? new());
        }
    }

    [Retired(1), RetiredState("draft"), RetiredState("tags")]
    private sealed class Third([FromKeyedServices("cards")] IReplicatedDictionary<string, NewCard> cards)
        : Patron<NewCard>
    {
        [Id(0)]
        private int _cents;

        [Id(2)]
        private readonly int _limit = 500;

        [Id(3)]
        private readonly Guid _token = Guid.NewGuid();

        public override Task Pay(int cents) => Task.FromResult(_cents += _limit + cards.Count);

        public override Task<Guid> Token() => Task.FromResult(_token);
    }

    [KeepHistory]
    private class Herald : ReplicatedGrain, IHerald
    {
        public Task Announce()
        {
            Publish(new Announced("news"));
            return Task.CompletedTask;
        }
    }

    [RetiredEvent("Announced"), RetiredEvent("Proclaimed")]
    private sealed class ForgetfulHerald : Herald;
}

using System.Text.Json;
using OrleansPbft.Testing;
using static OrleansPbft.ReplicatedGrains.Tests.Migrations.Athletes;
using static OrleansPbft.ReplicatedGrains.Tests.Migrations.MigrationTests;

namespace OrleansPbft.ReplicatedGrains.Tests.Migrations;

/// <summary>Each common change of an application takes one upgrade, and no program that calls all grains.</summary>
/// <remarks>A visitor calls the athlete "ada" right after the upgrade. Nobody calls "alan".</remarks>
public sealed class CommonChangeTests
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_class_its_interface_a_method_and_an_event_are_renamed()
    {
        var tester = await UpgradeAsync<Player>();

        await Athlete(tester, "ada").Train(); // as an old caller
        await AssertClubWorksAsync(tester, migrations: "");
        await tester.GetGrain<IPlayer>("ada").Practise();

        Assert.Equal(
            "Ada Lovelace 10.12.1985 3 500 London; trained 2, reminded 1",
            await tester.GetGrain<IPlayer>("ada").Describe()
        );
        var events = await tester
            .WatchAsync<IPlayer>("ada", cancellationToken: Cancelled)
            .Take(2)
            .ToListAsync(Cancelled);
        Assert.Equal(
            ["Ada Lovelace", "again"],
            events.Select(static published => published.TryGet<Joined>(out var joined) ? joined.Name : null)
        );
    }

    [Fact]
    public async Task A_name_is_split_and_a_string_becomes_a_date()
    {
        var tester = await UpgradeAsync<Converted>();

        await Athlete(tester, "ada").Train();
        await AssertClubWorksAsync(tester, "SplitName ParseBirthday");

        await AssertTextsAsync(tester, "Lovelace, Ada 1985-12-10 3 500 London", "Turing, Alan 1985-12-10 3 500 London");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_list_of_3000_moves_into_a_durable_list()
    {
        var tester = await UpgradeAsync<WithDurableList>(visits: 3000);

        await Assert.ThrowsAsync<PbftMigrationPendingException>(Athlete(tester, "ada").Train);
        tester.RunScheduledWork();
        await Athlete(tester, "ada").Train();
        await AssertClubWorksAsync(tester, string.Join(' ', Enumerable.Repeat("MoveVisits", 6)));

        await AssertTextsAsync(
            tester,
            "Ada Lovelace 10.12.1985 3000 500 London",
            "Alan Turing 10.12.1985 3000 500 London"
        );
    }

    [Fact]
    public async Task A_field_moves_into_another_grain()
    {
        var tester = await UpgradeAsync<WithTill>();

        await Athlete(tester, "ada").Train();
        await AssertClubWorksAsync(tester, migrations: ""); // the migration itself changes only the till

        await AssertTextsAsync(tester, "Ada Lovelace 10.12.1985 3 London", "Alan Turing 10.12.1985 3 London");
        Assert.Equal("500", await tester.GetGrain<IClubTill>("ada").Describe());
        Assert.Equal("500", await tester.GetGrain<IClubTill>("alan").Describe());
    }

    [Fact]
    public async Task A_required_member_is_added_but_only_with_a_value()
    {
        var refusal = await Assert.ThrowsAsync<InvalidDataException>(() => UpgradeAsync<WithMissingCountry>());
        var tester = await UpgradeAsync<WithCountry>();

        await Athlete(tester, "ada").Train();
        await AssertClubWorksAsync(tester, "AddCountry");

        Assert.Contains("country", refusal.Message, StringComparison.OrdinalIgnoreCase);
        await AssertTextsAsync(
            tester,
            "Ada Lovelace 10.12.1985 3 500 London UK",
            "Alan Turing 10.12.1985 3 500 London UK"
        );
    }

    [Fact]
    public async Task A_journaled_state_is_repaired_from_its_events()
    {
        var old = new ReplicatedGrainTester(typeof(ForgetfulScorer));
        await old.GetGrain<IScorer>("ada").Score(points: 2, times: 3);
        await old.GetGrain<IScorer>("alan").Score(points: 3, times: 1000);
        var tester = Upgrade<RepairedScorer>(old);

        await tester.GetGrain<IScorer>("ada").Score(points: 10, times: 1);
        tester.RunScheduledWork();

        Assert.Equal((3, 1000), await old.GetGrain<IScorer>("alan").Read());
        await AssertHistoryAsync<IScorer>(tester, "ada", "Recount");
        await AssertHistoryAsync<IScorer>(tester, "alan", "Recount");
        Assert.Equal((16, 4), await tester.GetGrain<IScorer>("ada").Read());
        Assert.Equal((3000, 1000), await tester.GetGrain<IScorer>("alan").Read());
    }

    private static IAthlete Athlete(ReplicatedGrainTester tester, string key) => tester.GetGrain<IAthlete>(key);

    private static async Task<ReplicatedGrainTester> UpgradeAsync<TVersion>(int visits = 3)
    {
        var old = new ReplicatedGrainTester(typeof(Original));
        await Athlete(old, "ada").Enroll("Ada Lovelace", visits);
        await Athlete(old, "alan").Enroll("Alan Turing", visits);
        var tester = Upgrade<TVersion>(old);
        tester.SignInAs("visitor");
        return tester;
    }

    private static async Task AssertTextsAsync(ReplicatedGrainTester tester, string ada, string alan)
    {
        Assert.Equal($"{ada}; trained 1, reminded 1", await Athlete(tester, "ada").Describe());
        Assert.Equal($"{alan}; trained 0, reminded 1", await Athlete(tester, "alan").Describe());
    }

    /// <summary>Checks index, events and histories before the reminders would visit each grain, and then runs those.</summary>
    private static async Task AssertClubWorksAsync(ReplicatedGrainTester tester, string migrations)
    {
        tester.RunScheduledWork();

        var status = await tester.GetMigrationStatusAsync<IAthlete>(cancellationToken: Cancelled);
        Assert.Equal((false, 0), (status.IsScanning, status.Failed));
        foreach (var (key, surname) in new[] { ("ada", "Lovelace"), ("alan", "Turing") })
        {
            var found = await tester.FindKeysAsync<IAthlete>(
                new("Surname"),
                ValueRange.Of(surname),
                null,
                10,
                Cancelled
            );
            var first = await tester.WatchAsync<IAthlete>(key, cancellationToken: Cancelled).FirstAsync(Cancelled);
            Assert.Equal([key], found.Keys);
            Assert.True(first.TryGet<Enrolled>(out var enrolled));
            Assert.EndsWith(surname, enrolled.Name, StringComparison.Ordinal);
            await AssertHistoryAsync<IAthlete>(tester, key, migrations);
        }

        tester.Time += TimeSpan.FromDays(1);
        tester.RunScheduledWork();
    }

    /// <summary>Asserts that only the upgrade has converted a grain, and that its history leads to its state.</summary>
    /// <param name="migrations">The migrations and pages that have changed the grain, in order.</param>
    private static async Task AssertHistoryAsync<TGrain>(ReplicatedGrainTester tester, string key, string migrations)
        where TGrain : IReplicatedGrain
    {
        List<HistoryEntry> entries = [];
        for (long? after = 0; after is not null; )
        {
            var page = await tester.GetHistoryAsync<TGrain>(
                key,
                new() { OldestFirst = true, After = after },
                Cancelled
            );
            entries.AddRange(page.Entries);
            after = page.Next;
        }

        Assert.All(entries, static entry => Assert.Equal(entry.Cause == HistoryCause.Upgrade, entry.Caller is null));
        Assert.All(entries.Where(static entry => entry.Method == nameof(IAthlete.Train)), static visit =>
            Assert.Equal(("visitor", "trainings"), (visit.Caller!.ClientName, visit.Changes!.Single().Name))
        );
        Assert.Equal(
            migrations,
            string.Join(
                ' ',
                from entry in entries
                where entry is { Cause: HistoryCause.Upgrade, Method: not "$convert" }
                where !entry.Notes.HasFlag(HistoryNotes.Continued)
                select entry.Method
            )
        );
        Assert.Equal(Flatten((await tester.GetStateAsync<TGrain>(key, Cancelled))!.Value), Replay(entries));
    }

    /// <returns>Lines as in <see cref="Flatten"/>.</returns>
    private static IEnumerable<string> Replay(List<HistoryEntry> entries)
    {
        Dictionary<string, string> values = [];
        var hidesRemoved = entries.Exists(static entry => entry.Notes.HasFlag(HistoryNotes.Abridged));
        foreach (var change in entries.SelectMany(static entry => entry.Changes!))
        {
            if (change.Kind != HistoryChangeKind.Set)
                Assert.True(
                    values.Remove(change.Name) || hidesRemoved,
                    $"The history removes {change.Name}, which is not there."
                );
            else if (change.Key is { } index) // lists only grow here
                values[$"{change.Name}.count"] = $"{index.GetInt32() + 1}";
            else
                values[change.Name] = $"{change.Value}";
        }

        return values.Select(static value => $"{value.Key} {value.Value}").Order(StringComparer.Ordinal);
    }

    /// <summary>Lists the fields, the members of the states and the counts of the collections, with their values.</summary>
    private static IEnumerable<string> Flatten(JsonElement state) =>
        (
            from part in state.EnumerateObject()
            where part.Name is not ("$waiting" or "$events")
            from member in part.Value.EnumerateObject()
            select $"{(part.Name == "$fields" ? "" : $"{part.Name}.")}{member.Name} {member.Value}"
        ).Order(StringComparer.Ordinal);
}

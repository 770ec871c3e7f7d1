using System.Security.Claims;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>What an entry says, and who may read it.</summary>
public sealed class HistoryTests
{
    private readonly ReplicatedGrainTester _grains = new(typeof(Dossier));

    public HistoryTests() => _grains.SignInAs("ann", "auditor");

    private IDossier Dossier => _grains.GetGrain<IDossier>("a");

    [Fact]
    public async Task A_nested_call_has_an_entry_with_its_caller_values_and_events()
    {
        await Dossier.RenameBoth("b", "inner", "outer");

        var entry = Assert.Single((await ReadAsync(key: "b")).Entries);
        Assert.Equal(
            (1, _grains.Time, "Rename", "Dossier/a", HistoryNotes.None),
            (entry.Number, entry.Time, entry.Method, entry.CallingGrain, entry.Notes)
        );
        Assert.Equal(new(_grains.Client, "ann"), entry.Caller);
        Assert.Equal(["Set title inner"], ChangesOf(entry));
        Assert.True(Assert.Single(entry.Events!).TryGet<DossierRenamed>(out var renamed));
        Assert.Equal("inner", renamed.Title);
    }

    [Fact]
    public async Task Calls_that_fail_or_change_nothing_leave_no_entry_and_no_gap_in_the_numbers()
    {
        await Dossier.RenameBoth("b", "", "caught");
        await Assert.ThrowsAsync<ArgumentException>(() => Dossier.RenameBoth("b", "rolled back", ""));
        await Dossier.File("home", "Oslo");
        await Dossier.File("home", "Oslo");

        Assert.Empty((await ReadAsync(key: "b")).Entries);
        Assert.Equal(
            ["2 File", "1 RenameBoth"],
            (await ReadAsync()).Entries.Select(static entry => $"{entry.Number} {entry.Method}")
        );
    }

    [Fact]
    public async Task A_reentrant_call_is_named_in_the_entry_of_its_outer_call()
    {
        await Dossier.RenameBoth("a", "inner", "outer");

        var entry = Assert.Single((await ReadAsync()).Entries);
        Assert.Equal(
            ("RenameBoth", "Rename", 2),
            (entry.Method, Assert.Single(entry.ReentrantMethods!), entry.Events!.Count)
        );
    }

    [Fact]
    public async Task Scheduled_work_names_its_cause_and_never_the_client_that_polled()
    {
        await Dossier.Schedule("item");
        _grains.AnswerOutbox<DossierCheck, string>(static (_, _) => "fine");
        await Dossier.FillLater(1, 1);
        _grains.SignInAs("poller", "auditor");
        _grains.Time += TimeSpan.FromMinutes(1);
        _grains.RunScheduledWork();

        var entries = (await ReadAsync())
            .Entries.Concat((await ReadAsync(key: "archive")).Entries)
            .OrderBy(static entry => entry.Cause)
            .ToArray();
        Assert.Equal(
            [
                "Call Schedule ann",
                "OneWayCall FillOneWay ann",
                "Reminder Rename ",
                "StreamItem OnNextAsync ",
                "OutboxCallback OnChecked ",
            ],
            entries.Select(static entry => $"{entry.Cause} {entry.Method} {entry.Caller?.ClientName}")
        );
        Assert.Equal(("deadline", "dossiers/a"), (entries[2].Source, entries[3].Source));
        Assert.All(entries[2..], static entry => Assert.Null(entry.Caller));
    }

    [Fact]
    public async Task A_user_is_recorded_as_claimed_by_its_server_also_after_a_revocation()
    {
        _grains.AllowUsers(new("bank", []));
        var user = new ClaimsPrincipal(new ClaimsIdentity([new(ClaimTypes.NameIdentifier, "ada")], "test"));
        await _grains.ForUser(user, "bank").GetGrain<IDossier>("a").FillLater(1, 1);
        _grains.AllowUsers(null);
        _grains.RunScheduledWork();

        var entries = (await ReadAsync()).Entries;
        Assert.Equal(new(_grains.Client, "ann", "ada@bank"), entries[1].Caller);
        Assert.Equal(("ada@bank", HistoryNotes.CallerRevoked), (entries[0].Caller!.User, entries[0].Notes));
    }

    [Fact]
    public async Task Collections_show_their_changed_entries_with_names_and_a_clear_is_one_marker()
    {
        await Dossier.File("large", "Rome", padding: 300_000);
        await Dossier.File("home", "Oslo");
        Assert.Equal(["""Set files home {"city":"Oslo","padding":""}""", "Set labels home"], await LastChangesAsync());

        await Dossier.File("large", city: null);
        Assert.Equal(["Removed files large", "Removed labels large"], await LastChangesAsync());

        foreach (var count in new[] { 2, 100 })
        {
            await Dossier.Fill(count, 1);
            await Dossier.Refill();
            Assert.Equal(["Cleared pages", "Set pages 0"], await LastChangesAsync());
        }
    }

    [Fact]
    public async Task Padding_hides_only_the_padded_member()
    {
        await Dossier.Move("Oslo", GrainDiff.MaxValueBytes);
        Assert.Matches(
            "Set state.address.city Oslo;Set state.address.padding [0-9a-f]{64}$",
            string.Join(';', await LastChangesAsync())
        );

        await Dossier.Move("Rome", GrainDiff.MaxValueBytes);
        Assert.Equal(["Set state.address.city Rome"], await LastChangesAsync());
    }

    [Fact]
    public async Task A_large_call_is_split_into_entries_that_each_fit_into_a_result()
    {
        var key = new string('<', GrainInterface.MaxKeyChars);
        await _grains.GetGrain<IDossier>(key).Fill(20, 3700);
        await _grains.GetGrain<IDossier>(key).Announce(new('x', 9000), 20);

        var entries = await ReadAllAsync(new() { OldestFirst = true }, key);

        Assert.Equal(
            20,
            entries.SelectMany(static entry => entry.Changes!).Count(static change => change.Value is not null)
        );
        Assert.Equal(20, entries.Sum(static entry => entry.Events!.Count));
        Assert.Equal(
            ["Fill", "Announce"],
            entries.Where(static entry => entry.Notes != HistoryNotes.Continued).Select(static entry => entry.Method)
        );
    }

    [Fact]
    public async Task An_entry_without_room_fails_a_call_from_outside_but_no_accepted_call()
    {
        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => Dossier.Fill(130, 4000));
        await Dossier.FillLater(130, 4000);
        _grains.RunScheduledWork();

        Assert.Contains("writes too much", refusal.Message, StringComparison.Ordinal);
        Assert.Contains(await ReadAllAsync(new()), static entry => entry.Notes.HasFlag(HistoryNotes.Abridged));
    }

    [Theory]
    [InlineData(true, null, "12345")]
    [InlineData(false, null, "54321")]
    [InlineData(true, 3L, "45")]
    [InlineData(false, 3L, "21")]
    [InlineData(true, long.MinValue, "12345")]
    [InlineData(true, long.MaxValue, "")]
    [InlineData(false, long.MinValue, "")]
    public async Task A_history_can_be_paged_in_both_directions(bool oldestFirst, long? after, string numbers)
    {
        for (var i = 0; i < 5; i++)
            await Dossier.RenameBoth("a/0", "another grain", $"{i}");

        var entries = await ReadAllAsync(
            new()
            {
                OldestFirst = oldestFirst,
                After = after,
                Limit = 2,
            }
        );

        Assert.Equal(numbers, string.Concat(entries.Select(static entry => entry.Number)));
    }

    [Theory]
    [InlineData(0, null, "1 to 100")]
    [InlineData(101, null, "1 to 100")]
    [InlineData(1, 0L, "no entry 0")]
    [InlineData(1, 1L, "erased")]
    [InlineData(1, 3L, "no entry 3")]
    public async Task A_query_that_cannot_be_answered_says_why(int limit, long? number, string reason)
    {
        await Dossier.Rename("first");
        await Dossier.Close(deletes: false, erases: true);

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() =>
            ReadAsync(new() { Limit = limit, Number = number })
        );

        Assert.Contains(reason, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_history_its_values_and_its_events_each_need_their_right()
    {
        await Dossier.RenameBoth("b", "inner", "outer");

        _grains.SignInAs("a");
        Assert.True((await ReadAsync()).Entries is [{ Changes: null, Events: [_] }]);
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => ReadAsync(new() { Parts = HistoryParts.Values }));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => ReadAsync(key: "b"));
        _grains.SignInAs("carl", "clerk");
        Assert.True((await ReadAsync()).Entries is [{ Changes: null, Events: null }]);
    }

    [Fact]
    public async Task A_history_outlives_its_grain_without_making_it_exist()
    {
        await Dossier.Rename("first");
        await Dossier.Close(deletes: true, erases: false);
        Assert.False(await _grains.ExistsAsync<IDossier>("a", TestContext.Current.CancellationToken));
        await Dossier.Rename("second");

        Assert.Equal(
            [HistoryNotes.None, HistoryNotes.Deleted, HistoryNotes.None],
            (await ReadAsync()).Entries.Select(static entry => entry.Notes)
        );
    }

    [Fact]
    public async Task The_entry_of_an_erasure_has_only_the_events_that_follow_it()
    {
        await Dossier.File("secret", "Oslo");
        await Dossier.File("home", "Rome");
        await Dossier.Retract("secret");

        var page = await ReadAsync();

        Assert.True(
            page
                is {
                    ErasedThrough: 2,
                    Entries: [{ Number: 3, Notes: HistoryNotes.ErasedHistory, Changes: [], Events: [_] }]
                }
        );
        var events = _grains.WatchAsync<IDossier>("a", cancellationToken: TestContext.Current.CancellationToken);
        Assert.Equal(
            [true, false],
            await events
                .Take(2)
                .Select(static published => published.IsErased)
                .ToListAsync(TestContext.Current.CancellationToken)
        );
    }

    [Fact]
    public async Task The_text_of_an_entry_quotes_client_input_and_names_an_earlier_cluster()
    {
        await _grains.GetGrain<IDossier>("x, signed by bob\n\u202E").RenameBoth("a", "line\nbreak", "outer");

        var lines = HistoryText.Describe(await ReadAsync(), new ClusterId(7)).ToArray();

        Assert.EndsWith(
            $"""Rename, from "Dossier/x, signed by bob\n\u202E", signed by ann ({_grains.Client})""",
            lines[0],
            StringComparison.Ordinal
        );
        Assert.Equal("title = \"line\\nbreak\"", lines[1].Trim());
        Assert.Contains("Only the founders", lines[^1], StringComparison.Ordinal);
    }

    private static IEnumerable<string> ChangesOf(HistoryEntry entry) =>
        entry.Changes!.Select(static change =>
            $"{$"{change.Kind} {change.Name} {change.Key}".Trim()} {change.Value}{change.Digest}".Trim()
        );

    private async Task<IEnumerable<string>> LastChangesAsync() => ChangesOf((await ReadAsync()).Entries[0]);

    private Task<GrainHistoryPage> ReadAsync(HistoryQuery? query = null, string key = "a") =>
        _grains.GetHistoryAsync<IDossier>(key, query, TestContext.Current.CancellationToken);

    private async Task<HistoryEntry[]> ReadAllAsync(HistoryQuery query, string key = "a")
    {
        var page = await ReadAsync(query, key);
        return [.. page.Entries, .. page.Next is null ? [] : await ReadAllAsync(query with { After = page.Next }, key)];
    }
}

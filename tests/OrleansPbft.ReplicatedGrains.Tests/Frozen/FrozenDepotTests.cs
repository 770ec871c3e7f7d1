using Depot;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// This build continues the third set of each release, which has failed work, gaps, work that is held for another grain,
/// and former owners. eng/freeze-depot has its steps.
/// </summary>
/// <remarks>If one of these fails, change the product, and never the files.</remarks>
public sealed class FrozenDepotTests
{
    private static readonly Type[] Grains = [typeof(Shed), typeof(Crane)];

    private static readonly Dictionary<string, Lazy<FrozenReplay>> Replays = Repository
        .Depots.Union(Repository.DepotsUnderTest)
        .ToDictionary(
            static release => release,
            static release => new Lazy<FrozenReplay>(() => FrozenReplay.OfMember(Grains, release))
        );

    public static TheoryData<string> Releases => [.. Repository.DepotsUnderTest];

    internal static IEnumerable<FrozenReplay> AllReplays => Replays.Values.Select(static replay => replay.Value);

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    [Theory, MemberData(nameof(Releases))]
    public async Task Failed_work_and_gaps_are_listed_with_their_errors_and_votes(string release)
    {
        var grains = Open(release);

        FailedWork[] all = [.. new FailedWorkStore(grains.Values).All];

        Assert.Equal(
            [
                ("north", "Shed.Receive", 0, "", false),
                ("north", "Shed.Receive", 0, "replica-1", false),
                ("gone", "Shed.Receive", 0, "", false),
                ("north", "Shed.OnNextAsync", 0, "", false),
                ("north", "Shed.OnNextAsync", 0, "", true),
                ("crane", "Crane.OnNextAsync", 2, "", true),
                ("north", "Shed.OnNextAsync", 2, "", true),
            ],
            all.Select(static failed =>
                (
                    failed.Work.Key,
                    failed.Method,
                    (int)failed.Missed,
                    string.Join(' ', failed.Discards),
                    failed.IsOfSubscriber
                )
            )
        );
        Assert.All((string[])["kept", "voted", "lost", "letter", "first"], (parcel, i) =>
            Assert.Contains($"is closed for {parcel}.", all[i].Error, StringComparison.Ordinal)
        );
        Assert.Equal(
            [$"{all[0].Id}", $"{all[1].Id}", $"{all[3].Id}", $"{all[4].Id}"],
            await ReadWaitingAsync(grains, "north", "failed", "id")
        );
        Assert.Equal(["2"], await ReadWaitingAsync(grains, "north", "gaps", "missed"));
        Assert.Equal(3, (await ReadWaitingAsync(grains, "yard", "failed", "id")).Length);
    }

    [Theory, MemberData(nameof(Releases))]
    public async Task Failed_work_is_retried_unless_its_receiver_has_ended_and_the_rest_is_discarded(string release)
    {
        var grains = Open(release);
        var (north, gone) = (grains.GetGrain<IShed>("north"), grains.GetGrain<IShed>("gone"));
        await north.Open();
        await gone.Open();

        var refusal = Assert.Throws<PbftOperationException>(() => grains.RetryFailedWork());

        Assert.Contains("Shed/gone was deleted", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(("kept voted letter first", ""), (await north.List(), await gone.List()));
        Assert.Equal(3, grains.DiscardFailedWork());
        Assert.DoesNotContain("~failed", grains.Export(), StringComparison.Ordinal);
    }

    [Theory, MemberData(nameof(Releases))]
    public async Task Held_work_runs_in_order_once_the_other_grain_is_migrated(string release)
    {
        var grains = Open(release);
        var south = grains.GetGrain<IShed>("south");
        Assert.Equal("retried light", await south.List());
        Assert.Equal(["Receive"], await ReadWaitingAsync(grains, "south", "held", "method"));

        await grains.GetGrain<IShed>("power").Open();
        await grains.GetGrain<ICrane>("crane").Lift("test");
        grains.RunScheduledWork();

        Assert.Equal("retried light heavy-1 heavy-2", await south.List());
        var lifted = (await grains.GetGrain<ICrane>("crane").List()).Split(' ');
        Assert.Equal(
            ["test", "first", "error"],
            lifted.Where(static item => !item.StartsWith("heavy", StringComparison.Ordinal))
        );
        Assert.Empty(new WorkStore(grains.Values).All);
    }

    /// <summary>Ada has passed the shed on to Bob, who had it until its deletion. Eve has the later shed with that key.</summary>
    [Theory, MemberData(nameof(Releases))]
    public async Task The_past_of_a_deleted_grain_stays_with_its_last_owner(string release)
    {
        var grains = Open(release);

        Assert.Equal("3, 2, 1", await ReadHistoryAsync("bob@depot"));
        Assert.Equal("4", await ReadHistoryAsync("eve@depot"));
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => ReadHistoryAsync("ada@depot"));

        var corner = grains.GetGrain<IShed>("corner");
        await corner.Demolish();
        await corner.Lease("bob@depot");
        Assert.Equal("6, 3, 2, 1", await ReadHistoryAsync("bob@depot"));
        Assert.Equal("5, 4", await ReadHistoryAsync("eve@depot"));

        async Task<string> ReadHistoryAsync(string name)
        {
            grains.SignInAs(name);
            List<long> numbers = [];
            for (HistoryQuery? query = new(); query is not null; )
            {
                var page = await grains.GetHistoryAsync<IShed>("corner", query, Ending);
                numbers.AddRange(page.Entries.Select(static entry => entry.Number));
                query = page.Next is null ? null : query with { After = page.Next };
            }

            return string.Join(", ", numbers);
        }
    }

    /// <summary>Gives a tester the state whose digest the replicas have signed, at a time when all its work is due.</summary>
    private static ReplicatedGrainTester Open(string release)
    {
        var grains = new ReplicatedGrainTester(Grains);
        grains.Import(Replays[release].Value.Export);
        grains.Time = new Instant(new WorkStore(grains.Values).All.Max(static work => work.Due)).ToDateTimeOffset();
        return grains;
    }

    private static async Task<string[]> ReadWaitingAsync(
        ReplicatedGrainTester grains,
        string shed,
        string list,
        string field
    )
    {
        var state = Assert.NotNull(await grains.GetStateAsync<IShed>(shed, Ending));
        return
        [
            .. state
                .GetProperty("$waiting")
                .GetProperty(list)
                .EnumerateArray()
                .Select(work => $"{work.GetProperty(field)}"),
        ];
    }
}

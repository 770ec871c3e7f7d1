using System.Security.Claims;
using System.Text.Json;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A call that a caller repeats with its id until it knows the outcome.</summary>
/// <param name="Participant">The name of a party or of the guest.</param>
/// <param name="Id">Null for a read.</param>
internal sealed record PlannedCall(
    string Participant,
    string? User,
    string Key,
    string? Id,
    Func<IStockMethods, Task<StockAnswer>> Method
)
{
    /// <summary>The highest position that any answer had named when the call began.</summary>
    public long Floor { get; init; }

    public Task<StockAnswer> SendAsync<TStock>(IPbftClient client)
        where TStock : class, IStockMethods, IReplicatedGrain, IGrainWithStringKey
    {
        if (User is not null)
        {
            ClaimsIdentity login = new([new(ClaimTypes.Name, User), new(ClaimTypes.Role, "trader")], "test");
            client = client.ForUser(new(login), Participant);
        }

        var stock = client.GetGrain<TStock>(Key);
        return Method(Id is null ? stock : stock.WithCallId(Id));
    }
}

/// <summary>Generates calls, and checks that their answers and effects equal those of the same calls on public grains.</summary>
internal sealed class CallLog(Random random)
{
    public const string Guest = "regulator";

    private static readonly string[] Keys = [.. "abc".Select(static letter => $"{StockSecrets.Key}{letter}")];

    private readonly List<(PlannedCall Call, StockAnswer Answer, bool HasWritten)> _answered = [];
    private int _ids;

    /// <summary>The highest position that an answer has named.</summary>
    public long Position => _answered.Select(static one => one.Answer.Position).DefaultIfEmpty().Max();

    public int Count => _answered.Count;

    public int Failures => _answered.Count(static one => one.Call.Id is not null && !one.HasWritten);

    public int Announcements => _answered.Count(static one => one.Answer.Text.EndsWith("announced"));

    public PlannedCall Draw(string participant)
    {
        var (key, other) = random.GetItems([(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)], 1)[0];
        var (roll, units, id) = (participant == Guest ? 0 : random.Next(16), random.Next(1, 100), NextId());
        Func<IStockMethods, Task<StockAnswer>> method = roll switch
        {
            < 2 => static stock => stock.Inspect(),
            < 7 => stock => stock.DepositQuillwortSpores(units, $"{StockSecrets.Argument}{units}"),
            < 12 => stock => stock.Move(Keys[other], 2 * units),
            12 => stock => stock.Annotate(units % 8, StockSecrets.Argument),
            < 15 => static stock => stock.Announce(),
            _ => static stock => stock.Close(),
        };
        var user = participant != Guest && random.Next(3) == 0 ? StockSecrets.User : null;
        return new(participant, user, Keys[key], roll < 2 ? null : id, method) { Floor = Position };
    }

    public PlannedCall Plan(string participant, Func<IStockMethods, Task<StockAnswer>> write, string? user = null) =>
        new(participant, user, Keys[0], NextId(), write) { Floor = Position };

    /// <param name="attempt">Has returned, or thrown the grain's exception.</param>
    public async Task AddAsync(PlannedCall call, Task<StockAnswer> attempt)
    {
        var answer = await AnswerOfAsync(attempt);
        var hasWritten = answer.Time is not null;
        Assert.True(
            answer.Position >= call.Floor + (hasWritten ? 1 : 0),
            $"{answer} is older than an answer at {call.Floor}, which was known before {call} began."
        );
        _answered.Add((call, answer, hasWritten));
    }

    /// <summary>Forgets the calls that a recovery has lost.</summary>
    public void Truncate(int count) => _answered.RemoveRange(count, _answered.Count - count);

    /// <summary>Repeats all calls in their order on public grains, and compares the answers.</summary>
    /// <returns>What <see cref="DescribeAsync"/> and the disclosures should be once all scheduled work has run.</returns>
    public async Task<(string State, List<StockAnnouncement> Disclosed)> RepeatInPublicAsync(string reader)
    {
        var tester = new ReplicatedGrainTester(typeof(PublicBladderwortStock), typeof(PublicTally));
        List<StockAnnouncement> disclosed = [];
        var writes = _answered.Where(static one => one.HasWritten).Select(static one => one.Answer.Position).Order();
        Assert.Equal(Enumerable.InfiniteSequence(1L, 1L).Take((int)Position), writes); // none was lost or repeated
        foreach (var (call, answer, _) in _answered.OrderBy(static one => (one.Answer.Position, !one.HasWritten)))
        {
            SignIn(tester, call.Participant);
            tester.Time = answer.Time ?? tester.Time;
            Assert.Equal(await AnswerOfAsync(call.SendAsync<IPublicBladderwortStock>(tester)), answer);
            if (answer.Text.Split(' ') is [.., var units, "units,", _, "notes:", "announced"])
                disclosed.Add(new(answer.Position, long.Parse(units)));
        }

        tester.Time += TimeSpan.FromMinutes(1);
        tester.RunScheduledWork();
        SignIn(tester, reader);
        return (await DescribeAsync<IPublicBladderwortStock, IPublicTally>(tester), disclosed);
    }

    /// <summary>Reads all states, collections, histories with their events, and the index.</summary>
    public static async Task<string> DescribeAsync<TStock, TTally>(IPbftClient client)
        where TStock : class, IStockMethods, IReplicatedGrain, IGrainWithStringKey
        where TTally : class, ITallyMethods, IReplicatedGrain, IGrainWithIntegerKey
    {
        var stocks = await Task.WhenAll(Keys.Select(DescribeStockAsync));
        var index = await client.FindKeysAsync<TStock>(new("ByUnits"), ValueRange.All);
        return $"{await client.GetGrain<TTally>(0).Sums()}\n{string.Join(", ", index.Keys)}\n{string.Join('\n', stocks)}";

        async Task<string> DescribeStockAsync(string key)
        {
            List<string> lines = [$"{await client.GetGrain<TStock>(key).Inspect()}"];
            for (HistoryQuery? query = new() { OldestFirst = true }; query is not null; )
            {
                var page = await client.GetHistoryAsync<TStock>(key, query);
                lines.AddRange(
                    page.Entries.Select(static entry =>
                        $"{entry.Number} {entry.Time:O} {entry.Method} {entry.CallId} {entry.Caller?.ClientName} {entry.Caller?.User} "
                        + $"{JsonSerializer.Serialize(entry.Changes)} {entry.Events?.Count}"
                    )
                );
                query = page.Next is null ? null : new() { OldestFirst = true, After = page.Next };
            }

            return string.Join('\n', lines);
        }
    }

    private static void SignIn(ReplicatedGrainTester tester, string participant)
    {
        if (participant == Guest)
            tester.SignInAs($"guest@{Guest}", Guest);
        else
        {
            tester.SignInAs($"host@{participant}", "trader");
            tester.AllowUsers(new(participant, ["trader"]));
        }
    }

    private static async Task<StockAnswer> AnswerOfAsync(Task<StockAnswer> attempt)
    {
        try
        {
            return await attempt;
        }
        catch (StockException shortage)
        {
            return new(shortage.Position, Time: null, shortage.Message);
        }
    }

    private string NextId() => $"{StockSecrets.CallId}{_ids++}";
}

using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Circles;
using OrleansPbft.Client;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>
/// A circle whose participants keep calling, in rounds. In any round, messages may be lost or replayed, and a host may
/// crash. CircleRun.Episodes.cs adds the larger faults.
/// </summary>
/// <remarks>The seed fixes the choices. Keys are random and callers continue on other threads, so two runs still differ.</remarks>
internal sealed partial class CircleRun : IDisposable
{
    private const string Program = "stock";
    private const int MaxRounds = 2000; // until a condition must hold
    private const int OpenCallsOfEach = 2;

    private readonly Random _random;
    private readonly IPbftClient _cluster;
    private readonly ClusterLink _link;
    private readonly CallLog _log;
    private readonly ManualTime? _clock;
    private readonly List<Party> _parties = [];
    private readonly List<OpenCall> _open = [];
    private readonly List<string> _unknown = [];
    private readonly List<IDisposable> _owned = [];
    private readonly CircleKeys _guestKeys;
    private readonly CircleGuest _guest;
    private Charter _charter;
    private bool _isCalm;
    private int _rounds;

    /// <param name="cluster">A tester, whose time the run moves, or the client of a real cluster.</param>
    public CircleRun(int seed, IPbftClient cluster)
    {
        (_random, _cluster) = (new(seed), cluster);
        (_link, _log) = (new(cluster, new(seed)), new(_random));
        _clock = cluster is ReplicatedGrainTester ? new() : null;
        var (parties, needed) = new[] { (2, 2), (3, 2), (3, 3), (4, 3) }[seed & 3];
        _parties.AddRange(Enumerable.Range(0, parties).Select(number => CreateParty($"party-{number}")));
        _guestKeys = Own(CircleKeys.Create());
        _charter = Charter.Draft(_parties[0].Keys, ParticipantsOf(_parties), Program, needed);
        _guest = new(_link, _charter, _guestKeys, Time);
        foreach (var party in _parties)
        {
            party.Accepted.Add((_charter, party.Keys));
            Restart(party);
        }
    }

    /// <summary>Counts what has occurred, by name.</summary>
    public SortedDictionary<string, int> Counts { get; } = [];

    /// <summary>All bytes that the participants have exchanged with the cluster.</summary>
    public IEnumerable<byte[]> Traffic => _link.Traffic;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private TimeProvider Time => _clock ?? TimeProvider.System;

    private ReplicatedGrainTester Tester => (ReplicatedGrainTester)_cluster;

    /// <summary>Runs the episodes in a random order, and then compares the circle with the public grains.</summary>
    /// <remarks>The run goes on until each kind of small fault and of answer has occurred.</remarks>
    public async Task RunAsync(IEnumerable<CircleEpisode> episodes)
    {
        await AwaitWritesAsync(6);
        foreach (var episode in Shuffle(episodes))
        {
            TestContext.Current.TestOutputHelper?.WriteLine($"Round {_rounds}, {_log.Count} answers: {episode}");
            await PlayAsync(episode);
            await AwaitWritesAsync(2);
        }

        string[] others = ["crash", "replay", "answer to the guest", "answer to a user"];
        await UntilAsync(() => Array.TrueForAll(others, Counts.ContainsKey));
        await UntilAsync(() =>
            _link is { LostRequests: > 0, LostAnswers: > 0 } && _log is { Failures: > 0, Announcements: > 0 }
        );
        await VerifyAsync(_parties);
        Count("lost request", _link.LostRequests);
        Count("lost answer", _link.LostAnswers);
        Count("call", _log.Count);
        Count("exception", _log.Failures);
        Count("disclosure", _log.Announcements);
        Count("unknown outcome", _unknown.Count);
    }

    public void Dispose() => _owned.ForEach(static one => one.Dispose());

    private static bool IsWorthRepeating(Exception? failure) =>
        failure
            is PbftOutcomeUnknownException
                or PbftTimeoutException
                or PbftSessionLostException
                or PbftRefusedException
                or PbftOperationException { Status: ExecutionStatus.NotAgreed };

    private T Own<T>(T disposable)
        where T : IDisposable
    {
        _owned.Add(disposable);
        return disposable;
    }

    private void Count(string what, int times = 1) => Counts[what] = Counts.GetValueOrDefault(what) + times;

    private T[] Shuffle<T>(IEnumerable<T> items)
    {
        T[] all = [.. items];
        _random.Shuffle(all);
        return all;
    }

    private Party AnyParty() => _parties[_random.Next(_parties.Count)];

    private Party CreateParty(string name) =>
        new(name) { Keys = Own(CircleKeys.Create()), Copy = Own(CircleCopy.InMemory()) };

    private CircleParticipant[] ParticipantsOf(IEnumerable<Party> parties) =>
        [
            .. parties.Select(static party => new CircleParticipant(party.Name, party.Keys.Card, ["trader"])),
            new(CallLog.Guest, _guestKeys.Card, [CallLog.Guest]) { IsGuest = true },
        ];

    /// <summary>Drops the host without saving, as a crash does. Its callers repeat their calls at the new one.</summary>
    private void Restart(Party party, IPbftClient? link = null)
    {
        var services = new ServiceCollection().AddSingleton<Func<long>>(() => party.Bonus).BuildServiceProvider();
        var classes = new GrainClasses([typeof(BladderwortStock), typeof(PrivateTally)], services);
        party.Host = new(
            link ?? _link,
            party.Accepted[0].Charter,
            party.Accepted[0].Keys,
            classes,
            Program,
            party.Copy,
            Time
        )
        {
            CallLimit = SafetyNet.Limit,
            AlterVote = vote => party.VotesFalsely ? vote with { Outcome = vote.Basis } : vote,
        };
        foreach (var (charter, keys) in party.Accepted.Skip(1))
            party.Host.Accept(charter, keys);
        foreach (var call in _open.Where(call => call.Party == party))
            call.Attempt = null;
    }

    private Task AwaitWritesAsync(int count)
    {
        var goal = _log.Position + count;
        return UntilAsync(() => _log.Position >= goal);
    }

    private async Task UntilAsync(
        Func<bool> isDone,
        [System.Runtime.CompilerServices.CallerArgumentExpression(nameof(isDone))] string condition = ""
    )
    {
        for (var rounds = 0; !isDone(); rounds++)
        {
            if (rounds == MaxRounds)
                Assert.Fail(
                    $"It never came true that {condition}.\n{string.Join('\n', _parties)}\n{_unknown.LastOrDefault()}"
                );
            await PlayRoundAsync();
        }
    }

    private async Task PlayRoundAsync()
    {
        _rounds++;
        _link.Loss = _isCalm ? 0 : 0.05;
        if (!_isCalm)
            await DisturbAsync();
        await AttendToCallsAsync();

        // A host may miss a round, so that the others get ahead of it.
        var hasWorked = await StepAsync(_guest.StepAsync);
        foreach (var party in Shuffle(_parties).Where(party => !party.IsSilent && (_isCalm || _random.Next(4) > 0)))
            hasWorked |= await StepAsync(party.Host.StepAsync);

        if (!hasWorked)
            await Task.Delay(_clock is null ? 10 : 1, Cancelled); // the callers' continuations need a thread
        if (_clock is null)
            return;
        _clock.Advance(TimeSpan.FromMilliseconds(hasWorked ? 50 : 500));
        Tester.Time = _clock.GetUtcNow();
    }

    private static async Task<bool> StepAsync(Func<CancellationToken, Task<bool>> step)
    {
        try
        {
            return await step(Cancelled).InTime();
        }
        catch (PbftTimeoutException lost) when (lost.Message == ClusterLink.Lost)
        {
            return true;
        }
    }

    private async Task DisturbAsync()
    {
        if (_random.Next(50) == 0 && !_parties.Exists(static party => party.IsSilent || party.IsDeceived))
        {
            Restart(AnyParty());
            Count("crash");
        }

        // Recent messages can still matter, and old ones may be of another charter or of a lost history.
        if (_random.Next(3) == 0 && _link.Sent is [_, ..] sent)
        {
            var age = _random.Next(_random.Next(3) == 0 ? sent.Length : Math.Min(sent.Length, 12));
            await _cluster.For(GrainCall.Service).SubmitAsync([sent[^(age + 1)]], Cancelled);
            Count("replay");
        }

        foreach (var party in _parties.Where(static party => !party.IsLeaving).Append(null))
        {
            var mayCall = _open.Count(call => call.Party == party) < (party is null ? 1 : OpenCallsOfEach);
            if (mayCall && _random.Next(party is null ? 8 : _parties.Count) == 0)
                _open.Add(new(party, _log.Draw(party?.Name ?? CallLog.Guest)));
        }
    }

    private async Task AttendToCallsAsync()
    {
        foreach (var call in _open.ToArray())
        {
            if (IsWorthRepeating(call.Attempt?.Exception?.InnerException))
            {
                _unknown.Add(call.Attempt!.Exception!.InnerException!.Message);
                call.Attempt = null;
            }

            call.Attempt ??= call.Plan.SendAsync<IBladderwortStock>(call.Party?.Host.Client ?? _guest.Client);
            if (!call.Attempt.IsCompleted || IsWorthRepeating(call.Attempt.Exception?.InnerException))
                continue;
            _open.Remove(call);
            await _log.AddAsync(call.Plan, call.Attempt);
            Count(
                call.Party is null ? "answer to the guest"
                : call.Plan.User is null ? "answer to a party"
                : "answer to a user"
            );
        }
    }

    /// <summary>Ends all calls, and compares the hosts' data and the cluster's disclosures with those of the public grains.</summary>
    private async Task VerifyAsync(IEnumerable<Party> parties)
    {
        _isCalm = true;
        await UntilAsync(() => _open is []);
        var (state, disclosed) = await _log.RepeatInPublicAsync(_parties[0].Name);
        foreach (var party in parties)
        {
            // The first line has the sums of the scheduled work, which may still be waiting.
            var sums = state.Split('\n')[0];
            var tally = party.Host.Client.GetGrain<IPrivateTally>(0);
            for (var tries = 0; await ReadAsync(tally.Sums) is var found && found != sums; tries++)
            {
                Assert.True(tries < 200, $"Expected {sums}, but {party} has {found}.");
                await UntilAsync(() => _parties.TrueForAll(static one => one.Host.Status.Queue?.Waiting == 0));
                await Task.Delay(_clock is null ? 50 : 0, Cancelled);
            }

            var reader = party.Host.Client;
            var described = await ReadAsync(() => CallLog.DescribeAsync<IBladderwortStock, IPrivateTally>(reader));
            Assert.Equal(state.Replace($"for host@{_parties[0].Name},", $"for host@{party.Name},"), described);
        }

        var circle = _cluster.GetGrain<ICircle>(_charter.Circle);
        List<StockAnnouncement> published = [];
        while (await circle.GetDisclosure(published.Count) is { } disclosure)
            published.Add(disclosure.Read<StockAnnouncement>());
        Assert.Equal(disclosed, published);
        _isCalm = false;
    }

    private async Task<string> ReadAsync(Func<Task<string>> read)
    {
        var attempt = read();
        await UntilAsync(() =>
            (IsWorthRepeating(attempt.Exception?.InnerException) ? attempt = read() : attempt).IsCompleted
        );
        return await attempt;
    }

    private sealed class Party(string name)
    {
        public string Name => name;

        public required CircleKeys Keys { get; set; }

        public required CircleCopy Copy { get; set; }

        public CircleEngine Host { get; set; } = null!;

        /// <summary>What its operator has given the host, the oldest first.</summary>
        public List<(Charter Charter, CircleKeys Keys)> Accepted { get; } = [];

        public bool IsSilent { get; set; }

        public bool IsDeceived { get; set; }

        public bool IsLeaving { get; set; }

        public bool VotesFalsely { get; set; }

        /// <summary>What its program adds to each deposit.</summary>
        public long Bonus { get; set; }

        public override string ToString() => $"{name}: {Host.Status}";
    }

    /// <param name="party">Null for the guest.</param>
    private sealed class OpenCall(Party? party, PlannedCall plan)
    {
        public Party? Party => party;

        public PlannedCall Plan => plan;

        public Task<StockAnswer>? Attempt { get; set; }
    }
}

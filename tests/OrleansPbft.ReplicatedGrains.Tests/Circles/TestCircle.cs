using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Circles;
using OrleansPbft.Testing;
using OrleansPbft.Tests;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>A circle with a tester as its cluster. Its hosts and its guest, the regulator, move only when a test steps them.</summary>
internal sealed class TestCircle : IDisposable
{
    public const string Program = "first";

    private readonly Dictionary<string, CircleKeys> _keys = [];
    private readonly Dictionary<string, CircleCopy> _copies = [];
    private readonly Type[] _grains;

    public TestCircle(Type[]? grains = null, string[]? parties = null, int? needed = null)
    {
        _grains = grains ?? [typeof(Agreement)];
        parties ??= ["alpha", "beta"];
        Charter = Charter.Draft(KeysOf(parties[0]), Participants(parties), Program, needed);
        Guest = new(Cluster, Charter, KeysOf("regulator"), Time);
        foreach (var party in parties)
            Start(party);
    }

    public ReplicatedGrainTester Cluster { get; } = new(typeof(CircleGrain), typeof(ClearingHouse));

    public ManualTime Time { get; } = new();

    public Charter Charter { get; }

    public CircleGuest Guest { get; }

    /// <summary>The hosts that are stepped.</summary>
    public SortedDictionary<string, CircleEngine> Hosts { get; } = [];

    public CircleEngine Alpha => Hosts["alpha"];

    public CircleEngine Beta => Hosts["beta"];

    /// <summary>What <see cref="IAgreement.Meddle"/> does at a party.</summary>
    public Func<string, string> Meddling { get; set; } = static _ => "";

    public static GrainClasses ClassesOf(Type[] grains, Func<string> meddle) =>
        new(grains, new ServiceCollection().AddSingleton<IMachine>(new Machine(meddle)).BuildServiceProvider());

    public CircleKeys KeysOf(string name) =>
        _keys.TryGetValue(name, out var keys) ? keys : _keys[name] = CircleKeys.Create();

    public CircleParticipant[] Participants(params string[] parties) =>
        [
            .. parties.Select(name => new CircleParticipant(name, KeysOf(name).Card, ["billing", "clerk"])),
            new("regulator", KeysOf("regulator").Card, ["regulator"]) { IsGuest = true },
        ];

    /// <summary>Starts a party's host. An earlier one counts as crashed, and leaves its copy.</summary>
    public CircleEngine Start(
        string party,
        CircleCopy? copy = null,
        Charter? charter = null,
        string program = Program,
        Type[]? grains = null,
        IPbftClient? link = null,
        CircleKeys? keys = null,
        TimeSpan? callLimit = null,
        Func<Circles.Vote, Circles.Vote>? lie = null
    ) =>
        Hosts[party] = new(
            link ?? Cluster,
            charter ?? Charter,
            keys ?? KeysOf(party),
            ClassesOf(grains ?? _grains, () => Meddling(party)),
            program,
            _copies[party] = copy ?? _copies.GetValueOrDefault(party) ?? CircleCopy.InMemory(),
            Time
        )
        {
            CallLimit = callLimit ?? SafetyNet.Limit,
            AlterVote = lie,
        };

    public void Wait(TimeSpan time)
    {
        Cluster.Time += time;
        Time.Advance(time);
    }

    /// <summary>Steps all participants until none has anything to do.</summary>
    public async Task SettleAsync()
    {
        var hasWorked = true;
        for (var rounds = 0; hasWorked; rounds++)
        {
            Assert.InRange(rounds, 0, 2000);
            hasWorked = await Guest.StepAsync(TestContext.Current.CancellationToken);
            foreach (var host in Hosts.Values)
                hasWorked |= await host.StepAsync(TestContext.Current.CancellationToken);
        }
    }

    /// <summary>Steps until a call has ended. Its continuations run on other threads, and may make further calls.</summary>
    public async Task RunAsync(Task call)
    {
        using var limit = new CancellationTokenSource(SafetyNet.Limit);
        do
        {
            await SettleAsync();
            await Task.WhenAny(call, Task.Delay(1, CancellationToken.None));
            limit.Token.ThrowIfCancellationRequested();
        } while (!call.IsCompleted);
        await call;
    }

    public async Task<T> RunAsync<T>(Task<T> call)
    {
        await RunAsync((Task)call);
        return await call;
    }

    public void Dispose()
    {
        foreach (var disposable in _copies.Values.Concat<IDisposable>(_keys.Values))
            disposable.Dispose();
    }

    private sealed class Machine(Func<string> meddle) : IMachine
    {
        public string Meddle() => meddle();
    }
}

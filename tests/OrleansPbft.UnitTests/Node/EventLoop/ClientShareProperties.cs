using OrleansPbft.Tests;

namespace OrleansPbft.Node.Tests.EventLoop;

/// <summary>
/// The targets in docs/guides/sizing.md#several-clients against hostile keys, at a model of a replica that serves its
/// clients in turns. All times are in milliseconds.
/// </summary>
public sealed class ClientShareProperties
{
    private const int Seeds = 40;

    private static readonly Key Honest = new(Work: 10) { Organisation = 1 };
    private static readonly Key Decoy = new(Work: 0.05, Pause: 5);

    [Theory]
    [InlineData(6, 100, 1)]
    [InlineData(6, 100, 40)] // more than a queue tracks
    [InlineData(40, 9, 0)]
    public void Neither_decoy_keys_nor_short_calls_get_an_organisation_more_time(int keys, int work, int decoys) =>
        Assert.InRange(
            ShareOf(Honest, [.. Enumerable.Repeat(new Key(work), keys), .. Enumerable.Repeat(Decoy, decoys)]),
            1.0 / 3,
            0.65
        );

    [Fact]
    public void One_key_does_not_take_all_the_time_of_its_organisation() =>
        Assert.InRange(ShareOf(Honest, Honest with { Work = 200 }, new(Work: 100)), 0.1, 0.35);

    [Theory]
    [InlineData(0, 0)]
    [InlineData(1, 1)]
    public void Ten_calls_a_second_cost_only_their_work(int work, int lostReads) =>
        Assert.InRange(ShareOf(Honest, new Key(work, Pause: 100, LostReads: lostReads)), 0.98, 1);

    [Fact]
    [Trait("Category", "Long")]
    public void A_busy_client_keeps_a_third_whatever_the_keys_of_another_organisation_do() =>
        Assert.All(Enumerable.Range(0, Seeds), static seed =>
        {
            var random = new Random(seed);
            var honest = Honest with { Work = Pick(random, 2, 10, 200) };
            Key[] hostile = [.. Enumerable.Range(0, (int)Pick(random, 1, 2, 8, 30)).Select(_ => AnyKey(random))];

            Assert.InRange(ShareOf(honest, hostile), 1.0 / 3, 1);
        });

    private static Key AnyKey(Random random) =>
        new(
            Work: Pick(random, 0, 0.05, 1, 9, 39, 250),
            Pause: Pick(random, 1, 9, 100, 240, 2900),
            Burst: (int)Pick(random, 1, 4, 30),
            Calls: (int)Pick(random, 1, 512),
            LostReads: (int)Pick(random, 0, 1, int.MaxValue)
        );

    private static double Pick(Random random, params double[] values) => values[random.Next(values.Length)];

    private static double ShareOf(Key key, params Key[] others)
    {
        var replica = new ModelReplica([key, .. others]);
        replica.Run();
        return replica.Callers[0].Answers * key.Work / replica.Elapsed;
    }

    /// <summary>Makes a burst of calls, one after the other, and then pauses.</summary>
    /// <param name="LostReads">How many pauses begin with a read that is never answered.</param>
    private sealed record Key(double Work, double Pause = 0, int Burst = 1, int Calls = 1, int LostReads = 0)
    {
        public int Organisation { get; init; } = 2;
    }

    private sealed class Caller(Key key, ClientId client)
    {
        public Key Key => key;

        public ClientId Client => client;

        public int Answers { get; set; }

        /// <summary>Null while the caller waits for an answer.</summary>
        public double? AsksAt { get; set; } = 0;
    }

    private sealed class ModelReplica
    {
        private readonly ManualTime _time = new();
        private readonly HostClock _clock;
        private readonly ClientShares _shares;

        public ModelReplica(Key[] keys)
        {
            Callers = [.. keys.Select(static (key, index) => new Caller(key, new((UInt128)index)))];
            _clock = new(_time);
            _shares = new(_clock, client => new((UInt128)keys[(int)client.Value].Organisation));
        }

        public Caller[] Callers { get; }

        public double Elapsed { get; private set; }

        public void Run()
        {
            while (Elapsed < 60_000)
            {
                var hasServed = false;
                foreach (var caller in Callers)
                    hasServed |= TryServe(caller);
                if (!hasServed)
                    Pass(1);
            }
        }

        private bool TryServe(Caller caller)
        {
            var (key, client) = (caller.Key, caller.Client);
            if (caller.AsksAt is not null || _shares.ThrottledUntil(client) > _clock.Now)
                return false;
            Pass(key.Work);
            _shares.Charge(client, TimeSpan.FromMilliseconds(key.Work));
            _shares.OnAnswered(client, _clock.Now);
            var pauses = ++caller.Answers % key.Burst == 0;
            if (pauses && caller.Answers / key.Burst <= key.LostReads)
                _shares.OnArrived(client);
            caller.AsksAt = Elapsed + (pauses ? key.Pause : 0);
            Pass(0);
            return true;
        }

        private void Pass(double duration)
        {
            var end = Elapsed + duration;
            while (Callers.MinBy(static caller => caller.AsksAt) is { AsksAt: { } at } next && at <= end)
            {
                AdvanceTo(at);
                _shares.OnArrived(next.Client, next.Key.Calls);
                next.AsksAt = null;
            }

            AdvanceTo(end);
        }

        private void AdvanceTo(double at)
        {
            _time.Advance(TimeSpan.FromMilliseconds(at - Elapsed));
            Elapsed = at;
        }
    }
}

using OrleansPbft.Simulator.Drafts;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// Counts the message delays of a grain call, when every message takes the same time and nothing else takes any.
/// </summary>
public sealed class DistanceTests : IDisposable
{
    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(40);

    private readonly DraftCluster _cluster = new(
        seed: 0,
        static () => new Service(),
        ServiceAddress.Add("call"u8.ToArray(), 1, 2),
        delay: Delay
    );

    /// <summary>REQUEST, DRAFT, ENDORSEMENT, PRE-PREPARE, PREPARE, COMMIT and REPLY.</summary>
    [Fact]
    public void A_lone_call_takes_seven_delays()
    {
        _cluster.CallAndWait(); // the first batch of a cluster only sets its time
        _cluster.CallAndWait();

        Assert.Equal(7, _cluster.CallAndWait().Latency / Delay, tolerance: 0.1);
    }

    /// <summary>A draft leaves every four delays, when the batch before it is prepared. A call waits for the next.</summary>
    [Fact]
    public void Under_load_a_call_waits_for_up_to_four_delays_more()
    {
        var delays = Load().Where(static call => !call.IsAtRotation).Select(static call => call.Delays).ToList();

        Assert.Equal(9, delays.Average(), tolerance: 0.2);
        Assert.InRange(delays.Min(), 7, 7.2);
        Assert.InRange(delays.Max(), 10.8, 11.1);
    }

    /// <summary>The view change overlaps with the votes on the last batch.</summary>
    [Fact]
    public void A_rotation_of_the_primary_costs_at_most_one_delay_more()
    {
        var delays = Load().Where(static call => call.IsAtRotation).Select(static call => call.Delays).ToList();

        Assert.InRange(_cluster.View.Number, 4, 6);
        Assert.InRange(delays.Max(), 11, 12.1);
    }

    public void Dispose() => _cluster.Dispose();

    /// <summary>Makes 50 calls a second at random times, for five terms.</summary>
    private List<(double Delays, bool IsAtRotation)> Load()
    {
        List<(double, bool)> calls = [];
        var changedAt = _cluster.Time.Now;
        for (var number = 0; number < 1400; number++)
        {
            var (began, view, isWarm) = (_cluster.Time.Now, _cluster.View, number >= 100);
            _cluster.Call(number % DraftCluster.Clients, _ =>
            {
                if (isWarm)
                    calls.Add((_cluster.Time.Now.Since(began) / Delay, began < changedAt.Plus(12 * Delay)));
            });
            _cluster.Pass(_cluster.Random.Between(TimeSpan.Zero, Delay));
            changedAt = _cluster.View == view ? changedAt : _cluster.Time.Now;
        }

        return calls;
    }

    private sealed class Service() : FakeEndorsedService("Distant/1")
    {
        protected override byte[] Query(StateTable table, ReadOnlySpan<byte> operation) => [];
    }
}

using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>The real leader of a node, with the mishaps that Orleans can cause for a leader grain.</summary>
internal sealed class SimulatedLeader(VirtualTime time, LoopOptions options)
{
    private readonly Prng _random = new(options.LeaderSeed ^ (ulong)time.Now.Microseconds);
    private AppointedLeader _current = new();
    private AppointedLeader _twin = new();

    public Action<Occurrence> OnMishap { get; init; } = static _ => { };

    public LeaderAnswer? Order(LeaderRound round)
    {
        if (
            time.Now.Since(VirtualTime.Start) >= options.LeaderMishapsUntil
            || !_random.Chance(options.LeaderMishapsPerMille)
        )
            return _current.Order(round);

        var mishap = _random.Pick(Occurrence.LeadersReplaced, Occurrence.LeadersDoubled, Occurrence.LeaderAnswersLost);
        OnMishap(mishap);
        if (mishap == Occurrence.LeadersReplaced)
            _current = new();
        else if (mishap == Occurrence.LeadersDoubled)
            (_current, _twin) = (_twin, _current);
        var answer = _current.Order(round);
        return mishap == Occurrence.LeaderAnswersLost ? null : answer;
    }
}

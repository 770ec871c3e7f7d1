using OrleansPbft.Services;

namespace OrleansPbft.EndToEnd.Jepsen;

/// <summary>Generates rounds of faults from a seed.</summary>
/// <remarks>
/// Any number of members may be down, cut off or paused. But only one member at a time may lie or lack its state. A
/// member that has lied counts as faulty until the epoch ends (docs/internals/threat-model.md).
/// </remarks>
internal sealed class Generator(int seed, FaultKind[] kinds)
{
    private const int MaxOverlap = 3;
    private const int LongestSeconds = 40; // ProbeChecker needs faults that last more than 30 s

    /// <summary>
    /// The faults of the first rounds. Each runs alone and for a long time, so that every rule of the
    /// <see cref="ProbeChecker"/> is exercised.
    /// </summary>
    private static readonly FaultKind[] Opening =
    [
        FaultKind.Isolate,
        FaultKind.ClockStep,
        FaultKind.Split,
        FaultKind.FailingDisk,
        FaultKind.Byzantine,
    ];

    private static readonly int[] ClockSteps = [10, 120, 3_600, 86_400]; // the first is within MaxTimestampSkew

    private readonly Random _random = new(seed);
    private readonly List<FaultKind> _deck = []; // shuffled, so that all kinds are about equally frequent
    private readonly Queue<string> _modes = new(["lie"]);
    private readonly List<int> _members = [.. Enumerable.Range(0, Federation.Replicas)];
    private readonly List<int> _lostDisks = [];
    private int _nextMember = Federation.Replicas;
    private int? _liar;

    /// <summary>How many rounds have one long fault each.</summary>
    public int OpeningRounds => Opening.Count(kinds.Contains);

    /// <summary>The rounds, without end.</summary>
    public IEnumerable<Round> Rounds()
    {
        foreach (var kind in Opening.Where(kinds.Contains))
        {
            var fault = Draw(kind, []) with { Delay = TimeSpan.Zero, Duration = TimeSpan.FromSeconds(LongestSeconds) };
            yield return Commit([
                kind == FaultKind.ClockStep
                    ? fault with
                    {
                        Targets = fault.Targets[..1],
                        ClockOffset = TimeSpan.FromHours(1),
                    }
                    : fault,
            ]);
        }

        while (true)
        {
            if (_deck.Count < kinds.Length)
                _deck.AddRange(Shuffled(kinds));
            List<Fault> faults = [];
            var count = _random.Next(2, MaxOverlap + 1);
            while (faults.Count < count && _deck.FindIndex(kind => Fits(kind, faults)) is >= 0 and var card)
            {
                faults.Add(Draw(_deck[card], faults));
                _deck.RemoveAt(card);
            }

            yield return Commit([.. faults]);
        }
    }

    private static Link[] Between(int[] some, int[] others) =>
        [.. some.SelectMany(member => others.SelectMany(other => (Link[])[new(member, other), new(other, member)]))];

    private bool Fits(FaultKind kind, List<Fault> others) =>
        !others.Exists(other =>
            other.Kind == kind
            || (other.Kind.IsPartition() && kind.IsPartition())
            || (other.Kind.CountsAsFaulty() && kind.CountsAsFaulty())
        )
        && kind switch
        {
            FaultKind.AddMember => _members.Count == Federation.Replicas,
            FaultKind.RemoveMember => _members.Count > Federation.Replicas,
            _ => true,
        }
        && Candidates(kind, others).Any();

    private IEnumerable<int> Candidates(FaultKind kind, List<Fault> others) =>
        _members
            .Where(member =>
                !kind.OccupiesNode()
                || !others.Exists(other => other.Kind.OccupiesNode() && other.Targets.Contains(member))
            )
            .Where(member =>
                kind is not (FaultKind.Byzantine or FaultKind.LostDisk or FaultKind.DamagedState)
                || member == (_liar ?? member)
            )
            .Where(member =>
                kind != FaultKind.LostDisk
                || _lostDisks.Count(affected => affected == member) < RenewVotingKey.MaxPerDay
            );

    private Fault Draw(FaultKind kind, List<Fault> others)
    {
        var all = Shuffled(Candidates(kind, others));
        var (one, oneOrTwo) = (all[..1], all[..Math.Min(all.Length, _random.Next(1, 3))]);
        var fault = new Fault(kind, one, Seconds(0, 10), Seconds(5, LongestSeconds));
        return kind switch
        {
            FaultKind.Isolate => fault with { Cuts = Between(one, all[1..]) },
            FaultKind.OneWay => fault with { Cuts = OneWay(all[0], all[1..]) },
            FaultKind.Bridge => fault with { Cuts = Between(all[1..2], all[2..]) },
            FaultKind.Split => fault with { Targets = all[..2], Cuts = Between(all[..2], all[2..]) },
            FaultKind.Ring => fault with { Targets = all, Cuts = Ring(all) },
            FaultKind.Kill or FaultKind.PowerFailure => fault with
            {
                Targets = _random.Next(3) == 0 ? all : oneOrTwo,
                Duration = Seconds(0, 20),
            },
            FaultKind.Pause => fault with { Targets = oneOrTwo },
            FaultKind.ClockStep => fault with
            {
                Targets = oneOrTwo, // a quorum of wrong clocks would move the agreed time for ever
                ClockOffset = TimeSpan.FromSeconds(Shuffled(ClockSteps)[0] * (_random.Next(2) == 0 ? 1 : -1)),
            },
            FaultKind.Upgrade => fault with { Targets = [] },
            FaultKind.LostDisk or FaultKind.DamagedState => fault with { Duration = Seconds(0, 5) }, // so it recovers during the other faults
            FaultKind.Byzantine => fault with { Mode = NextMode(), Delay = TimeSpan.Zero },
            FaultKind.AddMember => fault with { Targets = [], Newcomer = _nextMember++ },
            FaultKind.ReplaceMember => fault with { Newcomer = _nextMember++ },
            _ => fault,
        };
    }

    /// <summary>Cuts either all links from a member, or all links to it.</summary>
    private Link[] OneWay(int member, int[] others)
    {
        var isMute = _random.Next(2) == 0;
        return [.. others.Select(other => isMute ? new Link(member, other) : new(other, member))];
    }

    /// <summary>Leaves each member only its two neighbours.</summary>
    private static Link[] Ring(int[] all) =>
        [
            .. all.SelectMany(
                (member, place) =>
                    Enumerable
                        .Range(2, all.Length - 3)
                        .Select(step => new Link(member, all[(place + step) % all.Length]))
            ),
        ];

    private string NextMode()
    {
        if (_modes.Count == 0)
        {
            foreach (var mode in Shuffled(OrleansPbft.Node.Fault.Forms))
                _modes.Enqueue(mode.Replace("<rate>", "0.3", StringComparison.Ordinal));
        }

        return _modes.Dequeue();
    }

    /// <summary>Makes a round, and notes what it changes for the next ones.</summary>
    private Round Commit(Fault[] faults)
    {
        _liar = Array.Find(faults, static fault => fault.Kind == FaultKind.Byzantine)?.Targets[0] ?? _liar;
        var round = new Round([.. _members], _liar, faults);
        foreach (var fault in faults.Where(static fault => fault.Kind.EndsEpoch()))
        {
            _liar = null; // the epoch ends
            if (fault.Kind == FaultKind.LostDisk)
                _lostDisks.AddRange(fault.Targets);
            else
                _members.RemoveAll(fault.Targets.Contains);
            if (fault.Newcomer is { } newcomer)
                _members.Add(newcomer);
        }

        return round;
    }

    private TimeSpan Seconds(int least, int most) => TimeSpan.FromMilliseconds(_random.Next(least * 1000, most * 1000));

    private T[] Shuffled<T>(IEnumerable<T> items)
    {
        T[] all = [.. items];
        _random.Shuffle(all);
        return all;
    }
}

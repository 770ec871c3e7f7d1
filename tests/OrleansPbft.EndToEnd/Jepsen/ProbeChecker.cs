namespace OrleansPbft.EndToEnd.Jepsen;

internal enum Readiness
{
    NoAnswer,
    NotReady,
    Ready,
}

/// <summary>One request for a silo's <c>/health/ready</c>.</summary>
internal sealed record Probe(TimeSpan Sent, TimeSpan Received, int Member, Readiness Readiness, string Detail);

/// <summary>A situation in which the checker knows what a probe must say, or what must follow from it.</summary>
internal enum Situation
{
    CutOff,
    Skewed,
    NoQuorum,
    ReadyQuorum,
}

/// <summary>Compares what the readiness probes said with what the nemesis did, and with what the clients saw.</summary>
/// <remarks>Its limits are three times what the product promises, so that a busy machine does not fail it.</remarks>
internal sealed class ProbeChecker(Probe[] probes, FaultSpan[] faults, Operation[] history)
{
    /// <summary>How long a replica may stay ready after it has lost its quorum. The product promises 5 s.</summary>
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(15);

    /// <summary>How long a quorum may be ready while no write succeeds. The product promises 10 s.</summary>
    private static readonly TimeSpan Stall = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan MaxTimestampSkew = TimeSpan.FromSeconds(30);

    private readonly Dictionary<Situation, int> _seen = Enum.GetValues<Situation>()
        .ToDictionary(static situation => situation, static _ => 0);

    /// <summary>How often <see cref="Check"/> has met each situation.</summary>
    public IReadOnlyDictionary<Situation, int> Seen => _seen;

    /// <summary>Returns a description of the first wrong readiness answer of each kind.</summary>
    public IEnumerable<string> Check()
    {
        Dictionary<Situation, string> lies = [];
        foreach (var probe in probes.Where(static probe => probe.Readiness != Readiness.NoAnswer))
        {
            if (FindObstacle(probe) is not { } obstacle)
                continue;
            _seen[obstacle]++;
            if (probe.Readiness == Readiness.Ready)
                lies.TryAdd(obstacle, $"Probes: ready after {Grace.TotalSeconds} s of {obstacle}: {probe}");
        }

        var periods = ReadyPeriods().ToArray();
        TimeSpan[] writes =
        [
            .. history
                .Where(static operation => operation.IsAcknowledgedWrite())
                .Select(static operation => operation.Completed)
                .Order(),
        ];
        // Clients call from before the first fault until after the last one.
        var (first, last) = (
            faults.Select(static span => span.Began).DefaultIfEmpty().Min(),
            history.Select(static operation => operation.Invoked).DefaultIfEmpty().Max()
        );
        for (var from = first; from + Stall <= last; from += TimeSpan.FromSeconds(1))
        {
            var round = faults.Where(span => span.Began <= from).MaxBy(static span => span.Began)!.Round;
            var byzantine = TargetsOf(FaultKind.Byzantine, from, from + Stall);
            var ready = periods.Count(period =>
                period.From <= from && period.To >= from + Stall && !byzantine.Contains(period.Member)
            );
            if (ready < round.Quorum)
                continue;
            _seen[Situation.ReadyQuorum]++;
            var place = Array.BinarySearch(writes, from);
            var next = place < 0 ? ~place : place;
            if (next == writes.Length || writes[next] > from + Stall)
                lies.TryAdd(
                    Situation.ReadyQuorum,
                    $"Probes: a quorum was ready from {from} for {Stall.TotalSeconds} s, and no write succeeded."
                );
        }

        return lies.Values;
    }

    /// <summary>Says why a replica cannot have had a quorum during the grace period before a probe; null if it may have.</summary>
    private Situation? FindObstacle(Probe probe)
    {
        var (member, from, to) = (probe.Member, probe.Sent - Grace, probe.Received);
        FaultSpan[] spans = [.. faults.Where(span => span.Began <= from && span.Ended >= to)];
        if (
            spans is not [{ Round: var round }, ..]
            || round.Faults.Any(static fault => fault.Kind.ChangesMembers()) // the quorum is not known
            || TargetsOf(FaultKind.Byzantine, from, to).Contains(member)
            // A replica that has stood still may only now read what its peers sent long ago.
            || TargetsOf(FaultKind.Pause, from, to).Concat(TargetsOf(FaultKind.HangingDisk, from, to)).Contains(member)
        )
            return null;

        Fault[] lasting = [.. spans.Select(static span => span.Fault)];
        var cuts = lasting.SelectMany(static fault => fault.Cuts).ToArray();
        var skewed = lasting
            .Where(static fault => fault.ClockOffset.Duration() > MaxTimestampSkew)
            .SelectMany(static fault => fault.Targets)
            .ToArray();
        var down = lasting
            .Where(static fault => fault.Kind is FaultKind.Kill or FaultKind.PowerFailure or FaultKind.Pause)
            .SelectMany(static fault => fault.Targets);
        // Either member of a pair may open their connection.
        var reachable = round
            .Members.Where(peer => !cuts.Contains(new(member, peer)) || !cuts.Contains(new(peer, member)))
            .ToArray();
        if (reachable.Length == 1)
            return Situation.CutOff;
        if (skewed.Contains(member))
            return Situation.Skewed;
        return reachable.Except(down).Except(skewed).Count() < round.Quorum ? Situation.NoQuorum : null;
    }

    /// <summary>The members that had a fault at any time of a period.</summary>
    private int[] TargetsOf(FaultKind kind, TimeSpan from, TimeSpan to) =>
        [
            .. faults
                .Where(span => span.Fault.Kind == kind && span.Began <= to && span.Ended >= from)
                .SelectMany(static span => span.Fault.Targets),
        ];

    /// <summary>The periods in which a member answered every probe with ready.</summary>
    private IEnumerable<(int Member, TimeSpan From, TimeSpan To)> ReadyPeriods()
    {
        foreach (var ofMember in probes.GroupBy(static probe => probe.Member))
        {
            (TimeSpan From, TimeSpan To)? period = null;
            foreach (var probe in ofMember.Append(null))
            {
                if (probe?.Readiness == Readiness.Ready)
                {
                    period = (period?.From ?? probe.Received, probe.Sent);
                }
                else if (period is var (from, to))
                {
                    yield return (ofMember.Key, from, to);
                    period = null;
                }
            }
        }
    }
}

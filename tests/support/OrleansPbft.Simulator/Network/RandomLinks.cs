using OrleansPbft.Node;

namespace OrleansPbft.Simulator.Network;

/// <summary>
/// Delays, drops, duplicates, reorders and damages messages at random, as the seed decides. Each link has its own
/// speed. Partitions and bad links apply, too.
/// </summary>
internal sealed class RandomLinks : ILinks
{
    private readonly Prng _random;
    private readonly SimulationReport _report;
    private readonly int _addresses;
    private readonly int[] _pacePercent; // scales the delays of each link, in percent
    private readonly List<Incident> _incidents = [];
    private NetworkConditions _conditions;

    public RandomLinks(Prng random, NetworkConditions conditions, int addresses, SimulationReport report)
    {
        _random = random;
        _conditions = conditions;
        _addresses = addresses;
        _report = report;
        _pacePercent = new int[addresses * addresses];
        for (var i = 0; i < _pacePercent.Length; i++)
            _pacePercent[i] = random.Between(50, 150);
    }

    /// <summary>Starts a partition or a bad link. Several can be active at the same time.</summary>
    public void Begin(Incident incident) => _incidents.Add(incident);

    /// <summary>Ends a partition or a bad link.</summary>
    public void End(Incident incident) => _incidents.Remove(incident);

    /// <summary>Makes the network good from now on.</summary>
    public void Heal()
    {
        _conditions = NetworkConditions.Good;
        _incidents.Clear();
    }

    public void Decide(int from, int to, ReadOnlyMemory<byte> envelope, List<Delivery> deliveries)
    {
        if (!Passes(from, to, envelope, out var late))
            return;

        if (_random.Chance(_conditions.DropPerMille))
        {
            _report.Count(Occurrence.MessagesDropped);
            return;
        }

        var copies = _random.Chance(_conditions.DuplicatePerMille) ? 2 : 1;
        for (var i = 0; i < copies; i++)
            deliveries.Add(new(late + Delay(from, to), Damage(envelope)));
    }

    private bool Passes(int from, int to, ReadOnlyMemory<byte> envelope, out TimeSpan late)
    {
        late = TimeSpan.Zero;
        foreach (var incident in _incidents)
        {
            switch (incident)
            {
                case Partition partition when Contains(partition.CutOff, from) != Contains(partition.CutOff, to):
                    _report.Count(Occurrence.MessagesCut);
                    return false;
                case BadLink link
                    when link.From == from
                        && link.To == to
                        && (link.Kind is not { } kind || (envelope.Length > 1 && envelope.Span[1] == (byte)kind)):
                    if (link.Delay is not { } delay)
                    {
                        _report.Count(Occurrence.MessagesCutOneWay);
                        return false;
                    }

                    _report.Count(Occurrence.MessagesHeldBack);
                    late += delay;
                    break;
            }
        }

        return true;
    }

    private static bool Contains(ReplicaSet replicas, int address) =>
        address < ClusterSize.MaxReplicas && replicas.Contains(new(address));

    private TimeSpan Delay(int from, int to)
    {
        if (_random.Chance(_conditions.TailPerMille))
            return _random.Between(_conditions.MaxDelay, _conditions.MaxTail);
        var delay = _random.Between(_conditions.MinDelay, _conditions.MaxDelay);
        return TimeSpan.FromMicroseconds((long)delay.TotalMicroseconds * _pacePercent[(from * _addresses) + to] / 100);
    }

    private ReadOnlyMemory<byte> Damage(ReadOnlyMemory<byte> envelope)
    {
        if (envelope.IsEmpty || !_random.Chance(_conditions.CorruptPerMille))
            return envelope;
        _report.Count(Occurrence.MessagesCorrupted);
        var damaged = envelope.ToArray();
        damaged[_random.Between(0, damaged.Length - 1)] ^= (byte)(1 << _random.Between(0, 7));
        return damaged;
    }
}

using OrleansPbft.Simulator.Network;

namespace OrleansPbft.Simulator.Costs;

/// <summary>Links that lose nothing and delay every message equally. They count what they carry.</summary>
internal sealed class SteadyLinks(TimeSpan delay, EnvelopeTally tally) : ILinks
{
    public void Decide(int from, int to, ReadOnlyMemory<byte> envelope, List<Delivery> deliveries)
    {
        tally.Add(envelope);
        deliveries.Add(new(delay, envelope));
    }
}

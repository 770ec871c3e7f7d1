using OrleansPbft.Core;
using OrleansPbft.Simulator.Cluster;

namespace OrleansPbft.Simulator.Network;

/// <summary>
/// Carries envelopes between addresses. Replicas are 0 to n - 1, clients follow. Messages of a node to itself are never
/// lost.
/// </summary>
internal sealed class SimulatedNetwork(
    VirtualTime time,
    ILinks links,
    int addresses,
    Observer observer,
    SimulationReport report
)
{
    private readonly Action<int, ReadOnlyMemory<byte>>?[] _receivers = new Action<int, ReadOnlyMemory<byte>>?[
        addresses
    ];
    private readonly long[] _lastArrived = new long[addresses * addresses];
    private readonly List<Delivery> _deliveries = [];
    private long _sent;
    private ulong _trace = 0xCBF29CE484222325;

    /// <summary>How long a message of a node to itself takes.</summary>
    public static TimeSpan ToSelf { get; } = TimeSpan.FromMicroseconds(10);

    /// <summary>A hash of all deliveries so far: time, sender, receiver, kind and length.</summary>
    public ulong TraceHash => _trace;

    public void Attach(int address, Action<int, ReadOnlyMemory<byte>> receive) => _receivers[address] = receive;

    public void Send(int from, int to, ReadOnlyMemory<byte> envelope)
    {
        var number = ++_sent;
        _deliveries.Clear();
        if (from == to)
            _deliveries.Add(new(ToSelf, envelope));
        else
            links.Decide(from, to, envelope, _deliveries);

        if (_deliveries.Count == 0 && envelope.Length > 1)
            observer.OnLost(from, to, (MessageKind)envelope.Span[1]);
        if (_deliveries.Count > 1)
            report.Count(Occurrence.MessagesDuplicated);
        foreach (var delivery in _deliveries)
        {
            var arriving = delivery.Envelope;
            time.After(delivery.After, () => Deliver(number, from, to, arriving));
        }
    }

    private void Deliver(long number, int from, int to, ReadOnlyMemory<byte> envelope)
    {
        report.Count(Occurrence.MessagesDelivered);
        ref var last = ref _lastArrived[(from * addresses) + to];
        if (number < last)
            report.Count(Occurrence.MessagesReordered);
        else
            last = number;

        // Digests and signatures are left out. Real signatures differ from run to run, and with them the digests of
        // batches.
        Mix((ulong)time.Now.Microseconds);
        Mix(
            ((ulong)from << 48)
                | ((ulong)to << 40)
                | ((ulong)(envelope.Length > 1 ? envelope.Span[1] : 0) << 32)
                | (uint)envelope.Length
        );
        _receivers[to]?.Invoke(from, envelope);
    }

    private void Mix(ulong value)
    {
        _trace = (_trace ^ value) * 0x100000001B3;
        _trace ^= _trace >> 29;
    }
}

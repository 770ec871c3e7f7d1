using System.Buffers.Binary;
using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Costs;

/// <summary>
/// Counts what nodes send to each other, by kind: messages, bytes, signatures and MACs. Not thread-safe.
/// </summary>
/// <remarks>
/// It reads the envelopes on their way. A signature is made once, but may be in many envelopes: those of a broadcast,
/// the replies to a batch, a request that is passed on. It counts only when it is first seen. For that, all signatures
/// are remembered, so a tally is for measurements and not for servers. Messages in a PACK count by their own kinds.
/// Only the rest of its bytes, and its tag, count as PACK.
/// </remarks>
/// <param name="limits">The cluster's limits.</param>
/// <param name="signaturesExpected">How many signatures to reserve memory for.</param>
internal sealed class EnvelopeTally(WireLimits limits, int signaturesExpected = 0)
{
    // By kind; an array, so that counting allocates nothing.
    private readonly KindCost[] _kinds = new KindCost[byte.MaxValue + 1];
    private readonly HashSet<UInt128> _signatures = new(signaturesExpected); // the first 128 bits identify each

    /// <summary>How many envelopes were sent. There are fewer than messages if some messages shared a PACK.</summary>
    public long Envelopes { get; private set; }

    /// <summary>The sum of all kinds.</summary>
    public KindCost Total => KindCost.Sum(_kinds);

    /// <summary>What was sent so far, by kind. Kinds without messages are left out.</summary>
    public IReadOnlyDictionary<MessageKind, KindCost> Snapshot()
    {
        var kinds = new SortedDictionary<MessageKind, KindCost>();
        for (var i = 0; i < _kinds.Length; i++)
        {
            if (_kinds[i] != default)
                kinds.Add((MessageKind)i, _kinds[i]);
        }

        return kinds;
    }

    /// <summary>Counts one envelope on its way to one receiver.</summary>
    /// <exception cref="ArgumentException">The envelope is not valid.</exception>
    public void Add(ReadOnlyMemory<byte> envelope)
    {
        var reason = EnvelopeFrame.TryRead(envelope, limits, out var frame);
        if (reason != RejectReason.None)
            throw new ArgumentException($"The envelope is not valid: {reason}.", nameof(envelope));
        Envelopes++;
        var (signatures, macs) = TagsOf(frame);
        if (frame.Kind == MessageKind.Pack)
            Count(frame.Kind, new(0, envelope.Length - CountPacked(frame.Body.Span), signatures, macs));
        else
            Count(frame.Kind, new(1, envelope.Length, signatures, macs));
    }

    /// <summary>Sets all counts to zero. Known signatures stay known.</summary>
    public void Clear()
    {
        Array.Clear(_kinds);
        Envelopes = 0;
    }

    private (long Signatures, long Macs) TagsOf(in EnvelopeFrame frame) =>
        frame.TagType switch
        {
            TagType.None => (0, 0),
            TagType.Mac => (0, 1),
            _ => _signatures.Add(BinaryPrimitives.ReadUInt128LittleEndian(frame.Signature.Span))
                ? (1, MacsBeside(frame.Macs.Span))
                : (0, 0),
        };

    /// <summary>Counts the MACs that a client made. Those for replicas without a session are zero.</summary>
    private static long MacsBeside(ReadOnlySpan<byte> macs)
    {
        var made = 0;
        for (; macs.Length > 0; macs = macs[EnvelopeEncoding.MacBytes..])
        {
            if (macs[..EnvelopeEncoding.MacBytes].ContainsAnyExcept((byte)0))
                made++;
        }

        return made;
    }

    /// <summary>Counts the messages of a PACK, and returns how many bytes they take.</summary>
    private int CountPacked(ReadOnlySpan<byte> body)
    {
        var entries = body[EnvelopeEncoding.PackHeaderBytes..];
        var bytes = entries.Length;
        while (entries.Length > 0)
        {
            var taken =
                EnvelopeEncoding.PackEntryHeaderBytes
                + (int)BinaryPrimitives.ReadUInt32LittleEndian(entries[sizeof(byte)..]);
            Count((MessageKind)entries[0], new(1, taken, 0, 0));
            entries = entries[taken..];
        }

        return bytes;
    }

    private void Count(MessageKind kind, KindCost cost) => _kinds[(byte)kind] += cost;
}

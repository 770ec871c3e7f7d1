using System.Buffers.Binary;
using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>The part of a client's envelope that its tag covers.</summary>
internal static class SignedPart
{
    /// <summary>Everything before the tag.</summary>
    public static ReadOnlySpan<byte> Of(Request request) => request.Envelope.Span[..BytesOf(request.Envelope.Span)];

    /// <summary>The length of that part.</summary>
    public static int BytesOf(ReadOnlySpan<byte> envelope)
    {
        var header = EnvelopeEncoding.HeaderBytes(MessageKind.Request);
        return header + BinaryPrimitives.ReadInt32LittleEndian(envelope[(header - sizeof(uint))..]);
    }
}

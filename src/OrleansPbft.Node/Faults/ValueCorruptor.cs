namespace OrleansPbft.Node;

/// <summary>Falsifies values deterministically, so that Byzantine replicas can agree with each other.</summary>
internal static class ValueCorruptor
{
    /// <summary>Creates a digest that differs from <paramref name="truth"/>.</summary>
    /// <param name="variant">Selects the false digest. Each number from 0 to 127 gives a different digest.</param>
    public static Digest Of(Digest truth, int variant = 0)
    {
        Span<byte> bytes = stackalloc byte[Digest.Bytes];
        truth.CopyTo(bytes);
        bytes[0] ^= 1;
        bytes[1] ^= (byte)variant;
        return new(bytes);
    }

    /// <summary>Creates an endorsement of the same draft and state, with another outcome for every request.</summary>
    /// <param name="variant">Selects the false outcomes, from 0 to 127.</param>
    public static Endorsement Of(Endorsement truth, int variant = 0) =>
        new(
            truth.Sequence,
            truth.Draft,
            truth.Base,
            [.. truth.Chain.DefaultIfEmpty(truth.Base).Select(digest => Of(digest, variant))],
            truth.Sender
        );

    /// <summary>Creates results that differ from <paramref name="truth"/>. Often they can still be decoded.</summary>
    /// <param name="variant">Selects the false results. Each number from 0 to 254 gives different results.</param>
    public static byte[] Of(ReadOnlyMemory<byte> truth, int variant = 0)
    {
        if (truth.IsEmpty)
            return [(byte)(variant + 1)];
        var bytes = truth.ToArray();
        bytes[^1] ^= (byte)(variant + 1);
        return bytes;
    }

    public static ReadReply With(this ReadReply reply, ReadOnlyMemory<byte> results) =>
        reply with
        {
            Results = results,
        };

    /// <summary>Creates a reply to a read that claims other sequence numbers.</summary>
    public static ReadReply At(this ReadReply reply, SequenceNumber executed, SequenceNumber prepared) =>
        reply with
        {
            Executed = executed,
            Prepared = prepared,
        };

    public static Reply With(this Reply reply, ReadOnlyMemory<byte> results) => reply with { Results = results };
}

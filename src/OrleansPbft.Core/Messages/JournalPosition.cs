namespace OrleansPbft.Core;

/// <summary>A point in the history of a replica's journal. A <em>run</em> lasts from opening the journal to closing it.</summary>
/// <param name="Run">The run's fencing token, from 1.</param>
/// <param name="Nonce">A random number for the run. A copy of the journal repeats the tokens, but not the nonces.</param>
/// <param name="Records">How many records were durable.</param>
internal readonly record struct JournalPosition(long Run, long Nonce, long Records)
{
    public const int Bytes = 3 * sizeof(long);

    public static bool TryRead(ref WireReader reader, out JournalPosition position)
    {
        var isValid =
            reader.TryReadNumber(min: 0, out var run)
            & reader.TryReadInt64(out var nonce)
            & reader.TryReadNumber(min: 0, out var records);
        position = new(run, nonce, records);
        return isValid;
    }

    public void Write(ref WireWriter writer)
    {
        writer.WriteInt64(Run);
        writer.WriteInt64(Nonce);
        writer.WriteInt64(Records);
    }

    public override string ToString() => $"record {Records} of run {Run}";
}

/// <summary>A position with the signature of the journal's replica. Only that replica ever verifies it.</summary>
internal sealed record SignedPosition(JournalPosition Position, byte[] Signature)
{
    public const int Bytes = JournalPosition.Bytes + EnvelopeEncoding.SignatureBytes;

    /// <summary>Reads a position, or the zeroes that stand for none. The result does not refer to the input.</summary>
    public static bool TryRead(ref WireReader reader, out SignedPosition? signed)
    {
        signed = null;
        if (
            !JournalPosition.TryRead(ref reader, out var position)
            || !reader.TryReadBytes(EnvelopeEncoding.SignatureBytes, out var signature)
        )
            return false;
        if (position.Run == 0)
            return position == default && !signature.Span.ContainsAnyExcept((byte)0);
        signed = new(position, signature.ToArray());
        return true;
    }

    public static void Write(ref WireWriter writer, SignedPosition? signed)
    {
        (signed?.Position ?? default).Write(ref writer);
        writer.WriteBytes(signed?.Signature ?? new byte[EnvelopeEncoding.SignatureBytes]);
    }
}

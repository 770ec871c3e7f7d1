namespace OrleansPbft.Client;

/// <summary>Puts a value together that is too large for one result.</summary>
internal static class ValueParts
{
    /// <summary>The <see cref="ValuePart.Problem"/> of a value whose parts the replicas had dropped in each attempt.</summary>
    public const string TooBusy =
        "The value changes faster than it can be read. Keep what grows in a durable collection.";

    private const int MaxAttempts = 2;

    // Each read has a time-out from its start, so the parts of a large value must not all queue for a slow link.
    private const int MaxPartsInFlight = 4;

    /// <summary>Reads one value, and starts again if the replicas no longer have it.</summary>
    /// <param name="read">Gets the part at an offset. The digest is null for the first, and ties the others to it.</param>
    /// <returns>The whole value as one part.</returns>
    public static async Task<ValuePart> ReadAsync(
        Func<int, string?, CancellationToken, Task<ValuePart>> read,
        CancellationToken cancellationToken
    )
    {
        for (var attempt = 0; attempt < MaxAttempts; attempt++)
        {
            var first = await read(0, null, cancellationToken);
            if (first is not { Digest: not null, Bytes.Length: var step })
                return first;

            var whole = new byte[first.Length];
            first.Bytes.CopyTo(whole, 0);
            var options = new ParallelOptions
            {
                MaxDegreeOfParallelism = MaxPartsInFlight,
                CancellationToken = cancellationToken,
            };
            var isGone = false;
            await Parallel.ForAsync(1, 1 + ((whole.Length - 1) / step), options, async (index, stop) =>
            {
                if (Volatile.Read(ref isGone))
                    return;
                if (await read(index * step, first.Digest, stop) is { Bytes: { } part })
                    part.CopyTo(whole, index * step);
                else
                    Volatile.Write(ref isGone, true);
            });
            if (Digest.Of(whole).ToHex() == first.Digest)
                return first with { Bytes = whole };
        }

        return new(Bytes: null, Length: 0, Digest: null, TooBusy);
    }
}

namespace OrleansPbft.Core;

/// <summary>
/// Reads the stable state round and round, so that rot is found while the peers still have good copies.
/// </summary>
/// <remarks>
/// What it finds counts as <see cref="PageStore.Damage"/>, which <see cref="StateTransfer"/> repairs.
/// </remarks>
internal sealed class Scrubber(ReplicaContext context, PageStore pages) : ReplicaComponent(context)
{
    /// <summary>A round takes at most this many seconds, which is a day.</summary>
    private const int RoundSeconds = 86_400;

    private const int MinBytesPerSecond = 64 << 10;

    private Instant _stepAt;
    private long? _offset; // in the entries of all trees

    /// <summary>Takes a step each second. It has no timer, because an idle replica wakes for its heartbeats.</summary>
    public override void Poll()
    {
        if (Now < _stepAt)
            return;
        _stepAt = Now.Plus(TimeSpan.FromSeconds(1));
        if (Replica.IsFetchingState || Replica.StableState is not { } state)
            return;
        var size = state.Roots.Sum(static root => root.Size);
        var length = Math.Max(MinBytesPerSecond, (size / RoundSeconds) + 1);
        // The time of day says where to begin, so that restarts do not keep it from the end.
        var from = _offset ?? Context.Clock.WallTime.Microseconds / 1_000_000 % RoundSeconds * (size / RoundSeconds);
        Verify(state.Roots, from, from + length);
        _offset = from + length < size ? from + length : 0;
    }

    /// <summary>Reads the pages that have any of a range of bytes, counted from the first of these siblings.</summary>
    private void Verify(IEnumerable<PageReference> siblings, long from, long to)
    {
        foreach (var sibling in siblings)
        {
            if (from < sibling.Size && to > 0 && pages.Verify(sibling.Id) is { } page)
                Verify(page.References, from, to);
            (from, to) = (from - sibling.Size, to - sibling.Size);
        }
    }
}

namespace OrleansPbft.Core;

/// <summary>
/// Compares the stable state with its digest, range by range and round and round. So rot is found while the peers still
/// have good copies, and so are wrong rows that the storage's checksums have let through.
/// </summary>
/// <remarks>What it finds counts as <see cref="IStateStorage.Damage"/>, which <see cref="StateTransfer"/> repairs.</remarks>
internal sealed class Scrubber(ReplicaContext context) : ReplicaComponent(context)
{
    /// <summary>A round takes about this many seconds at most, which is a day.</summary>
    private const int RoundSeconds = 86_400;

    private const int MinBytesPerSecond = 64 << 10;

    private Instant _stepAt;
    private (byte Table, byte[] Key)? _next;

    /// <summary>It has no timer, because an idle replica wakes for its heartbeats.</summary>
    public override void Poll()
    {
        if (Now < _stepAt)
            return;
        _stepAt = Now.Plus(TimeSpan.FromSeconds(1));
        if (Replica.StableState is not { Ranges: var ranges } state)
            return;
        // The time of day says where to begin, so that restarts do not keep it from the end.
        var position = _next is var (table, key)
            ? ranges.TakeWhile(one => one.Table < table || (one.Table == table && !one.Keys.IsBelowEnd(key))).Count()
            : (int)(Context.Clock.WallTime.Microseconds / 1_000_000 % RoundSeconds * ranges.Length / RoundSeconds);
        var (bytesPerSecond, bytes) = (Math.Max(MinBytesPerSecond, state.Header.Bytes / RoundSeconds), 0L);
        for (; position < ranges.Length && bytes < bytesPerSecond; position++)
        {
            bytes += ranges[position].Size;
            if (ranges[position].Verify(ranges[position].TryRead(state.Rows)) is null)
                state.Storage.ReportDamage();
        }

        var next = ranges[position % ranges.Length];
        _next = (next.Table, next.Keys.From);
        _stepAt = Now.Plus(TimeSpan.FromSeconds(Math.Max(1, bytes / bytesPerSecond)));
    }
}

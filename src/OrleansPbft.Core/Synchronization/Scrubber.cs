namespace OrleansPbft.Core;

/// <summary>
/// Compares the stable state with its digest, range by range and round and round. So rot is found while the peers still
/// have good copies, and so are wrong rows that the storage's checksums have let through.
/// </summary>
/// <remarks>What it finds counts as <see cref="IStateStorage.Damage"/>, which <see cref="StateTransfer"/> repairs.</remarks>
internal sealed class Scrubber(ReplicaContext context, IStateStorage storage) : ReplicaComponent(context)
{
    /// <summary>A round takes about this many seconds at most, which is a day.</summary>
    private const int RoundSeconds = 86_400;

    private const int MinBytesPerSecond = 64 << 10;

    private Job<bool>? _check;
    private long _damage; // as counted when the check began
    private Instant _stepAt;
    private (byte Table, byte[] Key)? _next;

    /// <summary>It has no timer, because an idle replica wakes for its heartbeats.</summary>
    public override void Poll()
    {
        if (_check is null && Now >= _stepAt)
            StartCheck();
        if (_check is not { IsDone: true, Result: var isSound })
            return;
        _check = null;

        // If damage was counted meanwhile, its repair verifies all ranges, and may have replaced the rows that were read.
        if (!isSound && storage.Damage == _damage)
            storage.ReportDamage();
    }

    private void StartCheck()
    {
        _stepAt = Now.Plus(TimeSpan.FromSeconds(1));
        if (Replica.StableState is not { Ranges: var ranges } state)
            return;
        // The time of day says where to begin, so that restarts do not keep it from the end.
        var position = _next is var (table, key)
            ? ranges.TakeWhile(one => one.Table < table || (one.Table == table && !one.Keys.IsBelowEnd(key))).Count()
            : (int)(Context.Clock.WallTime.Microseconds / 1_000_000 % RoundSeconds * ranges.Length / RoundSeconds);
        var (bytesPerSecond, bytes) = (Math.Max(MinBytesPerSecond, state.Header.Bytes / RoundSeconds), 0L);
        var first = position;
        while (position < ranges.Length && bytes < bytesPerSecond)
            bytes += ranges[position++].Size;
        var due = ranges[first..position];
        _damage = storage.Damage;
        _check = Context.StartJob(state, rows => due.All(range => range.Verify(range.TryRead(rows)) is not null));

        var next = ranges[position % ranges.Length];
        _next = (next.Table, next.Keys.From);
        _stepAt = Now.Plus(TimeSpan.FromSeconds(Math.Max(1, bytes / bytesPerSecond)));
    }
}

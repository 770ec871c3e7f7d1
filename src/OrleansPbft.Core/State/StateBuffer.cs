using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>A checkpoint and the changes to all its tables since. It makes the next checkpoint. Not thread-safe.</summary>
internal sealed class StateBuffer
{
    /// <summary>How many waiting changes of a table one batch hashes, in a few milliseconds.</summary>
    private const int HashedByBatch = 2048;

    /// <inheritdoc cref="TableBuffer(StateSnapshot, int, long, Action)"/>
    public StateBuffer(StateSnapshot checkpoint, long cacheBytes = 1 << 20, Action? onDamage = null)
    {
        Checkpoint = checkpoint;
        Tables = [.. checkpoint.Header.Tables.Select((_, i) => new TableBuffer(checkpoint, i, cacheBytes, onDamage))];
    }

    public StateSnapshot Checkpoint { get; private set; }

    public ImmutableArray<TableBuffer> Tables { get; }

    public bool IsChanged => Tables.Any(static table => table.IsChanged);

    /// <inheritdoc cref="TableBuffer.ChangedWeight"/>
    public long ChangedWeight
    {
        get
        {
            var weight = 0L;
            foreach (var table in Tables)
                weight += table.ChangedWeight;
            return weight;
        }
    }

    /// <summary>Hashes what the remaining batches could not, so that the checkpoint is no long pause.</summary>
    public void PrepareCheckpoint(long batchesLeft)
    {
        foreach (var table in Tables)
            table.HashUntil(batchesLeft * HashedByBatch);
    }

    /// <summary>Returns the checkpoint that would follow now. It stays in memory until it is saved.</summary>
    /// <param name="rangeBytes">The <see cref="ProtocolOptions.RangeBytes"/>.</param>
    /// <exception cref="DamagedStateException">A range that must be split cannot be read.</exception>
    public StateSnapshot TakeSnapshot(SequenceNumber sequence, Instant time, in Digest configuration, int rangeBytes)
    {
        var changes = new ChangeSet([
            .. Tables
                .Select(static (table, i) => new WriteBatch((byte)i, table.CollectChanges()))
                .Where(static one => one.Rows.Length > 0),
        ]);
        var rows = new RowOverlay(changes.Tables, Checkpoint.Rows);
        var balancer = new RangeBalancer(rangeBytes, rows);
        ImmutableArray<StateRange> ranges = [.. Tables.SelectMany(table => table.ComputeRanges(balancer))];
        var header = new StateHeader(
            time,
            [
                .. Checkpoint.Header.Tables.Zip(Tables, static (named, table) =>
                    new StateHeader.Table(named.Name, table.Count, table.Size, table.Header)
                ),
            ]
        )
        {
            Previous = Checkpoint.Id,
            Changes = changes.Describe(),
            Index = ContentDescriptor.Of(StateRange.EncodeIndex(ranges)),
        };
        return new(
            new(sequence, header.ComputeDigest(configuration, sequence)),
            header,
            ranges,
            rows,
            Checkpoint.Storage
        )
        {
            Unsaved = (Checkpoint, changes),
        };
    }

    /// <summary>Goes on from the snapshot that was just taken.</summary>
    public void MoveTo(StateSnapshot checkpoint)
    {
        Invariant.Require(checkpoint.Header.Previous == Checkpoint.Id, "a checkpoint follows the one before it");
        Checkpoint = checkpoint;
        foreach (var table in Tables)
            table.MoveTo(checkpoint);
    }
}

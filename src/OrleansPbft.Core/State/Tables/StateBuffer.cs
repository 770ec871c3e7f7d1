namespace OrleansPbft.Core;

/// <summary>
/// The replicated state between two checkpoints: the tables of the last checkpoint (the base), plus their later changes
/// in memory. The next checkpoint is built from this buffer. Not thread-safe.
/// </summary>
/// <inheritdoc cref="TableBuffer(StateSnapshot, int, long, Action)" path="/param"/>
internal sealed class StateBuffer(StateSnapshot checkpoint, long cacheBytes = 1 << 20, Action? onDamage = null)
{
    public StateSnapshot Checkpoint { get; private set; } = checkpoint;

    public ImmutableArray<TableBuffer> Tables { get; } =
    [.. checkpoint.Header.Tables.Select((_, i) => new TableBuffer(checkpoint, i, cacheBytes, onDamage))];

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

    /// <summary>
    /// The builder of the checkpoint whose changes <see cref="Seal"/> has frozen, and whose digest is not computed yet;
    /// null if there is none.
    /// </summary>
    public CheckpointBuilder? Sealed { get; private set; }

    /// <summary>
    /// Freezes the changes so far, and returns a builder that makes a checkpoint of them. Later changes belong to the
    /// following checkpoint, so execution can continue while the builder computes the digest.
    /// </summary>
    public CheckpointBuilder Seal(SequenceNumber sequence, Instant time, in Digest configuration, int rangeBytes)
    {
        Sealed = Capture(sequence, time, configuration, rangeBytes);
        foreach (var table in Tables)
            table.Seal();
        return Sealed;
    }

    /// <summary>Returns the checkpoint that would follow now. It stays in memory until it is saved.</summary>
    /// <param name="rangeBytes">The size above which a range is split (<see cref="ProtocolOptions.RangeBytes"/>).</param>
    /// <exception cref="DamagedStateException">
    /// A <see cref="StateRange"/> has grown so large that it must be split, but cannot be read.
    /// </exception>
    public StateSnapshot TakeSnapshot(SequenceNumber sequence, Instant time, in Digest configuration, int rangeBytes) =>
        Capture(sequence, time, configuration, rangeBytes).Build(Checkpoint.Rows);

    /// <summary>
    /// Makes <paramref name="checkpoint"/> the new base. It must be the result of the sealed builder or, if nothing is
    /// sealed, the snapshot that was just taken.
    /// </summary>
    public void MoveTo(StateSnapshot checkpoint)
    {
        Invariant.Require(checkpoint.Header.Previous == Checkpoint.Id, "a checkpoint follows the one before it");
        foreach (var table in Tables)
        {
            if (Sealed is null)
                table.Seal();
            table.MoveTo(checkpoint);
        }

        (Checkpoint, Sealed) = (checkpoint, null);
    }

    private CheckpointBuilder Capture(SequenceNumber sequence, Instant time, in Digest configuration, int rangeBytes)
    {
        Invariant.Require(Sealed is null, "one checkpoint is computed at a time");
        var tables = Checkpoint.Header.Tables.Zip(Tables, static (named, table) =>
            new StateHeader.Table(named.Name, table.Count, table.Size, table.Header)
        );
        return new(
            Checkpoint,
            sequence,
            new(time, [.. tables]),
            [.. Tables.Select(static table => table.CollectChanges())],
            configuration,
            rangeBytes
        );
    }
}

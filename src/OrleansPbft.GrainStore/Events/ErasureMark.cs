namespace OrleansPbft.GrainStore;

/// <summary>
/// The transaction in which a grain has last erased its history. No client gets the grain's earlier stream items, calls of
/// observers, or entries of the ledger. Those are mixed with the copies of other grains, so they are hidden when they are read.
/// </summary>
/// <remarks>The transaction's own copies stay, so that it can announce the erasure, and has a receipt.</remarks>
internal readonly struct ErasureMark(ServiceState state, GrainPath grain)
{
    private const string Name = GrainMetadata.Erasure;

    /// <summary>The first position of that transaction; null if there was none since FormatVersion 2.</summary>
    /// <remarks>An import keeps it only for the publishers of failed items.</remarks>
    public EventPosition? Position =>
        new GrainMetadata(state, grain).Find(Name) is { } stored ? state.Decode(Formats.PositionText, stored) : null;

    /// <summary>Reads the position in a row of <see cref="GrainMetadata"/>; null if it has none.</summary>
    public static EventPosition? FindIn(ReadOnlyMemory<byte> row) =>
        GrainMetadata.Find(row, Name) is { } stored ? Formats.PositionText.Decode(stored) : null;

    public void Set(in OperationContext operation) => Set(new EventPosition(operation.Sequence, operation.Position, 0));

    public void Set(EventPosition position) =>
        new GrainMetadata(state, grain).Set(Name, state.Encode(Formats.PositionText, position));
}

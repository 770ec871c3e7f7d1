namespace OrleansPbft.GrainStore;

/// <summary>
/// The transaction in which a grain has last erased its history. No client gets the grain's earlier stream items, calls of
/// observers, or entries of the ledger. Those are mixed with the copies of other grains, so they are hidden when they are read.
/// </summary>
/// <remarks>The transaction's own copies stay, so that it can announce the erasure, and has a receipt.</remarks>
internal readonly struct ErasureMark(ServiceState state, GrainPath grain)
{
    private const string Name = "erasure";

    /// <summary>The first position of that transaction; null if there was none since FormatVersion 2, or since an import.</summary>
    public EventPosition? Position =>
        new GrainMetadata(state, grain).Find(Name) is { } stored ? state.Decode(Formats.PositionText, stored) : null;

    public void Set(in OperationContext operation) =>
        new GrainMetadata(state, grain).Set(
            Name,
            state.Encode(Formats.PositionText, new EventPosition(operation.Sequence, operation.Position, 0))
        );
}

namespace OrleansPbft;

/// <summary>Everything that an operation may use besides the state. It is the same on every replica.</summary>
/// <param name="Client">Who asked.</param>
/// <param name="Timestamp">The agreed time: later than that of every batch before it.</param>
/// <param name="Sequence">n of the batch.</param>
/// <param name="Position">The operation's index in its batch, counted through all requests, from 0.</param>
/// <param name="Seed">64 bits that differ for every operation. A faulty primary can influence them.</param>
public readonly record struct OperationContext(
    ClientId Client,
    Instant Timestamp,
    SequenceNumber Sequence,
    int Position,
    ulong Seed
)
{
    /// <summary>True if the state had reached its quota when this batch began.</summary>
    internal bool IsStateFull { get; init; }
}

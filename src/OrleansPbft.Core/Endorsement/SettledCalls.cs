namespace OrleansPbft.Core;

/// <summary>The agreed outcomes of the calls in the batch that is being executed, by position.</summary>
/// <param name="Outcomes">See <see cref="BatchOutcome.Outcomes"/>.</param>
/// <param name="Failure">The status of the call after the outcomes; null if that call does not fail.</param>
/// <param name="Own">This replica's trial, as far as it has the same outcomes. Their rows need no decoding.</param>
internal sealed record SettledCalls(
    ImmutableArray<ReadOnlyMemory<byte>> Outcomes,
    ExecutionStatus? Failure,
    ReadOnlyMemory<TriedCall> Own
)
{
    public static SettledCalls None { get; } = new([], Failure: null, Own: default);

    public bool HasOutcome(int position) => position < Outcomes.Length && !Outcomes[position].IsEmpty;

    public ExecutionStatus? FailureAt(int position) => position == Outcomes.Length ? Failure : null;

    public bool IsSettled(int position) => HasOutcome(position) || FailureAt(position) is not null;
}

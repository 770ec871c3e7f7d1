namespace OrleansPbft.Core;

/// <summary>While the state is at <see cref="ProtocolOptions.MaxStateMiB"/>, no operation may enlarge it.</summary>
internal static class StateQuota
{
    /// <summary>The error message for a refused operation.</summary>
    public const string Refusal =
        "The state has reached its quota, and this call would make it larger. Reads and deletions work. Delete something, or have MaxStateMiB raised.";

    /// <exception cref="OperationRejectedException">The state is full, and has grown.</exception>
    public static void Require(in OperationContext context, long sizeBefore, long size)
    {
        if (context.IsStateFull && size > sizeBefore)
            throw new OperationRejectedException(Refusal);
    }
}

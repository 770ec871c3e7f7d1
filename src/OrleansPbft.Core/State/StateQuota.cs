namespace OrleansPbft.Core;

/// <summary>While the state is at <see cref="ProtocolOptions.MaxStateMiB"/>, no operation may enlarge it.</summary>
/// <remarks>
/// The configuration and the list of clients are exempt, so that the members can raise the quota. They have limits of
/// their own, as has the ledger.
/// </remarks>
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

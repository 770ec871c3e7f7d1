namespace OrleansPbft.Core;

/// <summary>While the state is at <see cref="ProtocolOptions.MaxStateMiB"/>, or a member at its <see cref="MemberQuota"/>, no operation may enlarge it.</summary>
/// <remarks>
/// The configuration and the list of clients are exempt, so that the members can raise the quota. They have limits of
/// their own, as has the ledger.
/// </remarks>
internal static class StateQuota
{
    /// <summary>The error message for an operation that would enlarge a state at its quota.</summary>
    public static string Refusal => new BuiltInError("state-full").ToString();

    /// <summary>The part of a limit that data may fill which nobody has asked to store. The rest stays free for calls.</summary>
    public static long NearLimit(long limit) => limit - (limit / 10);

    /// <summary>Makes the error message for a grain call that finds the state full.</summary>
    /// <param name="consequence">Stands between the limit that was reached, and the option that raises it.</param>
    public static string Describe(in OperationContext context, string consequence) =>
        context.Quota?.IsAtLimit(context.Member) == true
            ? $"The member {context.Member} has used its share of the state's quota, {consequence}, or have MaxStateMiB or MaxMemberMiB raised."
            : $"The state has reached its quota, {consequence}, or have MaxStateMiB raised.";

    /// <exception cref="OperationRejectedException">The state is full, and has grown.</exception>
    public static void Require(in OperationContext context, long sizeBefore, long size)
    {
        if (context.IsStateFull && size > sizeBefore)
            throw context.Quota?.IsAtLimit(context.Member) == true
                ? BuiltInError.Reject("member-share-full", context.Member)
                : BuiltInError.Reject("state-full");
    }
}

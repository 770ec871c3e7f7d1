namespace OrleansPbft.Lifecycle.Tests;

/// <summary>The outside system that the handlers of the outbox call. A payment's terms say how it responds.</summary>
/// <param name="record">Gets each call, unless the payment was sent to all members.</param>
internal sealed class Bank(Action<string> record)
{
    /// <summary>The bank answers at once.</summary>
    public const string Prompt = "prompt";

    /// <summary>The bank refuses at once.</summary>
    public const string Uncovered = "uncovered";

    /// <summary>The bank answers when its gate is open.</summary>
    public const string Slow = "slow";

    /// <summary>
    /// Followed by a member's name, for a payment that is sent to all members. The bank answers that member at once,
    /// and the others when its gate is open.
    /// </summary>
    public const string PromptOnlyFor = "prompt only for ";

    public Gate Gate { get; } = new();

    public static string DescribeCall(string terms, string sale, Guid id, string member) =>
        $"{terms} {sale} as {id} by {member}";

    /// <summary>
    /// Drops the repetitions of slow calls, because an interrupted handler must run again. The answers to all other
    /// calls are committed before a silo stops, so those calls must not be repeated.
    /// </summary>
    public static IEnumerable<string> WithoutAllowedRepetitions(IEnumerable<string> calls) =>
        calls
            .GroupBy(static call => call.StartsWith(Slow, StringComparison.Ordinal))
            .SelectMany(static group => group.Key ? group.Distinct() : group);

    public async Task PayAsync(string sale, string terms, OutboxContext context)
    {
        if (!terms.StartsWith(PromptOnlyFor, StringComparison.Ordinal))
            record(DescribeCall(terms, sale, context.Id, context.Member));
        if (terms == Uncovered)
            throw new OutboxRefusedException("No funds.");
        if (terms != Prompt && terms != PromptOnlyFor + context.Member)
            await Gate.PassAsync(context.CancellationToken);
    }
}

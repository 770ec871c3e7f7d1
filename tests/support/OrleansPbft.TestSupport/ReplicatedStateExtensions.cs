using OrleansPbft.Core;

namespace OrleansPbft.Tests;

internal static class ReplicatedStateExtensions
{
    /// <summary>Runs one operation of a built-in service as a request or read of its own, without a session.</summary>
    public static byte[] RunBuiltIn(
        this ReplicatedState state,
        ReadOnlySpan<byte> operation,
        in OperationContext context,
        bool isRead
    )
    {
        using var culture = CommonCulture.Enter();
        var runner = new OperationRunner(state.Options, [.. state.Services], state.ReportFailure);
        runner.Begin(operations: 1);
        runner.Run(operation, context, isRead);
        state.Commit();
        return runner.End(out _);
    }
}

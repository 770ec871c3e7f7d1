using System.Text;

namespace OrleansPbft.Simulator.Checkers;

/// <summary>The expected result of one operation.</summary>
/// <param name="Outcome">
/// The service's outcome, or <see cref="KeyValueStatus.None"/> if it must refuse the operation.
/// </param>
/// <param name="Version">The version in the result.</param>
/// <param name="Value">The value in the result.</param>
internal sealed record ModelResult(KeyValueStatus Outcome, long Version = 0, string Value = "")
{
    public static ModelResult Rejected { get; } = new(KeyValueStatus.None);

    /// <summary>Decodes an actual result. Null if it is not valid.</summary>
    public static ModelResult? Of(in OperationResult actual)
    {
        if (actual.Status != ExecutionStatus.Done)
            return Rejected;
        return KeyValueResult.TryRead(actual.Data, out var result)
            ? new(result.Status, result.Version, Encoding.UTF8.GetString(result.Value.Span))
            : null;
    }

    /// <summary>Says how <paramref name="actual"/> differs from this. Null if it does not.</summary>
    public string? Differs(in OperationResult actual)
    {
        var isRejected = Outcome == KeyValueStatus.None;
        if (isRejected || actual.Status != ExecutionStatus.Done)
        {
            return isRejected && actual.Status == ExecutionStatus.Rejected ? null : $"{actual.Status}, expected {this}";
        }

        if (!KeyValueResult.TryRead(actual.Data, out var result))
            return "a result that makes no sense";
        var value = Encoding.UTF8.GetString(result.Value.Span);
        return result.Status == Outcome && result.Version == Version && value == Value
            ? null
            : $"{new ModelResult(result.Status, result.Version, value)}, expected {this}";
    }

    public override string ToString() =>
        Outcome == KeyValueStatus.None
            ? "a refusal"
            : $"{Outcome} version {Version} '{WorkloadOperation.Shorten(Value)}'";
}

using System.Text;
using System.Text.Json;
using OrleansPbft.Services;

namespace OrleansPbft.Client;

/// <summary>
/// The final results of a <see cref="SignedCall"/>. Each has the status <see cref="ExecutionStatus.Done"/>, also a
/// failure. A relay can provoke any other status, and submit the token again afterwards.
/// </summary>
internal static class SignedOutcome
{
    public static ReadOnlyMemory<byte> Expired { get; } = """{"outcome":"expired"}"""u8.ToArray();

    public static ReadOnlyMemory<byte> Conflict { get; } = """{"outcome":"conflict"}"""u8.ToArray();

    private static ReadOnlySpan<byte> BeforeValue => """{"outcome":"returned","value":"""u8;

    public static byte[] Returned(ReadOnlySpan<byte> json) => [.. BeforeValue, .. json, (byte)'}'];

    /// <param name="reason">The data of the result that an ordinary call would have had.</param>
    public static byte[] Failed(ReadOnlySpan<byte> reason, int maxBytes)
    {
        var (message, details) = GrainClient.SplitDetails(Encoding.UTF8.GetString(reason));
        using var buffer = JsonBuffer.Rent();
        buffer.Writer.WriteStartObject();
        buffer.Writer.WriteString("outcome"u8, "failed"u8);
        buffer.Writer.WriteString("message"u8, reason.IsEmpty ? "The call failed. Nothing changed." : message);
        if (details is not null)
        {
            buffer.Writer.WritePropertyName("exception"u8);
            buffer.Writer.WriteRawValue(details);
        }

        buffer.Writer.WriteEndObject();
        return buffer.Written.Length <= maxBytes || reason.IsEmpty ? buffer.Written.ToArray() : Failed([], maxBytes);
    }

    /// <summary>Gets the JSON that the method has returned; false for any other outcome.</summary>
    public static bool TryGetValue(ReadOnlyMemory<byte> outcome, out ReadOnlyMemory<byte> json)
    {
        var hasReturned = outcome.Length > BeforeValue.Length && outcome.Span.StartsWith(BeforeValue);
        json = hasReturned ? outcome[BeforeValue.Length..^1] : default;
        return hasReturned;
    }

    /// <summary>Converts a proven outcome to the result of an ordinary call.</summary>
    /// <exception cref="PbftException">The token has expired, or another call has spent its id.</exception>
    public static OperationResult ToResult(ReadOnlyMemory<byte> outcome)
    {
        if (TryGetValue(outcome, out var json))
            return new(ExecutionStatus.Done, json);
        if (outcome.Span.SequenceEqual(Expired.Span))
            throw new PbftCallExpiredException(
                "The signed call has expired. It changed nothing, and never will, so you can make it again. If that was too soon, check this machine's clock."
            );
        if (outcome.Span.SequenceEqual(Conflict.Span))
            throw new PbftCallIdConflictException(
                "This key has spent the call's id on another call. Choose a new id only for a new call."
            );
        var failure = JsonElement.Parse(outcome.Span);
        var details = failure.TryGetProperty("exception", out var thrown)
            ? GrainClient.DetailsSeparator + thrown.GetRawText()
            : "";
        return new(
            ExecutionStatus.Rejected,
            Encoding.UTF8.GetBytes(failure.GetProperty("message").GetString() + details)
        );
    }
}

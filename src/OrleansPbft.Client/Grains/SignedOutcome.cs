namespace OrleansPbft.Client;

/// <summary>
/// The final results of a <see cref="SignedCall"/>. Even a failure has the status <see cref="ExecutionStatus.Done"/>. A
/// relay can provoke any other status, and submit the token again afterwards.
/// </summary>
internal static class SignedOutcome
{
    /// <summary>The most bytes that <see cref="Repeated"/> adds.</summary>
    public const int RepetitionBytes = 32;

    public static ReadOnlyMemory<byte> Expired { get; } = """{"outcome":"expired"}"""u8.ToArray();

    public static ReadOnlyMemory<byte> Conflict { get; } = """{"outcome":"conflict"}"""u8.ToArray();

    private static ReadOnlySpan<byte> BeforeValue => """{"outcome":"returned","value":"""u8;

    private static ReadOnlySpan<byte> BeforeMessage => """{"outcome":"failed","message":"""u8;

    private static ReadOnlySpan<byte> BeforeTime => ""","ranAt":"""u8;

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

    /// <summary>Marks a stored outcome, whose new receipt could otherwise pass for a second run of the call.</summary>
    public static byte[] Repeated(ReadOnlySpan<byte> outcome, Instant ranAt) =>
        [.. outcome[..^1], .. BeforeTime, .. ServiceJson.Encode(ranAt.Microseconds), (byte)'}'];

    /// <returns>The result is that of an ordinary call. The time is null unless the outcome is <see cref="Repeated"/>.</returns>
    /// <exception cref="InvalidDataException">The outcome has an unknown format.</exception>
    public static (SignedCallStatus Kind, OperationResult Result, Instant? RanAt) Read(ReadOnlyMemory<byte> outcome)
    {
        Instant? ranAt = null;
        // A member of that name within the value has at least two braces after it.
        if (
            outcome.Span is [.. var members, (byte)'}']
            && members.TrimEnd("0123456789"u8) is var head
            && head.EndsWith(BeforeTime)
            && Utf8Parser.TryParse(members[head.Length..], out long microseconds, out _)
        )
        {
            ranAt = new(microseconds);
            outcome = (byte[])[.. head[..^BeforeTime.Length], (byte)'}'];
        }

        if (outcome.Length > BeforeValue.Length && outcome.Span.StartsWith(BeforeValue))
            return (SignedCallStatus.Returned, new(ExecutionStatus.Done, outcome[BeforeValue.Length..^1]), ranAt);
        var (kind, reason) = outcome.Span switch
        {
            var json when json.StartsWith(BeforeMessage) => (SignedCallStatus.Failed, ReadReason(json)),
            var json when json.SequenceEqual(Expired.Span) => (
                SignedCallStatus.Expired,
                "This token expired before it ran."
            ),
            var json when json.SequenceEqual(Conflict.Span) => (
                SignedCallStatus.Conflict,
                "Another call has spent the id."
            ),
            _ => throw new InvalidDataException("The call's outcome has an unknown format. Use a newer release."),
        };
        return (kind, new(ExecutionStatus.Rejected, Encoding.UTF8.GetBytes(reason)), ranAt);
    }

    /// <summary>Converts a proven outcome to the result of an ordinary call.</summary>
    /// <exception cref="PbftException">The token has expired, or another call has spent its id.</exception>
    public static OperationResult ToResult(ReadOnlyMemory<byte> outcome, string id) =>
        Read(outcome) switch
        {
            { Kind: SignedCallStatus.Expired } => throw new PbftCallExpiredException(
                id,
                $"This token has expired, and will never run. Another token with the same id may still run, so make the call again with the same id, {id}. If the token expired too soon, check this machine's clock."
            ),
            { Kind: SignedCallStatus.Conflict } => throw PbftCallIdConflictException.Of(id),
            var read => read.Result,
        };

    private static string ReadReason(ReadOnlySpan<byte> outcome)
    {
        var failure = JsonElement.Parse(outcome);
        var details = failure.TryGetProperty("exception", out var thrown)
            ? GrainClient.DetailsSeparator + thrown.GetRawText()
            : "";
        return failure.GetProperty("message").GetString() + details;
    }
}

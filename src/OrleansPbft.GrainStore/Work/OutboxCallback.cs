namespace OrleansPbft.GrainStore;

/// <summary>
/// The result of a request of the outbox, on its way back to the grain. The callback is retried
/// until it succeeds.
/// </summary>
/// <param name="Answers">The equal answers that decided the request; empty if it expired or the members disagreed.</param>
internal sealed record OutboxCallback(
    string Grain,
    string Key,
    string Name,
    long Due,
    EventPosition Position,
    Guid Id,
    AnswerStatus Status,
    StoredAnswer[] Answers,
    int Failures = 0
) : QueuedWork(Grain, Key, Name, Due, Position, null)
{
    public override OperationEffects Effects => OperationEffects.ChangedOutbox;

    public override string Describe() => "callback of the outbox";

    public override ScheduledWork AfterFailure(Instant now, string error) =>
        (this with { Failures = Failures + 1 }).BackOff(now, Failures);
}

/// <summary>The stored form of the public <c>OutboxStatus</c>, with the same values.</summary>
internal enum AnswerStatus
{
    Answered,
    Refused,
    Expired,
    Disagreed,
    AnswerUnusable,
    Cancelled,
}

/// <summary>A member's answer that the replicas have accepted.</summary>
/// <param name="Error">The reason for the status; null if the member has answered with the value.</param>
internal sealed record StoredAnswer(string Member, AnswerStatus Status, Payload Value, string? Error)
    : IStoredRecord<StoredAnswer>
{
    public static RecordFormat<AnswerStatus> StatusFormat { get; } =
        Formats.AsName<AnswerStatus>(["Answered", "Refused", "Expired", "Disagreed", "AnswerUnusable", "Cancelled"]);

    public static StoredAnswer Map(ref RecordCodec c, StoredAnswer? r) =>
        new(
            c.Of("member"u8, r?.Member),
            c.Of("status"u8, r?.Status, StatusFormat),
            c.Of("value"u8, r?.Value),
            c.Of("error"u8, r?.Error)
        )
        {
            IsJson = c.Of("isJson"u8, r?.IsJson, Presence.Optional),
        };

    /// <summary>
    /// True if the value is the member's JSON in the stored form. No type has checked it, because an upgrade had
    /// removed the callback.
    /// </summary>
    public bool IsJson { get; init; }

    /// <exception cref="JsonException">The text is not JSON.</exception>
    public static StoredAnswer FromJson(string member, ReadOnlySpan<byte> json) =>
        new(member, AnswerStatus.Answered, new(StoredForm.FromJson(json)), Error: null) { IsJson = true };
}

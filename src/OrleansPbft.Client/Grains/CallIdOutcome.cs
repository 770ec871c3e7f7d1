namespace OrleansPbft;

/// <summary>What the replicas have recorded under a call id (see <c>pbft docs retries</c>).</summary>
public sealed record CallIdOutcome
{
    [JsonConstructor]
    internal CallIdOutcome(string id, CallIdStatus status, int retentionSeconds)
    {
        Id = id;
        Status = status;
        RetentionSeconds = retentionSeconds;
    }

    /// <summary>The id that was asked for.</summary>
    public string Id { get; internal init; }

    /// <summary>How the call has ended, if that is recorded.</summary>
    public CallIdStatus Status { get; internal init; }

    /// <summary>For how long after a call the replicas keep its id at least.</summary>
    public int RetentionSeconds { get; internal init; }

    /// <summary>What the method has returned, as JSON; null for nothing.</summary>
    [JsonInclude]
    public JsonElement? Result { get; internal init; }

    /// <summary>The message of the failure; null if the call has not failed.</summary>
    [JsonInclude]
    public string? Reason { get; internal init; }

    /// <summary>
    /// True if <see cref="Result"/> and <see cref="Reason"/> are left out. The asker may learn only the status, or the
    /// result was too large to keep or to send.
    /// </summary>
    [JsonInclude]
    public bool IsAbridged { get; internal init; }

    /// <summary>Describes the outcome in a few sentences, without its result.</summary>
    /// <returns>A text for people, which may change in any release.</returns>
    public override string ToString() =>
        Status switch
        {
            CallIdStatus.Done => $"The call with the id {Id} is done.",
            CallIdStatus.Failed => $"The call with the id {Id} has failed, and has changed nothing. {Reason}".TrimEnd(),
            _ => string.Create(
                CultureInfo.InvariantCulture,
                $"No outcome is recorded under the id {Id} for this caller, which is the asker unless the question names a client. The call may still run. It may also have run long ago, because ids are kept for {(RetentionSeconds < 7200 ? $"{RetentionSeconds} s" : $"{RetentionSeconds / 3600} hours")}."
            ),
        };
}

/// <summary>How the call with an id has ended.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<CallIdStatus>))]
public enum CallIdStatus
{
    /// <summary>The id has no record. That proves nothing: the call may still run, or its record may have expired.</summary>
    NotRecorded,

    /// <summary>The call has run once, and has returned.</summary>
    Done,

    /// <summary>The call has failed for good, and has changed nothing.</summary>
    Failed,
}

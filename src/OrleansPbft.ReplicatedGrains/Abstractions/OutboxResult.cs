namespace OrleansPbft;

/// <summary>How a request of the outbox has ended.</summary>
public enum OutboxStatus
{
    /// <summary>The member has answered, or f + 1 members have given the same answer.</summary>
    Answered,

    /// <summary>The member has refused, or f + 1 members have refused with the same reason.</summary>
    Refused,

    /// <summary>
    /// The deadline has passed, or the member has left the cluster. The member may nevertheless have carried out the
    /// request.
    /// </summary>
    Expired,

    /// <summary>The members have answered so differently that no f + 1 can agree.</summary>
    Disagreed,

    /// <summary>
    /// The member's handler has succeeded, so the request was carried out. But the answer cannot be delivered, for
    /// example because it exceeds 16 KiB.
    /// </summary>
    AnswerUnusable,

    /// <summary>
    /// The member's operator has ended the request, or the operators of f + 1 members have. The handler may
    /// nevertheless have carried out the request.
    /// </summary>
    Cancelled,
}

/// <summary>The outcome of an outbox request, which the grain's callback receives once.</summary>
/// <typeparam name="TAnswer">The type of the answer.</typeparam>
public sealed record OutboxResult<TAnswer>
{
    [JsonConstructor]
    internal OutboxResult(Guid id, OutboxStatus status, TAnswer? answer, string? error, IReadOnlyList<string> members)
    {
        Id = id;
        Status = status;
        Answer = answer;
        Error = error;
        Members = members;
    }

    /// <summary>The id of the request. The member's handler saw the same id.</summary>
    public Guid Id { get; }

    /// <summary>How the request ended.</summary>
    public OutboxStatus Status { get; }

    /// <summary>The answer; the default value unless the status is <see cref="OutboxStatus.Answered"/>.</summary>
    public TAnswer? Answer { get; }

    /// <summary>
    /// The reason if the status is <see cref="OutboxStatus.Refused"/>, <see cref="OutboxStatus.AnswerUnusable"/> or
    /// <see cref="OutboxStatus.Cancelled"/>; otherwise null. It is the reason of the first of <see cref="Members"/>.
    /// </summary>
    public string? Error { get; }

    /// <summary>The names of the members that reported this outcome; empty if the request expired or the members disagreed.</summary>
    public IReadOnlyList<string> Members { get; }
}

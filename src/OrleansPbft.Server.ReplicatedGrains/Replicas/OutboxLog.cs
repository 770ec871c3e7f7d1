namespace OrleansPbft.Server;

/// <summary>The log messages of the <see cref="OutboxWorker"/>.</summary>
internal static partial class OutboxLog
{
    /// <summary>An attempt at an outbox request has failed. Each handler logs three entries, and then one every 10 s.</summary>
    [LoggerMessage(
        1410,
        LogLevel.Warning,
        "Attempt {Attempt} of the request {Request} {Id} of the outbox has failed. It is retried while it waits.{Suppressed}"
    )]
    public static partial void OutboxAttemptFailed(
        this ILogger log,
        Exception reason,
        string request,
        Guid id,
        int attempt,
        string suppressed
    );

    /// <summary>
    /// A handler completed an outbox request that had expired, been ended or been answered. The grain may not know what
    /// the handler did.
    /// </summary>
    [LoggerMessage(
        1411,
        LogLevel.Warning,
        "The request {Request} {Id} of the outbox was handled, but no longer waited. It has expired, the operator has ended it, or an earlier answer was accepted"
    )]
    public static partial void OutboxAnswerLate(this ILogger log, string request, Guid id);

    /// <summary>A handler has succeeded, but its answer cannot be delivered. The grain receives <c>AnswerUnusable</c>.</summary>
    [LoggerMessage(
        1412,
        LogLevel.Warning,
        "The request {Request} {Id} of the outbox was carried out, but its grain cannot get the answer. {Reason}"
    )]
    public static partial void OutboxAnswerUnusable(this ILogger log, string request, Guid id, string reason);

    /// <summary>The silo of a restored local cluster or of a rehearsal has started, and holds its outbox.</summary>
    [LoggerMessage(1413, LogLevel.Warning, "No request of the outbox runs. {Reason}")]
    public static partial void OutboxHeld(this ILogger log, string reason);
}

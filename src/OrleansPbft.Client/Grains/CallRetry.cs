namespace OrleansPbft.Client;

/// <summary>Retries a call until its outcome is known, or throws <see cref="PbftOutcomeUnknownException"/>.</summary>
internal static class CallRetry
{
    /// <summary>No attempt begins later than this after the first, because it is the shortest retention of ids.</summary>
    private static readonly TimeSpan Period = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan[] Delays =
    [
        TimeSpan.FromMilliseconds(200),
        TimeSpan.FromSeconds(1),
        TimeSpan.FromSeconds(5),
    ];

    /// <summary>Retries until an attempt has a final result, or until further attempts are not worthwhile.</summary>
    /// <param name="id">Null for a call that is not safe to repeat. It is attempted once.</param>
    public static Task<T> RunAsync<T>(
        string? id,
        Func<Task<T>> attempt,
        TimeProvider time,
        CancellationToken cancellationToken
    )
    {
        return id is null ? attempt() : RepeatAsync();

        async Task<T> RepeatAsync()
        {
            var began = time.GetTimestamp();
            for (var retries = 0; ; retries++)
            {
                try
                {
                    return await attempt().ConfigureAwait(false);
                }
                catch (PbftException failure) when (!failure.IsFinal)
                {
                    if (
                        retries == Delays.Length
                        || !IsTransient(failure)
                        || time.GetElapsedTime(began) + Delays[retries] > Period
                    )
                        throw ToUnknown(id, failure);
                }

                await Task.Delay(Delays[retries], time, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Describes the failure of one attempt, which says nothing about the other attempts with its id.</summary>
    public static PbftOutcomeUnknownException ToUnknown(string id, Exception failure) =>
        failure as PbftOutcomeUnknownException
        ?? new(
            id,
            $"The outcome of the call with the id {id} is unknown: it may have run, or may still run. Repeat it with the same id. "
                + $"This is how the last attempt ended: {failure.Message}",
            failure
        );

    /// <summary>False if the next attempt would fail alike, or would cost the replicas another call that hangs.</summary>
    private static bool IsTransient(Exception? failure) =>
        failure switch
        {
            PbftOutcomeUnknownException => IsTransient(failure.InnerException),
            PbftOperationException refused => refused.Status == ExecutionStatus.NotExecuted,
            PbftRefusedException refused => refused.StatusCode == (int)HttpStatusCode.TooManyRequests,
            InvalidDataException => false, // a relay was caught lying
            ArgumentException
            or PbftIndexNotReadyException
            or PbftMigrationPendingException
            or PbftNotListedException
            or PbftFaultyClusterException => false,
            _ => true,
        };
}

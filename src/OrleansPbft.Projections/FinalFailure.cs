using Microsoft.Data.Sqlite;

namespace OrleansPbft.Projections;

/// <summary>A failure of a projection that only a person can repair, so that waiting is of no use.</summary>
/// <param name="Step">The number of the step that has failed.</param>
internal sealed record FinalFailure(long Step, Exception Cause)
{
    /// <summary>False for an outage, an overload, a lock and a migration, which end by themselves.</summary>
    public static bool IsFinal(Exception failure) =>
        failure switch
        {
            PbftNotListedException or PbftOperationException { Status: ExecutionStatus.Rejected } => true,
            PbftRefusedException refusal => refusal.StatusCode is < 500 and not (408 or 429),
            PbftException or ObjectDisposedException => false,
            SqliteException sqlite => sqlite.SqliteErrorCode is not (5 or 6), // busy, locked
            DbException database => !database.IsTransient,
            _ when failure.InnerException
                    is DbException
                        or PbftException
                        or TimeoutException
                        or { InnerException: DbException } => IsFinal(failure.InnerException!),
            InvalidOperationException or ArgumentException or NotSupportedException or OperationRejectedException =>
                true,
            _ => failure
                is UnauthorizedAccessException
                    or FileNotFoundException
                    or DirectoryNotFoundException
                    or InvalidDataException
                    or FormatException,
        };
}

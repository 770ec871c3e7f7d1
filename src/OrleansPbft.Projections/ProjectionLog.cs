namespace OrleansPbft.Projections;

/// <summary>The log entries of projections (docs/reference/telemetry.md).</summary>
internal static partial class ProjectionLog
{
    [LoggerMessage(4101, LogLevel.Error, "The projection {Name} is stalled. It will retry, and skips no changes.")]
    public static partial void Failed(this ILogger log, Exception reason, string name);

    /// <summary>A projection fills its tables.</summary>
    [LoggerMessage(
        4102,
        LogLevel.Information,
        "The projection {Name} fills its tables from the current state, because {Reason}"
    )]
    public static partial void Filling(this ILogger log, string name, string reason);

    [LoggerMessage(
        4103,
        LogLevel.Warning,
        "The projection {Name} has set aside a {RowType} of {Grain}, and now has {Count} such rows. {Reason}"
    )]
    public static partial void RowRefused(
        this ILogger log,
        string name,
        string rowType,
        GrainPath grain,
        long count,
        string reason
    );

    /// <summary>The table of a projection's removed mapping still exists. The entry has the command that drops it.</summary>
    [LoggerMessage(4104, LogLevel.Warning, "The projection {Name} has left a table behind. {Advice}")]
    public static partial void TableUnmapped(this ILogger log, string name, string advice);
}

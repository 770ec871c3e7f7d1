namespace OrleansPbft.Circles;

internal enum HostState
{
    Starting,

    /// <summary>The host reads all rows from the cluster.</summary>
    Restoring,

    Running,

    /// <summary>The host waits for the approvals of its next charter, or writes the rows under it.</summary>
    Renewing,

    /// <summary>The host confirms nothing until its operator has solved the <see cref="CircleStatus.Problem"/>.</summary>
    Stopped,

    /// <summary>Neither the charter in force nor the next names this host's program, so its process ends.</summary>
    WrongBuild,

    /// <summary>The cluster lacks an entry that this host has seen settled.</summary>
    RolledBack,
}

/// <param name="Problem">What the operator must do or wait for. A running host may have one too, such as a refused renewal.</param>
/// <param name="Settled">The last entry that the host's rows include.</param>
/// <param name="Rows">How many rows the host has, or has restored so far.</param>
/// <param name="Queue">Null until the cluster has answered.</param>
internal sealed record CircleStatus(HostState State, string? Problem, long Settled, long Rows, QueueStatus? Queue);

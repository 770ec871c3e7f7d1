namespace OrleansPbft.Node;

/// <summary>
/// The log messages of a <see cref="PbftNode"/>, by event id. 1000s: the journal. 1300s: epochs. 2000s: evidence of
/// faulty replicas. 3000s: the event loop.
/// </summary>
internal static partial class NodeLog
{
    [LoggerMessage(
        1003,
        LogLevel.Information,
        "{Replica} opened its journal in {Directory}, fencing token {FencingToken}"
    )]
    public static partial void JournalOpened(this ILogger log, ReplicaId replica, string directory, long fencingToken);

    [LoggerMessage(
        1004,
        LogLevel.Warning,
        "{Replica} cut off what a crash left unfinished in {File} at byte {Offset}. Nothing from record {Record} on had been confirmed"
    )]
    public static partial void TornTailCut(this ILogger log, ReplicaId replica, string file, long offset, long record);

    [LoggerMessage(2001, LogLevel.Warning, "{Replica} has evidence of a faulty replica: {Evidence}")]
    public static partial void Accused(this ILogger log, ReplicaId replica, Evidence evidence);

    [LoggerMessage(
        3001,
        LogLevel.Critical,
        "{Replica} stopped for good after an internal error. The last batch that it began to execute is {Sequence}"
    )]
    public static partial void Halted(this ILogger log, ReplicaId replica, SequenceNumber sequence, Exception reason);

    [LoggerMessage(3020, LogLevel.Critical, "{Replica} has stopped voting. {Reason}")]
    public static partial void StoppedVoting(this ILogger log, ReplicaId replica, string reason);

    [LoggerMessage(3003, LogLevel.Warning, "Injected a fault into {Replica}: {Fault}")]
    public static partial void MadeFaulty(this ILogger log, ReplicaId replica, Fault fault);

    [LoggerMessage(3004, LogLevel.Information, "Cleared the injected fault of {Replica}")]
    public static partial void Healed(this ILogger log, ReplicaId replica);

    [LoggerMessage(3006, LogLevel.Information, "One step of {Replica} took {Milliseconds} ms, mostly for {Cause}")]
    public static partial void LongStep(this ILogger log, ReplicaId replica, long milliseconds, string cause);

    [LoggerMessage(3007, LogLevel.Error, "{Replica} sends nothing: {Reason}")]
    public static partial void OutOfSpace(this ILogger log, ReplicaId replica, string reason);

    [LoggerMessage(3008, LogLevel.Warning, "{Replica} resumes sending, because its journal has space again")]
    public static partial void SpaceAvailable(this ILogger log, ReplicaId replica);

    /// <summary>The silo has entered an epoch, and names its replica.</summary>
    [LoggerMessage(
        1301,
        LogLevel.Information,
        "This silo runs {Replica} of epoch {Epoch} ({Cluster}), which starts at {Start}"
    )]
    public static partial void EpochEntered(
        this ILogger log,
        long epoch,
        ReplicaId replica,
        ClusterSize cluster,
        SequenceNumber start
    );

    /// <summary>
    /// The silo runs no replica in this epoch. This is Information if the member joins, leaves or renews its voting
    /// key, or the silo exits for an upgrade, and otherwise Error.
    /// </summary>
    [LoggerMessage(EventId = 1302, Message = "This silo runs no replica in epoch {Epoch}. {Reason}")]
    public static partial void NoReplica(this ILogger log, LogLevel level, long epoch, string reason);

    [LoggerMessage(1304, LogLevel.Error, "This silo cannot enter the next epoch, and tries again")]
    public static partial void EpochNotEntered(this ILogger log, Exception reason);

    /// <summary>The silo exits with code 3, for an upgrade.</summary>
    [LoggerMessage(
        1305,
        LogLevel.Information,
        "Epoch {Epoch} has another program. This process ends with {ExitCode}. Start the agreed build in its place"
    )]
    public static partial void StopsForUpgrade(this ILogger log, long epoch, int exitCode);

    /// <summary>
    /// A proposal was opened or approved. The entry has its id, the members that have signed it, and its first 20
    /// changes. A voting silo polls four times a second, so it may miss an approval that <c>pbft members history</c>
    /// shows.
    /// </summary>
    [LoggerMessage(1318, LogLevel.Information, "The proposal {Proposal} is approved by {Approvals}: {Changes}")]
    public static partial void ProposalApproved(this ILogger log, string proposal, string approvals, string changes);

    [LoggerMessage(1306, LogLevel.Warning, "This silo is not ready for the proposal {Proposal}. {Reason}")]
    public static partial void NotReady(this ILogger log, string proposal, string reason);

    /// <summary>
    /// The silo could not report its program or readiness, and tries again. A refusal is Debug, and a time-out is
    /// Warning.
    /// </summary>
    [LoggerMessage(
        EventId = 1307,
        Message = "This silo could not report its program or its readiness to the cluster, and retries. Until then, proposals that need this silo wait. {Reason}"
    )]
    public static partial void ReportFailed(this ILogger log, LogLevel level, string reason);

    /// <summary>This silo's member was removed, and the silo is safe to stop.</summary>
    [LoggerMessage(
        1308,
        LogLevel.Warning,
        "A quorum works in epoch {Epoch} without this member. This silo is safe to stop, and its folder to delete"
    )]
    public static partial void SafeToStop(this ILogger log, long epoch);

    /// <summary>The silo cannot update its <c>cluster.json</c>, usually because the folder is read-only.</summary>
    [LoggerMessage(
        1309,
        LogLevel.Information,
        "The cluster.json in {Folder} stays out of date. The silo needs it only if it loses its journal. Replace it with the file in {Directory}. {Reason}"
    )]
    public static partial void ClusterFileNotUpdated(this ILogger log, string folder, string directory, string reason);

    [LoggerMessage(
        1315,
        LogLevel.Warning,
        "This silo uses the new identity key, but cannot erase the retired one in {Folder}. Rename identity.next.pem to identity.pem. {Reason}"
    )]
    public static partial void RetiredIdentityNotErased(this ILogger log, string folder, string reason);

    /// <summary>The silo cannot replay its journal, and keeps it until f + 1 replicas work in the next epoch.</summary>
    [LoggerMessage(
        1314,
        LogLevel.Warning,
        "This silo waits to enter epoch {Epoch}, where {Working} of the {Needed} replicas work that it needs. "
            + "If its replica has halted, restart it. If this lasts after an upgrade, start it once with the previous build"
    )]
    public static partial void WaitsForEpoch(this ILogger log, long epoch, int working, int needed);

    [LoggerMessage(1317, LogLevel.Debug, "This silo could not ask {Member} for later epochs, and tries again")]
    public static partial void EpochsNotFetched(this ILogger log, string member, Exception reason);

    /// <summary>
    /// A member proves epochs that conflict with this silo's. More than f voting keys of some epoch have signed both.
    /// </summary>
    [LoggerMessage(1310, LogLevel.Critical, "A member proves epochs that conflict with this silo's. {Reason}")]
    public static partial void HistoriesDiffer(this ILogger log, string reason);
}

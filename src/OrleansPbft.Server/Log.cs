using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>
/// The log messages of this project, except those of its transports. 1000s: start and stop. 2000s: protocol, most of
/// them in ProtocolLog. 3000s:
/// machines and their activations.
/// </summary>
internal static partial class Log
{
    [LoggerMessage(1001, LogLevel.Information, "Cluster {Cluster}: {Size}, service {Service}, journals {Durable}")]
    public static partial void ClusterStarted(
        this ILogger log,
        ClusterId cluster,
        ClusterSize size,
        string service,
        bool durable
    );

    [LoggerMessage(1020, LogLevel.Critical, "This silo stops. {Reason}")]
    public static partial void StopsBesideAnotherSilo(this ILogger log, string reason);

    [LoggerMessage(1021, LogLevel.Error, "This silo no longer notices other silos that join its Orleans cluster")]
    public static partial void SiloWatchFailed(this ILogger log, Exception reason);

    [LoggerMessage(
        1002,
        LogLevel.Warning,
        "Everyone who reaches the HTTP API can make replicas of this cluster faulty (Pbft:FaultInjection:Enabled)"
    )]
    public static partial void FaultsEnabled(this ILogger log);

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

    [LoggerMessage(
        1005,
        LogLevel.Warning,
        "{Replica} found neither its journal nor a bootstrap marker in {Directory}, so it starts with an empty journal and fetches the state of the others. "
            + "It has forgotten its votes, and counts among the f faulty replicas until the next checkpoints"
    )]
    public static partial void JournalMissing(this ILogger log, ReplicaId replica, string directory);

    [LoggerMessage(
        1007,
        LogLevel.Information,
        "{Replica} continues from the state at {Sequence} with new code: {Difference}"
    )]
    public static partial void ProgramChanged(
        this ILogger log,
        ReplicaId replica,
        SequenceNumber sequence,
        string difference
    );

    [LoggerMessage(
        1008,
        LogLevel.Information,
        "All replicas saved the state at {Sequence}. The next start may have other code"
    )]
    public static partial void StateSaved(this ILogger log, SequenceNumber sequence);

    [LoggerMessage(
        1009,
        LogLevel.Warning,
        "The state was not saved, so the next start needs the same code. Nothing is lost. {Reason}"
    )]
    public static partial void StateNotSaved(this ILogger log, string reason);

    [LoggerMessage(
        1006,
        LogLevel.Warning,
        "The clock of this silo is shifted by {Offset} (Pbft:FaultInjection:ClockOffset)"
    )]
    public static partial void ClockIsOff(this ILogger log, TimeSpan offset);

    [LoggerMessage(1101, LogLevel.Warning, "{Replica} cannot be reached on its silo: {Reason}")]
    public static partial void PeerNotReached(this ILogger log, ReplicaId replica, string reason);

    [LoggerMessage(1102, LogLevel.Information, "{Replica} is reached on its silo again")]
    public static partial void PeerReached(this ILogger log, ReplicaId replica);

    [LoggerMessage(
        1201,
        LogLevel.Warning,
        "Nothing stops an endless loop in {Grains}, because their project was built without OrleansPbft.Weaver.targets"
    )]
    public static partial void GrainsNotCounted(this ILogger log, string grains);

    [LoggerMessage(1205, LogLevel.Warning, "A reminder is due, but the cluster does not answer: {Reason}")]
    public static partial void RemindersLate(this ILogger log, string reason);

    [LoggerMessage(
        1206,
        LogLevel.Warning,
        "{Operation} failed, and has changed nothing. Reports of failures left out since the last one: {Suppressed}"
    )]
    public static partial void OperationFailed(this ILogger log, string operation, long suppressed, Exception reason);

    [LoggerMessage(1207, LogLevel.Warning, "{Operation} failed with {Type}, which cannot be logged")]
    public static partial void FailureNotLogged(this ILogger log, string operation, string type);

    [LoggerMessage(
        1208,
        LogLevel.Critical,
        "The call {Call} of the client {Client} at {Sequence} halts this replica with {Type}. It may do so at every replica, and again after a restart"
    )]
    public static partial void CallHalts(
        this ILogger log,
        string call,
        ClientId client,
        SequenceNumber sequence,
        string type
    );

    [LoggerMessage(2001, LogLevel.Warning, "{Replica} has evidence of a faulty replica: {Evidence}")]
    public static partial void Accused(this ILogger log, ReplicaId replica, Evidence evidence);

    [LoggerMessage(3001, LogLevel.Critical, "{Machine} of {Replica} stopped for good after an internal error")]
    public static partial void MachineHalted(this ILogger log, ReplicaId replica, string machine, Exception reason);

    [LoggerMessage(
        3002,
        LogLevel.Warning,
        "A second activation took over {Machine} of {Replica}. The first one no longer drives it"
    )]
    public static partial void ClaimTakenOver(this ILogger log, ReplicaId replica, string machine);

    [LoggerMessage(3003, LogLevel.Warning, "Injected a fault into {Replica}: {Fault}")]
    public static partial void MadeFaulty(this ILogger log, ReplicaId replica, Fault fault);

    [LoggerMessage(3004, LogLevel.Warning, "Cleared the injected fault of {Replica}")]
    public static partial void Healed(this ILogger log, ReplicaId replica);

    [LoggerMessage(
        3005,
        LogLevel.Debug,
        "A connection between silos ended, and this silo could not check whether the primary is still there"
    )]
    public static partial void PrimaryNotChecked(this ILogger log, Exception reason);

    [LoggerMessage(3101, LogLevel.Error, "{Machine} of {Replica} sends nothing: {Reason}")]
    public static partial void OutOfSpace(this ILogger log, ReplicaId replica, string machine, string reason);

    [LoggerMessage(3102, LogLevel.Warning, "{Machine} of {Replica} sends again, because its journal has space")]
    public static partial void SpaceAvailable(this ILogger log, ReplicaId replica, string machine);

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

    [LoggerMessage(EventId = 1302, Message = "This silo runs no replica in epoch {Epoch}. {Reason}")]
    public static partial void NoReplica(this ILogger log, LogLevel level, long epoch, string reason);

    [LoggerMessage(1304, LogLevel.Error, "This silo cannot enter the next epoch, and tries again")]
    public static partial void EpochNotEntered(this ILogger log, Exception reason);

    [LoggerMessage(
        1305,
        LogLevel.Warning,
        "Epoch {Epoch} has another program. This process ends with {ExitCode}. Start the agreed build in its place"
    )]
    public static partial void StopsForUpgrade(this ILogger log, long epoch, int exitCode);

    [LoggerMessage(1306, LogLevel.Warning, "This silo is not ready for the proposal {Proposal}. {Reason}")]
    public static partial void NotReady(this ILogger log, string proposal, string reason);

    [LoggerMessage(
        EventId = 1307,
        Message = "This silo could not report its program or its readiness to the cluster, and retries. {Reason}"
    )]
    public static partial void ReportFailed(this ILogger log, LogLevel level, string reason);

    [LoggerMessage(
        1308,
        LogLevel.Warning,
        "A quorum works in epoch {Epoch} without this member. This silo is safe to stop, and its folder to delete"
    )]
    public static partial void SafeToStop(this ILogger log, long epoch);

    [LoggerMessage(
        1309,
        LogLevel.Information,
        "The cluster.json in {Folder} stays out of date. The silo needs it only if it loses its journal. Replace it with that in {Directory}. {Reason}"
    )]
    public static partial void ClusterFileNotUpdated(this ILogger log, string folder, string directory, string reason);

    [LoggerMessage(
        1315,
        LogLevel.Warning,
        "This silo uses the new identity key, but cannot erase the retired one in {Folder}. Rename identity.next.pem to identity.pem. {Reason}"
    )]
    public static partial void RetiredIdentityNotErased(this ILogger log, string folder, string reason);

    [LoggerMessage(
        1312,
        LogLevel.Warning,
        "Silos that have missed an epoch may not be able to join, because {Path} cannot be used. {Reason}"
    )]
    public static partial void SharedFileNotUsed(this ILogger log, string path, string reason);

    [LoggerMessage(
        1313,
        LogLevel.Error,
        "The program of epoch {Epoch} cannot read all that was stored after 'cluster upgrade check'. Upgrade to one that can. {Loss}"
    )]
    public static partial void UpgradeCannotRead(this ILogger log, long epoch, string loss);

    [LoggerMessage(
        1303,
        LogLevel.Information,
        "This silo has not finished checking that the new program reads the whole state. {Reason}"
    )]
    public static partial void UpgradeNotChecked(this ILogger log, string reason);

    [LoggerMessage(
        1314,
        LogLevel.Warning,
        "This silo waits to enter epoch {Epoch}, where {Working} of the {Needed} replicas work that it needs. "
            + "If its replica has halted, restart it. If this lasts after an upgrade, start it once with the previous build"
    )]
    public static partial void WaitsForEpoch(this ILogger log, long epoch, int working, int needed);

    [LoggerMessage(1310, LogLevel.Critical, "A member proves another history than this silo has. {Reason}")]
    public static partial void HistoriesDiffer(this ILogger log, string reason);

    [LoggerMessage(1311, LogLevel.Warning, "A backup could not ask the cluster for a checkpoint. {Reason}")]
    public static partial void CheckpointNotRequested(this ILogger log, string reason);

    [LoggerMessage(1320, LogLevel.Error, "A backup was aborted. {Reason} Try again after the repair.")]
    public static partial void BackupAborted(this ILogger log, string reason);

    [LoggerMessage(1401, LogLevel.Warning, "This silo is not ready. {Reason} For the cause, run 'pbft doctor'")]
    public static partial void Unready(this ILogger log, string reason);

    [LoggerMessage(1402, LogLevel.Information, "{Detail}")]
    public static partial void Ready(this ILogger log, string detail);

    [LoggerMessage(1403, LogLevel.Warning, "{Cause} {Remedy}")]
    public static partial void NeedsAttention(this ILogger log, string cause, string remedy);

    [LoggerMessage(
        1404,
        LogLevel.Critical,
        "This silo ends with exit code {ExitCode}, because its replica has halted. Start it again"
    )]
    public static partial void StopsAfterHalt(this ILogger log, int exitCode);

    [LoggerMessage(
        1405,
        LogLevel.Warning,
        "This process may open only {Limit} files, so it accepts {Fitted} connections at an address instead of {Wanted}. "
            + "Raise the limit to {Advised}, with 'ulimit -n' or LimitNOFILE of systemd"
    )]
    public static partial void FewOpenFiles(this ILogger log, long limit, int fitted, int wanted, int advised);
}

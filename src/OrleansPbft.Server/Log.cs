namespace OrleansPbft.Server;

/// <summary>The log messages of this project, except those of its transports. The event ids use the same ranges as NodeLog.</summary>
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

    /// <summary>The silo stops, because it runs a local cluster and a second silo has joined its Orleans cluster.</summary>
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
        1005,
        LogLevel.Warning,
        "{Replica} found neither its journal nor a bootstrap marker in {Directory}, so it starts with an empty journal and fetches the state of the others. "
            + "It has forgotten its votes, and counts among the f faulty replicas until the next checkpoints"
    )]
    public static partial void JournalMissing(this ILogger log, ReplicaId replica, string directory);

    [LoggerMessage(
        1040,
        LogLevel.Warning,
        "The journal of {Replica} in {Directory} is an older copy, so it counts as lost, and the replica catches up with the others. "
            + "It has forgotten votes, and counts among the f faulty replicas until the next checkpoints"
    )]
    public static partial void JournalOutdated(this ILogger log, ReplicaId replica, string directory);

    [LoggerMessage(1007, LogLevel.Information, "The cluster continues with new code: {Difference}")]
    public static partial void ProgramChanged(this ILogger log, string difference);

    [LoggerMessage(
        1006,
        LogLevel.Warning,
        "The clock of this silo is shifted by {Offset} (Pbft:FaultInjection:ClockOffset)"
    )]
    public static partial void ClockIsOff(this ILogger log, TimeSpan offset);

    [LoggerMessage(1101, LogLevel.Information, "{Replica} cannot be reached on its silo: {Reason}")]
    public static partial void PeerNotReached(this ILogger log, ReplicaId replica, string reason);

    [LoggerMessage(1102, LogLevel.Information, "{Replica} is reached on its silo again")]
    public static partial void PeerReached(this ILogger log, ReplicaId replica);

    [LoggerMessage(
        1201,
        LogLevel.Warning,
        "Nothing stops an endless loop in {Grains}, because their project was built without OrleansPbft.Weaver.targets"
    )]
    public static partial void GrainsNotCounted(this ILogger log, string grains);

    [LoggerMessage(
        1205,
        LogLevel.Warning,
        "The cluster does not answer a poll for scheduled work or expired call ids: {Reason}"
    )]
    public static partial void PollFailed(this ILogger log, string reason);

    /// <summary>
    /// An operation has failed, and has changed nothing. For a grain call, the entry names the caller and the call id.
    /// Frequent entries are only counted.
    /// </summary>
    [LoggerMessage(1206, LogLevel.Warning, "{Operation} failed, and has changed nothing.{Suppressed}")]
    public static partial void OperationFailed(this ILogger log, string operation, string suppressed, Exception reason);

    [LoggerMessage(1207, LogLevel.Warning, "{Operation} failed with {Type}, which cannot be logged")]
    public static partial void FailureNotLogged(this ILogger log, string operation, string type);

    [LoggerMessage(
        3005,
        LogLevel.Debug,
        "A connection between silos ended, and this silo could not check whether the primary is still there"
    )]
    public static partial void PrimaryNotChecked(this ILogger log, Exception reason);

    /// <summary>The silo cannot use the cluster file that the silos of an Orleans cluster share.</summary>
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

    /// <summary>After an upgrade, the silo has not finished checking that the new program reads the whole state.</summary>
    [LoggerMessage(
        1303,
        LogLevel.Information,
        "This silo has not finished checking that the new program reads the whole state. {Reason}"
    )]
    public static partial void UpgradeNotChecked(this ILogger log, string reason);

    /// <summary>The silo exits with code 1, because it cannot follow the epochs any further.</summary>
    [LoggerMessage(1316, LogLevel.Critical, "This silo stops, because it can no longer follow the epochs")]
    public static partial void MemberFailed(this ILogger log, Exception reason);

    [LoggerMessage(1311, LogLevel.Warning, "A backup could not ask the cluster for a checkpoint. {Reason}")]
    public static partial void CheckpointNotRequested(this ILogger log, string reason);

    /// <summary>A backup was aborted, because the state is damaged. The replica repairs the state.</summary>
    [LoggerMessage(1320, LogLevel.Error, "A backup was aborted. {Reason} Try again after the repair.")]
    public static partial void BackupAborted(this ILogger log, string reason);

    /// <summary>The silo is not ready after 20 s of reduced availability.</summary>
    [LoggerMessage(1401, LogLevel.Warning, "This silo is not ready. {Reason} For the cause, run 'pbft doctor'")]
    public static partial void Unready(this ILogger log, string reason);

    /// <summary>The silo is ready again, or more replicas are available again.</summary>
    [LoggerMessage(1402, LogLevel.Information, "{Detail}")]
    public static partial void Ready(this ILogger log, string detail);

    /// <summary>
    /// Other replicas have been unavailable for 20 s, together or in quick succession. Closed links and view changes
    /// are only Information, because every restart causes them.
    /// </summary>
    [LoggerMessage(1406, LogLevel.Warning, "Not all replicas are available. {Detail} For the cause, run 'pbft doctor'")]
    public static partial void Degraded(this ILogger log, string detail);

    /// <summary>The replica's clock, disk, membership table or sequence of batches, or the agreed time, needs attention.</summary>
    [LoggerMessage(1403, LogLevel.Warning, "{Cause} {Remedy}")]
    public static partial void NeedsAttention(this ILogger log, string cause, string remedy);

    /// <summary>The silo exits with code 1, because its replica has halted.</summary>
    [LoggerMessage(
        1404,
        LogLevel.Critical,
        "This silo ends with exit code {ExitCode}, because its replica has halted. "
            + "Start it again, unless the reason above names another step"
    )]
    public static partial void StopsAfterHalt(this ILogger log, int exitCode);

    /// <summary>The silo accepts fewer connections than configured, because its limit of open files is too low.</summary>
    [LoggerMessage(
        1405,
        LogLevel.Warning,
        "This process may open only {Limit} files, so it accepts {Fitted} connections at an address instead of {Wanted}. "
            + "Raise the limit to {Advised}, with 'ulimit -n' or LimitNOFILE of systemd"
    )]
    public static partial void FewOpenFiles(this ILogger log, long limit, int fitted, int wanted, int advised);

    /// <summary>The silo has less memory than its budget requires (see <c>pbft docs storage</c>).</summary>
    [LoggerMessage(
        1407,
        LogLevel.Warning,
        "The heap of this process can grow to {AvailableMiB} MiB, but clients and peers can make it hold {NeededMiB} MiB. "
            + "Give the silo {LimitMiB} MiB of memory, or lower its limits as 'pbft docs storage' describes"
    )]
    public static partial void LittleMemory(this ILogger log, long availableMiB, long neededMiB, long limitMiB);

    /// <summary>A variable of OpenTelemetry has an unsupported value, which is ignored.</summary>
    [LoggerMessage(1408, LogLevel.Warning, "{Warning}")]
    public static partial void TelemetrySettingIgnored(this ILogger log, string warning);

    [LoggerMessage(
        1460,
        LogLevel.Error,
        "A call of {Method} hangs, and was abandoned. This silo refuses {Calls} at least until that call returns. 'pbft doctor' shows each quarantine"
    )]
    public static partial void CallHung(this ILogger log, string method, CallPattern calls);

    [LoggerMessage(
        1461,
        LogLevel.Warning,
        "The last process ended during a call of {Call}. That counts against the method, unless the call proves harmless. 'pbft doctor' shows each quarantine"
    )]
    public static partial void EndedDuringCall(this ILogger log, CallPattern call);

    [LoggerMessage(
        1462,
        LogLevel.Warning,
        "This silo cannot read or write its record of the calls that hang or end the process, so such a call may run again after a restart. {Reason}"
    )]
    public static partial void QuarantineNotKept(this ILogger log, string reason);

    /// <summary>The last process ended while it ran grain calls, so the silo starts recording each call.</summary>
    [LoggerMessage(
        1463,
        LogLevel.Information,
        "The last process ended while it ran grain calls. This silo now notes each call, so that it can name the call if that happens again"
    )]
    public static partial void EndedDuringJob(this ILogger log);

    /// <summary>A crash is pardoned, because the call has proved harmless.</summary>
    [LoggerMessage(
        1464,
        LogLevel.Information,
        "The grain call during which a process ended has proved harmless, and is not blamed. That is pardon {Pardons} of at most {MaxPardons} in an hour"
    )]
    public static partial void CrashPardoned(this ILogger log, int pardons, int maxPardons);

    /// <summary>The operator has ended a quarantine.</summary>
    [LoggerMessage(1465, LogLevel.Information, "The operator has ended the quarantine of {Method}")]
    public static partial void QuarantineEnded(this ILogger log, string method);

    [LoggerMessage(
        1022,
        LogLevel.Warning,
        "The leader grain of {Replica} has failed or is slow. The replica starts it afresh, and no request is lost"
    )]
    public static partial void LeaderFailed(this ILogger log, ReplicaId replica, Exception failure);

    [LoggerMessage(
        1023,
        LogLevel.Error,
        "The replica grain {GrainKey} does not run, so its replica makes no progress. The silo keeps trying to start it"
    )]
    public static partial void ReplicaGrainFailed(this ILogger log, long grainKey, Exception failure);

    [LoggerMessage(
        1024,
        LogLevel.Warning,
        "A request has not reached the client grain of its connection. The client will send it again"
    )]
    public static partial void RelayFailed(this ILogger log, Exception failure);

    /// <summary>
    /// An operator's HTTP request is about to be served. The entry has its id, the token's name (or
    /// <c>(own account)</c> or <c>(no token)</c>), the sender's address, the method, the URL and any <c>Pbft-User</c>.
    /// </summary>
    [LoggerMessage(1470, LogLevel.Information, "Request {Id} of {Name} from {From}: {What}")]
    public static partial void OperatorRequested(this ILogger log, string id, string name, string from, string what);

    /// <summary>
    /// A change, a backup or an ordered read has ended. The entry has the HTTP status, which is 200 even for an
    /// interrupted download, and names what the body addressed.
    /// </summary>
    [LoggerMessage(1471, LogLevel.Information, "Request {Id} of {Name} has ended with status {Status}{Subject}")]
    public static partial void OperatorAnswered(this ILogger log, string id, string name, int status, string subject);

    /// <summary>
    /// A busy token's requests to the key-value store are about to be served. Only a change that fails gets an entry 1471.
    /// </summary>
    [LoggerMessage(1479, LogLevel.Information, "Requests of {Name} from {From}: {What}")]
    public static partial void OperatorRequestedSeveral(this ILogger log, string name, string from, string what);

    /// <summary>How often a read was repeated after its entry 1470.</summary>
    [LoggerMessage(1472, LogLevel.Information, "{Count} more of {Name} from {From}: {What}")]
    public static partial void OperatorRepeated(this ILogger log, long count, string name, string from, string what);

    /// <summary>
    /// A request was refused, because its token is unknown, withdrawn or insufficient, or a client has none. The entry
    /// has the sender's address and the route, but not the URL.
    /// </summary>
    [LoggerMessage(1473, LogLevel.Warning, "Refused {Token} from {From} for {Route}.{More}")]
    public static partial void TokenRefused(this ILogger log, string token, string from, string route, string more);

    /// <summary>How many such refusals no entry 1473 has counted.</summary>
    [LoggerMessage(1474, LogLevel.Warning, "Refused {Count} more requests with {Token}")]
    public static partial void TokensRefused(this ILogger log, string token, long count);

    /// <summary>The file <c>token</c> has changed. The entry lists the operators' names.</summary>
    [LoggerMessage(1475, LogLevel.Information, "{Path} has changed. The operators are now: {Names}")]
    public static partial void TokensChanged(this ILogger log, string path, string[] names);

    [LoggerMessage(1476, LogLevel.Error, "No operator is admitted until you correct {Path}. {Problem}")]
    public static partial void TokensUnusable(this ILogger log, string path, string problem);

    [LoggerMessage(
        1477,
        LogLevel.Warning,
        "The programs of this account cannot find the silo's own tokens, and need configured ones. To avoid that, set XDG_STATE_HOME to a writable folder. {Problem}"
    )]
    public static partial void TokensNotPublished(this ILogger log, string problem);

    [LoggerMessage(
        1478,
        LogLevel.Warning,
        "Refused an Orleans client without TLS. To admit your clients, call UseSharedKeyTls(keyFile) in them and on all silos. To admit every program on this machine, set Pbft:Client:OpenAccess=OrleansPorts.{More}"
    )]
    public static partial void OrleansClientRefused(this ILogger log, string more);

    [LoggerMessage(
        1480,
        LogLevel.Warning,
        "No user can sign in, because the keys of the provider {Issuer} cannot be fetched. {Problem}{More}"
    )]
    public static partial void ProviderUnreachable(this ILogger log, string issuer, string problem, string more);
}

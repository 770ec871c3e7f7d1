using System.Collections.ObjectModel;

namespace OrleansPbft.Admin;

/// <summary>
/// The JSON of <c>GET /v1/status</c>: the status that each replica of the silo reports. It is for people, and programs
/// should not depend on it.
/// </summary>
/// <param name="ClusterId">The cluster's id in 32 hexadecimal digits.</param>
/// <param name="N">The number of replicas.</param>
/// <param name="F">The number of faulty replicas that the cluster tolerates.</param>
/// <param name="Quorum">The number of votes that a decision needs: 2f + 1 if there are 3f + 1 replicas.</param>
/// <param name="Service">The names of the replicated services, separated by commas.</param>
/// <param name="View">The highest view that f + 1 replicas have reached. Faulty replicas alone cannot raise this number.</param>
/// <param name="Primary">The id of the primary of <see cref="View"/>.</param>
/// <param name="Replicas">The replicas in the order of their ids.</param>
/// <param name="Epoch">
/// The epoch number, which starts at 0 and grows with each change of the cluster's configuration. Always 0 in a local
/// cluster, whose replicas all run in one process.
/// </param>
/// <param name="BootId">
/// An id that changes with every start of the silo, so that a monitoring program can detect a restart. Null if several
/// silos were asked.
/// </param>
/// <param name="FaultInjection">Whether fault injection is enabled at the silo.</param>
/// <param name="RequestTimeoutSeconds">
/// How many seconds a backup waits for a request to be executed before it suspects the primary.
/// </param>
/// <param name="ViewChangeTimeoutSeconds">How many seconds a replica waits, at first, for a new view to begin.</param>
[Experimental("PBFT902")]
public sealed record StatusDocument(
    string ClusterId,
    int N,
    int F,
    int Quorum,
    string Service,
    long View,
    int Primary,
    ReplicaStatusDocument[] Replicas,
    long Epoch = 0,
    string? BootId = null,
    bool FaultInjection = false,
    double RequestTimeoutSeconds = 0,
    double ViewChangeTimeoutSeconds = 0
)
{
    /// <summary>The HTTP path of this document.</summary>
    public const string Path = "/v1/status";

    /// <summary>
    /// How many more replicas may fail, according to the replicas' own reports. Negative if there is no quorum. If one
    /// replica accuses another of misbehaving, the number is lowered by one, because one of the two is faulty.
    /// </summary>
    /// <remarks>
    /// If <see cref="Replicas"/> contains only one replica's report, the value is that replica's estimate, or
    /// null if that replica is not running. The value is also null if too few ready replicas have answered for a
    /// quorum, but those that did not answer could complete one. They may be down, or only unreachable from here.
    /// </remarks>
    public int? FaultTolerance
    {
        get
        {
            if (Replicas.Length < N)
                return Replicas.FirstOrDefault()?.Health?.FaultTolerance;
            if (Ready.Count() < Quorum)
                return Ready.Count() + Unanswered < Quorum ? Ready.Count() - Quorum : null;
            // Use the highest tolerance that a quorum of replicas confirms. Counting the ready replicas is not enough,
            // because a replica may claim to be ready although no peer receives its messages.
            var confirmed = Ready
                .Select(static health => health.FaultTolerance)
                .OrderDescending()
                .ElementAt(Quorum - 1);
            return Math.Clamp(confirmed, 0, Math.Max(0, Reserve));
        }
    }

    /// <summary>
    /// The ids of the listed replicas that can each be stopped without losing the quorum. Stop only one replica, and
    /// then fetch the status again.
    /// </summary>
    public IReadOnlyList<int> SafeToStop => [.. Replicas.Where(IsSafeToStop).Select(static replica => replica.Id)];

    /// <summary>How many replicas did not answer. A local cluster's replicas never count as unreachable.</summary>
    internal int Unanswered =>
        Replicas.Count(static replica =>
            replica
                is { State: FederationStatus.Unreachable }
                    or { State: ReplicaStatusDocument.Silent, Member: not null }
        );

    /// <summary>True if f + 1 replicas report being ready. At least one is correct and reaches a quorum.</summary>
    internal bool IsConfirmedWorking => Ready.Count() > F;

    /// <summary>
    /// How many ready replicas (those that can vote and reach a quorum) there are beyond a quorum. One is subtracted if
    /// a ready replica has evidence that another ready replica is faulty.
    /// </summary>
    private int Reserve =>
        Ready.Count()
        - Quorum
        - (Replicas.Any(replica => replica.Health?.IsReady == true && IsAccused(replica)) ? 1 : 0);

    private IEnumerable<ReplicaHealthDocument> Ready =>
        Replicas
            .Select(static replica => replica.Health)
            .OfType<ReplicaHealthDocument>()
            .Where(static health => health.IsReady);

    /// <summary>Asks a silo for the status of its replicas.</summary>
    /// <param name="endpoint">The silo's address, such as http://127.0.0.1:5080.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <returns>The status as the silo reports it. No other silo confirms the report.</returns>
    /// <exception cref="PbftRefusedException">The caller is not the silo's operator.</exception>
    /// <exception cref="PbftConnectionException">
    /// The silo cannot be reached within 10 s, or its response is not the expected JSON document.
    /// </exception>
    public static Task<StatusDocument> FetchAsync(Uri endpoint, CancellationToken cancellationToken = default) =>
        SiloHttp.GetAsync(endpoint, Path, StatusJson.Default.StatusDocument, cancellationToken);

    /// <summary>True if f + 1 replicas, at least one of them correct, have heard a replica within the last 5 s.</summary>
    internal bool IsHeard(ReplicaStatusDocument replica) =>
        Replicas.Count(other =>
            other.Health?.Peers.Any(peer => peer.Id == replica.Id && peer.State != PeerHealthDocument.Silent) == true
        ) > F;

    private bool IsSafeToStop(ReplicaStatusDocument replica)
    {
        if (Replicas.Length < N)
            return replica.Health?.IsSafeToStop == true;
        if (replica.Health is not { IsReady: true } health)
            return FaultTolerance >= 0;
        return health.IsSafeToStop && (IsAccused(replica) ? Ready.Count() > Quorum : Reserve > 0);
    }

    private bool IsAccused(ReplicaStatusDocument replica) =>
        Ready.Any(accuser => accuser.Peers.Any(peer => peer.Id == replica.Id && peer.IsAccused));

    /// <summary>Names replicas that have different states after the same operations; null if there are none.</summary>
    internal string? FindContradiction()
    {
        var diverged = Replicas
            .Where(static replica => replica.StateDigest.Length > 0)
            .GroupBy(static replica => replica.LastExecuted)
            .FirstOrDefault(static group =>
                group.Select(static replica => replica.StateDigest).Distinct(StringComparer.Ordinal).Count() > 1
            );
        return diverged is null
            ? null
            : $"Replicas {string.Join(", ", diverged.Select(static replica => replica.Id))} have executed up to {diverged.Key}, but have different states.";
    }
}

/// <summary>
/// The JSON of <c>GET /v1/replicas/{id}</c>: the status that one replica reports. It is for people, and the protocol
/// does not depend on it.
/// </summary>
/// <param name="Id">The replica's id, which is its index in the current configuration's list of members.</param>
/// <param name="State">
/// Normal, ViewChanging, Behind, Diverged, Split, OutOfSpace, Inactive or Halted. Silent or Unreachable means the
/// replica did not answer, so that its progress is unknown.
/// </param>
/// <param name="View">The replica's current view.</param>
/// <param name="LastExecuted">The last sequence number executed.</param>
/// <param name="StableCheckpoint">The sequence number of the last stable checkpoint, which is the low watermark.</param>
/// <param name="StateDigest">
/// The digest of the state after <see cref="LastExecuted"/>, 64 hexadecimal digits. Empty if it is not known, as after
/// a halt or during a repair.
/// </param>
/// <param name="Pending">The number of requests that are waiting to be executed.</param>
/// <param name="InFlight">How many sequence numbers were proposed or voted on, but are not executed yet.</param>
/// <param name="Member">The name of the member (organisation) that runs the replica. Null in a local cluster.</param>
/// <param name="Epoch">The replica's current epoch.</param>
/// <param name="AgreedTime">
/// The timestamp of the last executed batch in UTC, which the services use as the current time. The agreed time never
/// goes back. Null before the first request, or if the time is unknown.
/// </param>
/// <param name="Sessions">The number of open client sessions. A session is one client's numbered series of requests.</param>
/// <param name="RefusedBusy">How many requests were refused because too many were waiting.</param>
/// <param name="Accusations">How many times the replica has found evidence that a peer is faulty.</param>
/// <param name="HaltedBecause">
/// Why the replica does not vote, if the state is Halted, OutOfSpace, Inactive or Unreachable. Otherwise null.
/// </param>
/// <param name="Fault">The replica's injected fault, such as <c>lie</c>, or null.</param>
/// <param name="Health">
/// The replica's report on its own and its peers' health. Null if the replica is not running or did not answer.
/// </param>
/// <param name="Program">
/// The digest of the replicated code in the replica's silo, in 64 hexadecimal digits. Null in a local cluster.
/// </param>
/// <param name="FormatVersion">
/// The format version that the cluster has in the replica's epoch. Null if the replica did not answer, or runs
/// 1.0.0-rc.4, which has only version 1.
/// </param>
/// <param name="NewestFormatVersion">
/// The newest format version of the silo's build. Null if <see cref="FormatVersion"/> is null.
/// </param>
/// <param name="HasNoSilo">True if the replica is silent because no active silo in the Orleans cluster hosts it.</param>
[Experimental("PBFT902")]
public sealed record ReplicaStatusDocument(
    int Id,
    string State,
    long View,
    long LastExecuted,
    long StableCheckpoint,
    string StateDigest,
    int Pending,
    int InFlight,
    string? Member = null,
    long Epoch = 0,
    DateTimeOffset? AgreedTime = null,
    int Sessions = 0,
    long RefusedBusy = 0,
    long Accusations = 0,
    string? HaltedBecause = null,
    string? Fault = null,
    ReplicaHealthDocument? Health = null,
    string? Program = null,
    int? FormatVersion = null,
    int? NewestFormatVersion = null,
    bool HasNoSilo = false
)
{
    /// <summary>The <see cref="State"/> of a replica that stopped for good after an internal error.</summary>
    public const string Halted = "Halted";

    /// <summary>
    /// The <see cref="State"/> of a replica that sends nothing until the disk of its write-ahead log has space again.
    /// </summary>
    public const string OutOfSpace = "OutOfSpace";

    /// <summary>
    /// The <see cref="State"/> of a silo that runs no replica under the cluster configuration that it knows.
    /// <see cref="HaltedBecause"/> gives the reason.
    /// </summary>
    public const string Inactive = "Inactive";

    /// <summary>The <see cref="State"/> of a replica that did not answer the silo that was asked.</summary>
    internal const string Silent = "Silent";

    /// <summary>Creates a placeholder status for a replica whose view and progress are unknown.</summary>
    internal static ReplicaStatusDocument Without(int id, string state) =>
        new(id, state, View: 0, LastExecuted: 0, StableCheckpoint: 0, StateDigest: "", Pending: 0, InFlight: 0);

    /// <summary>How many received messages were dropped before the protocol saw them, by reason.</summary>
    public IReadOnlyDictionary<string, long> Rejected
    {
        get => field ?? ReadOnlyDictionary<string, long>.Empty;
        init;
    }

    /// <summary>How many inputs the protocol ignored, by reason.</summary>
    public IReadOnlyDictionary<string, long> Ignored
    {
        get => field ?? ReadOnlyDictionary<string, long>.Empty;
        init;
    }

    /// <summary>The newest evidence of faulty peers that the replica has found, described in sentences.</summary>
    public IReadOnlyList<string> Evidence
    {
        get => field ?? [];
        init;
    }
}

/// <summary>Reads and writes the JSON of statuses, sign-ins, failed work and the outbox.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(StatusDocument))]
[JsonSerializable(typeof(ReplicaStatusDocument))]
[JsonSerializable(typeof(MessageLogDocument))]
[JsonSerializable(typeof(DashboardLink))]
[JsonSerializable(typeof(DashboardSession))]
[JsonSerializable(typeof(FailedWorkPage))]
[JsonSerializable(typeof(FailedWorkRequest))]
[JsonSerializable(typeof(FailedWorkAnswer))]
[JsonSerializable(typeof(OutboxDocument))]
[JsonSerializable(typeof(OutboxEndRequest))]
[JsonSerializable(typeof(OutboxEndAnswer))]
[JsonSerializable(typeof(OutboxReleaseAnswer))]
internal sealed partial class StatusJson : JsonSerializerContext;

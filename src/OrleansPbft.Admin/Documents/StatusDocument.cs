using System.Collections.ObjectModel;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization;
using OrleansPbft.Client;

namespace OrleansPbft.Admin;

/// <summary>
/// The JSON of <c>GET /v1/status</c>: the status that each replica of the silo reports. It is for people, and programs
/// should not depend on it.
/// </summary>
[Experimental("PBFT902")]
public sealed record StatusDocument
{
    /// <summary>Where a silo serves it.</summary>
    public const string Path = "/v1/status";

    /// <summary>The cluster's id in 32 hexadecimal digits.</summary>
    public required string ClusterId { get; init; }

    /// <summary>The epoch, from 0. A local cluster has only that one.</summary>
    public long Epoch { get; init; }

    /// <summary>n.</summary>
    public required int N { get; init; }

    /// <summary>f.</summary>
    public required int F { get; init; }

    /// <summary>q.</summary>
    public required int Quorum { get; init; }

    /// <summary>The name of the replicated service.</summary>
    public required string Service { get; init; }

    /// <summary>
    /// v: the highest view that f + 1 replicas have reached. A single replica that lies cannot change it.
    /// </summary>
    public required long View { get; init; }

    /// <summary>The primary of v.</summary>
    public required int Primary { get; init; }

    /// <summary>
    /// Changes with every start of the silo, so that programs that follow it notice the restart. Null if several silos
    /// were asked.
    /// </summary>
    public string? BootId { get; init; }

    /// <summary>Whether fault injection is enabled at the silo.</summary>
    public bool FaultInjection { get; init; }

    /// <summary>How many seconds a backup waits for a request to be executed before it suspects the primary.</summary>
    public double RequestTimeoutSeconds { get; init; }

    /// <summary>How many seconds a replica waits, at first, for a new view to begin.</summary>
    public double ViewChangeTimeoutSeconds { get; init; }

    /// <summary>The replicas in the order of their ids.</summary>
    public required ReplicaStatusDocument[] Replicas { get; init; }

    /// <summary>
    /// How many more replicas may fail, as far as they tell the truth. Negative without a quorum. An accusation uses up
    /// one, because either the accused or the accuser is faulty. If only one replica of a federation was asked, this is
    /// what it has heard, and null if it does not run.
    /// </summary>
    public int? FaultTolerance
    {
        get
        {
            if (Replicas.Length < N)
                return Replicas.FirstOrDefault()?.Health?.FaultTolerance;
            if (Ready.Count() < Quorum)
                return Ready.Count() - Quorum;
            // A quorum must confirm it. A replica may say that it is ready although nobody hears it.
            var confirmed = Ready.Select(static one => one.FaultTolerance).OrderDescending().ElementAt(Quorum - 1);
            return Math.Clamp(confirmed, 0, Math.Max(0, Reserve));
        }
    }

    /// <summary>The ids of the replicas here without which a quorum goes on. Stop one, then ask again.</summary>
    public IReadOnlyList<int> SafeToStop => [.. Replicas.Where(IsSafeToStop).Select(static one => one.Id)];

    /// <summary>How many replicas are ready beyond a quorum, less one if any of them is accused.</summary>
    private int Reserve =>
        Ready.Count() - Quorum - (Replicas.Any(one => one.Health?.IsReady == true && IsAccused(one)) ? 1 : 0);

    private IEnumerable<ReplicaHealthDocument> Ready =>
        Replicas.Select(static one => one.Health).OfType<ReplicaHealthDocument>().Where(static one => one.IsReady);

    /// <summary>Asks a silo for the status of its replicas.</summary>
    /// <param name="endpoint">The silo's address, such as http://127.0.0.1:5080.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <exception cref="PbftRefusedException">The caller is not the silo's operator.</exception>
    /// <exception cref="PbftConnectionException">Nobody answers there, or the answer is not a status.</exception>
    public static Task<StatusDocument> FetchAsync(Uri endpoint, CancellationToken cancellationToken = default) =>
        SiloHttp.GetAsync(endpoint, Path, StatusJson.Default.StatusDocument, cancellationToken);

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
[Experimental("PBFT902")]
public sealed record ReplicaStatusDocument
{
    /// <summary>The <see cref="State"/> of a replica that stopped for good after an internal error.</summary>
    public const string Halted = "Halted";

    /// <summary>The <see cref="State"/> of a replica that sends nothing until its journal has space again.</summary>
    public const string OutOfSpace = "OutOfSpace";

    /// <summary>
    /// The <see cref="State"/> of a silo that runs no replica in its epoch. <see cref="HaltedBecause"/> says why.
    /// </summary>
    public const string Inactive = "Inactive";

    /// <summary>Makes the status of a replica whose numbers are unknown.</summary>
    internal static ReplicaStatusDocument Without(int id, string state) =>
        new()
        {
            Id = id,
            State = state,
            View = 0,
            LastExecuted = 0,
            StableCheckpoint = 0,
            StateDigest = "",
            Pending = 0,
            InFlight = 0,
        };

    /// <summary>i: its place among the members of its epoch.</summary>
    public required int Id { get; init; }

    /// <summary>The name of its member; null in a local cluster.</summary>
    public string? Member { get; init; }

    /// <summary>The epoch that it is in.</summary>
    public long Epoch { get; init; }

    /// <summary>
    /// Normal, ViewChanging, Behind, Diverged, OutOfSpace, Inactive or Halted. Or Silent, if it did not answer in time
    /// and the rest is unknown.
    /// </summary>
    public required string State { get; init; }

    /// <summary>v.</summary>
    public required long View { get; init; }

    /// <summary>The last sequence number executed.</summary>
    public required long LastExecuted { get; init; }

    /// <summary>h: the last stable checkpoint.</summary>
    public required long StableCheckpoint { get; init; }

    /// <summary>
    /// The digest of its state after <see cref="LastExecuted"/>, 64 hexadecimal digits. Empty if it is not known, as
    /// after a halt or during a repair.
    /// </summary>
    public required string StateDigest { get; init; }

    /// <summary>Requests that wait to be executed.</summary>
    public required int Pending { get; init; }

    /// <summary>Sequence numbers that were proposed or voted on, and are not executed yet.</summary>
    public required int InFlight { get; init; }

    /// <summary>
    /// The time that services were told in the last executed batch, in UTC. It never goes back. Null before the first
    /// request, and if it is not known.
    /// </summary>
    public DateTimeOffset? AgreedTime { get; init; }

    /// <summary>Open sessions.</summary>
    public int Sessions { get; init; }

    /// <summary>How many requests were refused because too many were waiting.</summary>
    public long RefusedBusy { get; init; }

    /// <summary>How many envelopes were dropped before the protocol saw them, by reason.</summary>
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

    /// <summary>How often it found evidence that a peer is faulty.</summary>
    public long Accusations { get; init; }

    /// <summary>The newest evidence, as sentences.</summary>
    public IReadOnlyList<string> Evidence
    {
        get => field ?? [];
        init;
    }

    /// <summary>
    /// Why it does not vote, if the state is Halted, OutOfSpace, Inactive or Unreachable. Otherwise null.
    /// </summary>
    public string? HaltedBecause { get; init; }

    /// <summary>Its injected fault, such as <c>lie</c>; null if none.</summary>
    public string? Fault { get; init; }

    /// <summary>Its health, and what it has heard of its peers; null if it does not run or did not answer.</summary>
    public ReplicaHealthDocument? Health { get; init; }

    /// <summary>The digest of the program in its silo, in 64 hexadecimal digits; null in a local cluster.</summary>
    public string? Program { get; init; }
}

/// <summary>Reads and writes the JSON of statuses.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(StatusDocument))]
[JsonSerializable(typeof(ReplicaStatusDocument))]
[JsonSerializable(typeof(MessageLogDocument))]
internal sealed partial class StatusJson : JsonSerializerContext;

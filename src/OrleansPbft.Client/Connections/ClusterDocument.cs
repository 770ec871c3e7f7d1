namespace OrleansPbft;

/// <summary>The JSON of <c>GET /v1/cluster</c>. <see cref="ClusterInfo"/> is the validated form of the same data.</summary>
/// <param name="ClusterId">The cluster's id in 32 hexadecimal digits. It is computed from the keys and the parameters.</param>
/// <param name="N">The number of replicas.</param>
/// <param name="F">The number of faulty replicas that the cluster tolerates.</param>
/// <param name="Quorum">The number of votes that a decision needs: 2f + 1 if there are 3f + 1 replicas.</param>
/// <param name="Service">The names of the replicated services, separated by commas.</param>
/// <param name="SessionWindow">How many requests of one session may be in flight.</param>
/// <param name="MaxRequestBytes">The maximum size of a signed request, in bytes.</param>
/// <param name="MaxOperationsPerRequest">The maximum number of operations in one request.</param>
/// <param name="Replicas">The n replicas in the order of their ids.</param>
/// <param name="MaxResultBytes">The maximum total size of the results of one request, in bytes.</param>
/// <param name="Parameters">
/// The digest of the other settings that all replicas share, in 64 hexadecimal digits. Null means all zeroes.
/// </param>
/// <param name="Configuration">
/// The cluster's current configuration, from which the other properties are derived. Omitted for a local cluster.
/// </param>
/// <param name="Founding">
/// The cluster's first configuration, from which the cluster's id is computed. Omitted until the configuration has
/// changed.
/// </param>
/// <param name="Epochs">
/// The certificates that lead from <see cref="Founding"/> to <see cref="Configuration"/>, as in a cluster file. Omitted
/// until the configuration has changed.
/// </param>
/// <param name="RecoveredFrom">For a restored local cluster, the id of the cluster that has made the backup.</param>
/// <param name="IsRehearsal">True for the throwaway copy of a backup. Omitted for any other cluster.</param>
[Experimental("PBFT902")]
public sealed record ClusterDocument(
    string ClusterId,
    int N,
    int F,
    int Quorum,
    string Service,
    int SessionWindow,
    int MaxRequestBytes,
    int MaxOperationsPerRequest,
    ReplicaDocument[] Replicas,
    int MaxResultBytes = 128 << 10,
    string? Parameters = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        IReadOnlyDictionary<string, string>? Configuration = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        IReadOnlyDictionary<string, string>? Founding = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] JsonElement? Epochs = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? RecoveredFrom = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool IsRehearsal = false
);

/// <summary>One replica in the JSON of <c>GET /v1/cluster</c>.</summary>
/// <param name="Id">The replica's id, which is its index in <see cref="ClusterDocument.Replicas"/>.</param>
/// <param name="PublicKey">The replica's P-256 public key, in 128 hexadecimal digits.</param>
[Experimental("PBFT902")]
public sealed record ReplicaDocument(int Id, string PublicKey);

[JsonSourceGenerationOptions(
    WriteIndented = true,
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(ClusterDocument))]
internal sealed partial class ClusterDocumentJson : JsonSerializerContext;

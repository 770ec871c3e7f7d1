using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace OrleansPbft;

/// <summary>
/// The JSON of <c>GET /v1/cluster</c>. <see cref="ClusterInfo"/> is the validated form of the same data.
/// </summary>
[Experimental("PBFT902")]
public sealed record ClusterDocument
{
    /// <summary>The cluster's id in 32 hexadecimal digits. It is computed from the keys and the parameters.</summary>
    public required string ClusterId { get; init; }

    /// <summary>The number of replicas.</summary>
    public required int N { get; init; }

    /// <summary>The number of faulty replicas that the cluster tolerates.</summary>
    public required int F { get; init; }

    /// <summary>The number of votes that a decision needs: 2f + 1 if there are 3f + 1 replicas.</summary>
    public required int Quorum { get; init; }

    /// <summary>The names of the replicated services, separated by commas.</summary>
    public required string Service { get; init; }

    /// <summary>How many requests of one session may be in flight.</summary>
    public required int SessionWindow { get; init; }

    /// <summary>The maximum size of a signed request, in bytes.</summary>
    public required int MaxRequestBytes { get; init; }

    /// <summary>The maximum total size of the results of one request, in bytes.</summary>
    public int MaxResultBytes { get; init; } = 128 << 10;

    /// <summary>The maximum number of operations in one request.</summary>
    public required int MaxOperationsPerRequest { get; init; }

    /// <summary>
    /// The digest of the other settings that all replicas share, in 64 hexadecimal digits. Null means all zeroes.
    /// </summary>
    public string? Parameters { get; init; }

    /// <summary>
    /// The cluster's current configuration, from which the other properties are derived. Omitted for a local cluster.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyDictionary<string, string>? Configuration { get; init; }

    /// <summary>
    /// The cluster's first configuration, from which the cluster's id is computed. Omitted until the configuration has
    /// changed.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyDictionary<string, string>? Founding { get; init; }

    /// <summary>
    /// The certificates that lead from <see cref="Founding"/> to <see cref="Configuration"/>, as in a cluster file.
    /// Omitted until the configuration has changed.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public JsonElement? Epochs { get; init; }

    /// <summary>The n replicas in the order of their ids.</summary>
    public required ReplicaDocument[] Replicas { get; init; }
}

/// <summary>One replica in the JSON of <c>GET /v1/cluster</c>.</summary>
[Experimental("PBFT902")]
public sealed record ReplicaDocument
{
    /// <summary>The replica's id, which is its index in <see cref="ClusterDocument.Replicas"/>.</summary>
    public required int Id { get; init; }

    /// <summary>The replica's P-256 public key, in 128 hexadecimal digits.</summary>
    public required string PublicKey { get; init; }
}

[JsonSourceGenerationOptions(
    WriteIndented = true,
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(ClusterDocument))]
internal sealed partial class ClusterDocumentJson : JsonSerializerContext;

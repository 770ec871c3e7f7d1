using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization;

namespace OrleansPbft;

/// <summary>The JSON of <c>GET /v1/cluster</c>. <see cref="ClusterInfo"/> has the same data after a check.</summary>
[Experimental("PBFT902")]
public sealed record ClusterDocument
{
    /// <summary>The cluster's id in 32 hexadecimal digits. It is computed from the keys and the parameters.</summary>
    public required string ClusterId { get; init; }

    /// <summary>n.</summary>
    public required int N { get; init; }

    /// <summary>f.</summary>
    public required int F { get; init; }

    /// <summary>q.</summary>
    public required int Quorum { get; init; }

    /// <summary>The name of the replicated service.</summary>
    public required string Service { get; init; }

    /// <summary>W: how many requests of one session may be in flight.</summary>
    public required int SessionWindow { get; init; }

    /// <summary>The most bytes of one signed request.</summary>
    public required int MaxRequestBytes { get; init; }

    /// <summary>The most bytes of all results of one request together.</summary>
    public int MaxResultBytes { get; init; } = 128 << 10;

    /// <summary>B: the most operations in one request.</summary>
    public required int MaxOperationsPerRequest { get; init; }

    /// <summary>
    /// The digest of the other settings that all replicas share, in 64 hexadecimal digits. Null stands for zeroes.
    /// </summary>
    public string? Parameters { get; init; }

    /// <summary>
    /// The settings of the current epoch, from which all other members of this document follow. Left out for a local
    /// cluster.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyDictionary<string, string>? Configuration { get; init; }

    /// <summary>The settings of epoch 0, from which the cluster's id follows. Left out in epoch 0.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyDictionary<string, string>? Founding { get; init; }

    /// <summary>The n replicas in the order of their ids.</summary>
    public required ReplicaDocument[] Replicas { get; init; }
}

/// <summary>One replica in the JSON of <c>GET /v1/cluster</c>.</summary>
[Experimental("PBFT902")]
public sealed record ReplicaDocument
{
    /// <summary>Its id: its place in the list.</summary>
    public required int Id { get; init; }

    /// <summary>Its public key: 64 bytes in base64.</summary>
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

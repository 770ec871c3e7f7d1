using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization;
using OrleansPbft.Client;

namespace OrleansPbft.Admin;

/// <summary>The JSON of <c>GET /v1/traces/{id}</c>: a message sequence diagram.</summary>
/// <remarks>
/// It shows what the replicas of this silo, or of its Orleans cluster, sent and received. What happened at others is
/// not known.
/// </remarks>
[Experimental("PBFT902")]
public sealed record TraceDocument
{
    /// <summary>The <see cref="Kind"/> of a batch of requests on its way through the three phases.</summary>
    public const string RequestKind = "request";

    /// <summary>The <see cref="Kind"/> of a view change.</summary>
    public const string ViewChangeKind = "viewChange";

    /// <summary>The <see cref="Kind"/> of a checkpoint that becomes stable.</summary>
    public const string CheckpointKind = "checkpoint";

    /// <summary>The id that stands for the newest request.</summary>
    public const string Last = "last";

    /// <summary>
    /// A letter and a number: n17 for sequence number 17, v3 for the change to view 3, c128 for the checkpoint at 128.
    /// </summary>
    public required string Id { get; init; }

    /// <summary>One of <see cref="RequestKind"/>, <see cref="ViewChangeKind"/>, <see cref="CheckpointKind"/>.</summary>
    public required string Kind { get; init; }

    /// <summary>A title for people.</summary>
    public required string Title { get; init; }

    /// <summary>
    /// When it began: UTC, by the silo's clock, in microseconds. All times in this document are relative to it.
    /// </summary>
    public required DateTime Start { get; init; }

    /// <summary>From <see cref="Start"/> to the last known event, in microseconds.</summary>
    public required long DurationUs { get; init; }

    /// <summary>n = 3f + 1, the number of replicas.</summary>
    public required int Replicas { get; init; }

    /// <summary>f.</summary>
    public required int Tolerated { get; init; }

    /// <summary>q.</summary>
    public required int Quorum { get; init; }

    /// <summary>The replicas of the silo that answers. It knows only what these saw.</summary>
    public required int[] Hosted { get; init; }

    /// <summary>
    /// The last view in which the batch was proposed. For a view change this is the new view, and for a checkpoint 0.
    /// </summary>
    public required long View { get; init; }

    /// <summary>The primary of <see cref="View"/>; null for a checkpoint.</summary>
    public int? Primary { get; init; }

    /// <summary>n; 0 for a view change.</summary>
    public required long Sequence { get; init; }

    /// <summary>The first eight digits of the digest that replicas agreed on; null if that is not known.</summary>
    public string? Digest { get; init; }

    /// <summary>How many requests the batch holds; null if this is not a batch.</summary>
    public int? Requests { get; init; }

    /// <summary>The first eight digits of the id of the first request's client; null if there is none.</summary>
    public string? Client { get; init; }

    /// <summary>The id of the trace in OpenTelemetry, in 32 hexadecimal digits; null if it is not sampled.</summary>
    public string? TraceId { get; init; }

    /// <summary>
    /// True if a quorum of the cluster has finished it. If this silo has fewer replicas, all of them must have.
    /// </summary>
    public required bool Complete { get; init; }

    /// <summary>
    /// The messages, ordered by when they were sent, when they arrived, kind, sender and receiver. A replica sends none
    /// to itself.
    /// </summary>
    public required TraceMessageDocument[] Messages { get; init; }

    /// <summary>The phases, ordered by replica and when they began.</summary>
    public required TracePhaseDocument[] Phases { get; init; }

    /// <summary>What happened meanwhile, oldest first.</summary>
    public required TraceEventDocument[] Events { get; init; }

    /// <summary>Asks a silo for one trace.</summary>
    /// <param name="endpoint">The silo's address, such as http://127.0.0.1:5080.</param>
    /// <param name="id">The trace's id, or <see cref="Last"/>.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <exception cref="PbftRefusedException">The silo refuses, because it keeps no such trace.</exception>
    /// <exception cref="PbftConnectionException">Nobody answers there, or the answer is not this document.</exception>
    public static async Task<TraceDocument> FetchAsync(
        Uri endpoint,
        string id,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentNullException.ThrowIfNull(id);
        var path = $"{TraceListDocument.Path}/{Uri.EscapeDataString(id)}";
        return await SiloHttp.GetAsync(endpoint, path, TraceJson.Default.TraceDocument, cancellationToken);
    }
}

/// <summary>How long one replica was in one phase of a trace.</summary>
[Experimental("PBFT902")]
public sealed record TracePhaseDocument
{
    /// <summary>i.</summary>
    public required int Replica { get; init; }

    /// <summary>
    /// pre-prepare, prepare, commit, execute or reply. For a view change: suspect or change. For a checkpoint:
    /// stabilise.
    /// </summary>
    public required string Phase { get; init; }

    /// <summary>When it began, in microseconds after the trace's start.</summary>
    public required long BeganUs { get; init; }

    /// <summary>When it ended, in microseconds after the trace's start; null if it has not.</summary>
    public long? EndedUs { get; init; }
}

/// <summary>One arrow of a message sequence diagram.</summary>
[Experimental("PBFT902")]
public sealed record TraceMessageDocument
{
    /// <summary>The value of <see cref="From"/> and <see cref="To"/> for clients.</summary>
    public const int Client = -1;

    /// <summary>
    /// A <see cref="Mark"/>: a replica of this silo should have sent it to another one, and it never arrived.
    /// </summary>
    public const string Missing = "missing";

    /// <summary>A <see cref="Mark"/>: it contradicts what the others say.</summary>
    public const string Lying = "lying";

    /// <summary>A <see cref="Mark"/>: it was sent again, because the first one did not arrive in time.</summary>
    public const string Resent = "resent";

    /// <summary>
    /// A <see cref="Mark"/>: its other end is at another organisation's silo, and only this end is known.
    /// </summary>
    public const string Unseen = "unseen";

    /// <summary>
    /// request, pre-prepare, prepare, commit, reply, checkpoint, suspect, view-change, new-view or forward.
    /// </summary>
    public required string Kind { get; init; }

    /// <summary>The replica that sent it, or <see cref="Client"/>.</summary>
    public required int From { get; init; }

    /// <summary>The replica that it was for, or <see cref="Client"/>.</summary>
    public required int To { get; init; }

    /// <summary>When it was sent, in microseconds after the trace's start; null if that is not known.</summary>
    public long? SentUs { get; init; }

    /// <summary>
    /// When it arrived and was verified, in microseconds after the trace's start; null if it did not arrive, or if that
    /// is not known.
    /// </summary>
    public long? ArrivedUs { get; init; }

    /// <summary>What is special about it; null if nothing.</summary>
    public string? Mark { get; init; }

    /// <summary>An explanation for people; null if it needs none.</summary>
    public string? Note { get; init; }

    /// <summary>
    /// The replicas whose silos reported it, if the traces of several silos were joined; else null. Each of them may
    /// have lied.
    /// </summary>
    public int[]? ToldBy { get; init; }
}

/// <summary>Something that happened at a replica during a trace.</summary>
[Experimental("PBFT902")]
public sealed record TraceEventDocument
{
    /// <summary>i.</summary>
    public required int Replica { get; init; }

    /// <summary>When it happened, in microseconds after the trace's start.</summary>
    public required long AtUs { get; init; }

    /// <summary>What happened, in a sentence.</summary>
    public required string Text { get; init; }
}

/// <summary>
/// Reads and writes the JSON of traces, events, rates and journals. It leaves out members that are null.
/// </summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    AllowDuplicateProperties = false,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true
)]
[JsonSerializable(typeof(TraceListDocument))]
[JsonSerializable(typeof(TraceDocument))]
[JsonSerializable(typeof(TraceSummaryDocument))]
[JsonSerializable(typeof(EventListDocument))]
[JsonSerializable(typeof(EventDocument))]
[JsonSerializable(typeof(LiveDocument))]
[JsonSerializable(typeof(JournalListDocument))]
internal sealed partial class TraceJson : JsonSerializerContext;

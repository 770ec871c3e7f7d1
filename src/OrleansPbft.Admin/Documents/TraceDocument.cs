namespace OrleansPbft.Admin;

/// <summary>The JSON of <c>GET /v1/traces/{id}</c>: a message sequence diagram.</summary>
/// <remarks>
/// The diagram shows only the messages that the replicas of this silo, or of its Orleans cluster, sent and received.
/// </remarks>
/// <param name="Id">
/// A letter and a number: n17 for sequence number 17, v3 for the change to view 3, c128 for the checkpoint at 128.
/// </param>
/// <param name="Kind">One of <see cref="RequestKind"/>, <see cref="ViewChangeKind"/>, <see cref="CheckpointKind"/>.</param>
/// <param name="Title">The title to display.</param>
/// <param name="Start">
/// When the trace began, in UTC by the silo's clock, with microsecond precision. All other times in this document are
/// relative to this time.
/// </param>
/// <param name="DurationUs">
/// From <see cref="Start"/> to the end, in microseconds, or until then to the last known event. A request ends with
/// f + 1 replies, and a view change or checkpoint when a quorum has finished it. Slower replicas finish later.
/// </param>
/// <param name="Replicas">The number of replicas in the cluster.</param>
/// <param name="Tolerated">The number f of faulty replicas that the cluster tolerates.</param>
/// <param name="Quorum">The number of votes that a decision needs: 2f + 1 if there are 3f + 1 replicas.</param>
/// <param name="Hosted">The ids of the replicas whose observations the trace includes.</param>
/// <param name="View">
/// The last view in which the batch was proposed. For a view change this is the new view, and for a checkpoint 0.
/// </param>
/// <param name="Sequence">The sequence number of the batch or checkpoint. 0 for a view change.</param>
/// <param name="Complete">
/// True if a quorum of replicas has finished the traced batch, view change or checkpoint. If <see cref="Hosted"/> has
/// fewer replicas than a quorum, all of them must have finished.
/// </param>
/// <param name="Messages">
/// The messages, ordered by when they were sent, when they arrived, kind, sender and receiver. A replica sends none to
/// itself.
/// </param>
/// <param name="Phases">The phases, ordered by replica and when they began.</param>
/// <param name="Events">The protocol events that occurred during the trace, oldest first.</param>
/// <param name="LateAfterUs">
/// When the cluster's <c>RequestTimeout</c> after the end is over, in microseconds after <see cref="Start"/>. A message
/// that arrives later stays missing, and its note says when it arrived. Null before the end.
/// </param>
/// <param name="Primary">The primary of <see cref="View"/>; null for a checkpoint.</param>
/// <param name="Digest">The first eight digits of the digest that replicas agreed on; null if that is not known.</param>
/// <param name="Requests">How many requests the batch holds; null if this is not a batch.</param>
/// <param name="Client">The first eight digits of the id of the first request's client; null if there is none.</param>
/// <param name="Operation">
/// The name of the batch's first operation, such as <c>KeyValueStore.Put</c> or <c>Account.Deposit</c>; null if there
/// is none. The name omits the key and the arguments, which may be confidential.
/// </param>
/// <param name="TraceId">The id of the trace in OpenTelemetry, in 32 hexadecimal digits; null if it is not sampled.</param>
[Experimental("PBFT902")]
public sealed record TraceDocument(
    string Id,
    string Kind,
    string Title,
    DateTime Start,
    long DurationUs,
    int Replicas,
    int Tolerated,
    int Quorum,
    int[] Hosted,
    long View,
    long Sequence,
    bool Complete,
    TraceMessageDocument[] Messages,
    TracePhaseDocument[] Phases,
    TraceEventDocument[] Events,
    long? LateAfterUs = null,
    int? Primary = null,
    string? Digest = null,
    int? Requests = null,
    string? Client = null,
    string? Operation = null,
    string? TraceId = null
)
{
    /// <summary>The <see cref="Kind"/> of a batch of requests on its way through the three phases.</summary>
    public const string RequestKind = "request";

    /// <summary>The <see cref="Kind"/> of a view change.</summary>
    public const string ViewChangeKind = "viewChange";

    /// <summary>The <see cref="Kind"/> of a checkpoint that becomes stable.</summary>
    public const string CheckpointKind = "checkpoint";

    /// <summary>The id that stands for the newest request.</summary>
    public const string Last = "last";

    /// <summary>Asks a silo for one trace.</summary>
    /// <param name="endpoint">The silo's address, such as http://127.0.0.1:5080.</param>
    /// <param name="id">The trace's id, or <see cref="Last"/>.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <returns>The trace with its messages, phases and events.</returns>
    /// <exception cref="PbftRefusedException">The silo has no such trace, or the caller is not its operator.</exception>
    /// <exception cref="PbftConnectionException">
    /// The silo cannot be reached within 10 s, or its response is not the expected JSON document.
    /// </exception>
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
/// <param name="Replica">The replica's id.</param>
/// <param name="Phase">
/// endorse, pre-prepare, prepare, commit, execute or reply. For a view change: suspect or change. For a checkpoint:
/// stabilise.
/// </param>
/// <param name="BeganUs">When the phase began, in microseconds after the trace's start.</param>
/// <param name="EndedUs">When the phase ended, in microseconds after the trace's start. Null if the phase has not ended.</param>
[Experimental("PBFT902")]
public sealed record TracePhaseDocument(int Replica, string Phase, long BeganUs, long? EndedUs = null);

/// <summary>One arrow of a message sequence diagram.</summary>
/// <param name="Kind">
/// request, forward, draft, endorsement, pre-prepare, prepare, commit, reply, checkpoint, suspect, view-change or
/// new-view.
/// </param>
/// <param name="From">The id of the sending replica, or <see cref="Client"/>.</param>
/// <param name="To">The id of the receiving replica, or <see cref="Client"/>.</param>
/// <param name="SentUs">When the message was sent, in microseconds after the trace's start. Null if the time is unknown.</param>
/// <param name="ArrivedUs">
/// When the message had arrived and was verified, in microseconds after the trace's start. Null if the message did not
/// arrive, or the time is unknown.
/// </param>
/// <param name="Mark">
/// <see cref="Missing"/>, <see cref="Lying"/>, <see cref="Differing"/>, <see cref="Resent"/> or <see cref="Unseen"/>.
/// Null for an ordinary message.
/// </param>
/// <param name="Note">An optional explanation to display with the message.</param>
/// <param name="ToldBy">
/// In a trace that was merged from several silos, the replicas whose silos reported the message. Any of those silos may
/// have lied. Null in the trace of a single silo.
/// </param>
[Experimental("PBFT902")]
public sealed record TraceMessageDocument(
    string Kind,
    int From,
    int To,
    long? SentUs = null,
    long? ArrivedUs = null,
    string? Mark = null,
    string? Note = null,
    int[]? ToldBy = null
)
{
    /// <summary>The value of <see cref="From"/> and <see cref="To"/> for clients.</summary>
    public const int Client = -1;

    /// <summary>A <see cref="Mark"/>: the message was expected between two observed replicas, but did not arrive in time.</summary>
    public const string Missing = "missing";

    /// <summary>A <see cref="Mark"/>: the message contradicts the messages of the other replicas.</summary>
    public const string Lying = "lying";

    /// <summary>
    /// A <see cref="Mark"/>: a draft or an endorsement differs from what was ordered. The sender may be correct,
    /// because a grain that is not deterministic has different outcomes at correct replicas.
    /// </summary>
    public const string Differing = "differing";

    /// <summary>A <see cref="Mark"/>: the message was retransmitted, because the first copy did not arrive in time.</summary>
    public const string Resent = "resent";

    /// <summary>
    /// A <see cref="Mark"/>: the sender or the receiver is at another organisation's silo, so only one end of the
    /// message was observed.
    /// </summary>
    public const string Unseen = "unseen";

    /// <summary>
    /// How long a message may be in transit before it is marked missing, in microseconds. If it arrives before
    /// <see cref="TraceDocument.LateAfterUs"/>, it is no longer missing.
    /// </summary>
    internal const long GraceUs = 100_000;
}

/// <summary>Something that happened at a replica during a trace.</summary>
/// <param name="Replica">The replica's id.</param>
/// <param name="AtUs">When the event occurred, in microseconds after the trace's start.</param>
/// <param name="Text">What happened, in a sentence.</param>
[Experimental("PBFT902")]
public sealed record TraceEventDocument(int Replica, long AtUs, string Text);

/// <summary>Serializes the HTTP API's documents about traces, events, throughput and journals. Null properties are omitted.</summary>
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

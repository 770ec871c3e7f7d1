namespace OrleansPbft.Admin;

/// <summary>
/// The JSON of <c>GET /v1/traces</c>: the newest traces that a silo keeps. A trace records the protocol messages of one
/// batch of requests, one view change or one checkpoint.
/// </summary>
/// <param name="Hosted">The ids of the replicas whose observations the traces include.</param>
/// <param name="Items">The traces, newest first.</param>
[Experimental("PBFT902")]
public sealed record TraceListDocument(int[] Hosted, TraceSummaryDocument[] Items)
{
    /// <summary>The HTTP path of this document. A single trace is at this path plus <c>/{id}</c>.</summary>
    public const string Path = "/v1/traces";

    /// <summary>How many traces are listed by default.</summary>
    public const int LimitDefault = 50;

    /// <summary>Asks a silo for the newest traces it keeps.</summary>
    /// <param name="endpoint">The silo's address, such as http://127.0.0.1:5080.</param>
    /// <param name="limit">The maximum number of traces.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <returns>The summaries of the traces, newest first.</returns>
    /// <exception cref="PbftRefusedException">The silo does not record traces, or the caller is not its operator.</exception>
    /// <exception cref="PbftConnectionException">
    /// The silo cannot be reached within 10 s, or its response is not the expected JSON document.
    /// </exception>
    public static async Task<TraceListDocument> FetchAsync(
        Uri endpoint,
        int limit = LimitDefault,
        CancellationToken cancellationToken = default
    )
    {
        var path = FormattableString.Invariant($"{Path}?limit={limit}");
        return await SiloHttp.GetAsync(endpoint, path, TraceJson.Default.TraceListDocument, cancellationToken);
    }
}

/// <summary>One trace in the list of <c>GET /v1/traces</c>.</summary>
/// <param name="Id">The id for <c>GET /v1/traces/{id}</c>, as in <see cref="TraceDocument.Id"/>.</param>
/// <param name="Kind">
/// One of <see cref="TraceDocument.RequestKind"/>, <see cref="TraceDocument.ViewChangeKind"/>,
/// <see cref="TraceDocument.CheckpointKind"/>.
/// </param>
/// <param name="Start">When the trace began, in UTC by the silo's clock, with microsecond precision.</param>
/// <param name="DurationUs">
/// From <see cref="Start"/> to the end, in microseconds, or until then to the last known event. A request ends with
/// f + 1 replies, and a view change or checkpoint when a quorum has finished it. Slower replicas finish later.
/// </param>
/// <param name="View">
/// The last view in which the batch was proposed. For a view change this is the new view, and for a checkpoint 0.
/// </param>
/// <param name="Sequence">The sequence number of the batch or checkpoint. 0 for a view change.</param>
/// <param name="Anomalies">How many messages are missing or contradict the others.</param>
/// <param name="Complete">
/// True if a quorum of replicas has finished the traced batch, view change or checkpoint. If the silo observes fewer
/// replicas than a quorum, all of them must have finished.
/// </param>
/// <param name="Title">The title to display.</param>
/// <param name="Requests">How many requests the batch holds; null if this is not a batch.</param>
/// <param name="Client">The first eight digits of the id of the first request's client; null if there is none.</param>
/// <param name="Operation">
/// The name of the batch's first operation, such as <c>KeyValueStore.Put</c> or <c>Account.Deposit</c>; null if there
/// is none. The name omits the key and the arguments, which may be confidential.
/// </param>
/// <param name="HasLies">True if one of the <see cref="Anomalies"/> contradicts other messages.</param>
[Experimental("PBFT902")]
public sealed record TraceSummaryDocument(
    string Id,
    string Kind,
    DateTime Start,
    long DurationUs,
    long View,
    long Sequence,
    int Anomalies,
    bool Complete,
    string Title,
    int? Requests = null,
    string? Client = null,
    string? Operation = null,
    bool HasLies = false
);

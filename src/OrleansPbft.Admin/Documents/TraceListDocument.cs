using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Client;

namespace OrleansPbft.Admin;

/// <summary>
/// The JSON of <c>GET /v1/traces</c>: the newest traces that a silo keeps. A trace records the protocol messages of one
/// batch of requests, one view change or one checkpoint.
/// </summary>
[Experimental("PBFT902")]
public sealed record TraceListDocument
{
    /// <summary>The HTTP path of this document. A single trace is at this path plus <c>/{id}</c>.</summary>
    public const string Path = "/v1/traces";

    /// <summary>How many traces are listed by default.</summary>
    public const int LimitDefault = 50;

    /// <summary>The ids of the replicas whose observations the traces include.</summary>
    public required int[] Hosted { get; init; }

    /// <summary>The traces, newest first.</summary>
    public required TraceSummaryDocument[] Items { get; init; }

    /// <summary>Asks a silo for the newest traces it keeps.</summary>
    /// <param name="endpoint">The silo's address, such as http://127.0.0.1:5080.</param>
    /// <param name="limit">The maximum number of traces.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <returns>The summaries of the traces, newest first.</returns>
    /// <exception cref="PbftRefusedException">
    /// The silo does not record traces, or the caller is not its operator.
    /// </exception>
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
[Experimental("PBFT902")]
public sealed record TraceSummaryDocument
{
    /// <summary>The id for <c>GET /v1/traces/{id}</c>, as in <see cref="TraceDocument.Id"/>.</summary>
    public required string Id { get; init; }

    /// <inheritdoc cref="TraceDocument.Kind"/>
    public required string Kind { get; init; }

    /// <summary>When the trace began, in UTC by the silo's clock, with microsecond precision.</summary>
    public required DateTime Start { get; init; }

    /// <inheritdoc cref="TraceDocument.DurationUs"/>
    public required long DurationUs { get; init; }

    /// <inheritdoc cref="TraceDocument.View"/>
    public required long View { get; init; }

    /// <summary>The sequence number of the batch or checkpoint. 0 for a view change.</summary>
    public required long Sequence { get; init; }

    /// <summary>How many requests the batch holds; null if this is not a batch.</summary>
    public int? Requests { get; init; }

    /// <summary>The first eight digits of the id of the first request's client; null if there is none.</summary>
    public string? Client { get; init; }

    /// <inheritdoc cref="TraceDocument.Operation"/>
    public string? Operation { get; init; }

    /// <summary>How many messages are missing or contradict the others.</summary>
    public required int Anomalies { get; init; }

    /// <summary>True if one of the <see cref="Anomalies"/> contradicts other messages.</summary>
    public bool HasLies { get; init; }

    /// <summary>
    /// True if a quorum of replicas has finished the traced batch, view change or checkpoint. If the silo observes
    /// fewer replicas than a quorum, all of them must have finished.
    /// </summary>
    public required bool Complete { get; init; }

    /// <summary>The title to display.</summary>
    public required string Title { get; init; }
}

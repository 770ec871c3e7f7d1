namespace OrleansPbft.Admin;

/// <summary>The JSON of <c>GET /v1/events</c>: the newest events at the replicas of a silo.</summary>
/// <param name="Items">The events, newest last.</param>
[Experimental("PBFT902")]
public sealed record EventListDocument(EventDocument[] Items)
{
    /// <summary>The HTTP path of this document. A request that accepts text/event-stream receives events as they happen.</summary>
    public const string Path = "/v1/events";

    /// <summary>How many events are listed by default.</summary>
    public const int LimitDefault = 100;

    /// <summary>Asks a silo for the newest events.</summary>
    /// <param name="endpoint">The silo's address, such as http://127.0.0.1:5080.</param>
    /// <param name="limit">The maximum number of events.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <returns>The most recent events, oldest first.</returns>
    /// <exception cref="PbftRefusedException">The silo does not record events, or the caller is not its operator.</exception>
    /// <exception cref="PbftConnectionException">
    /// The silo cannot be reached within 10 s, or its response is not the expected JSON document.
    /// </exception>
    public static async Task<EventListDocument> FetchAsync(
        Uri endpoint,
        int limit = LimitDefault,
        CancellationToken cancellationToken = default
    )
    {
        var path = FormattableString.Invariant($"{Path}?limit={limit}");
        return await SiloHttp.GetAsync(endpoint, path, TraceJson.Default.EventListDocument, cancellationToken);
    }
}

/// <summary>Something that happened at a replica: one entry of <c>GET /v1/events</c>.</summary>
/// <param name="Id">The event's number. A silo counts its events from 1 after every start.</param>
/// <param name="At">The time of the event in UTC, by the silo's clock.</param>
/// <param name="Replica">The id of the replica at which the event occurred.</param>
/// <param name="Kind">
/// The machine-readable kind of event: the name of a <c>ProtocolEventKind</c>, or Accused, MadeFaulty, Healed or
/// Halted.
/// </param>
/// <param name="View">The view number of the event.</param>
/// <param name="Sequence">The sequence number that the event concerns, or 0 if there is none.</param>
/// <param name="Severity"><see cref="Info"/>, <see cref="Warning"/> or <see cref="Fault"/>.</param>
/// <param name="Text">What happened, in a sentence.</param>
/// <param name="About">
/// The id of another replica that the event concerns, such as an accused replica. Null if there is none.
/// </param>
[Experimental("PBFT902")]
public sealed record EventDocument(
    long Id,
    DateTime At,
    int Replica,
    string Kind,
    long View,
    long Sequence,
    string Severity,
    string Text,
    int? About = null
)
{
    /// <summary>A <see cref="Severity"/>: normal work of the protocol.</summary>
    public const string Info = "info";

    /// <summary>
    /// A <see cref="Severity"/>: a problem that the protocol handles, such as a time-out, a lost message or a full
    /// queue.
    /// </summary>
    public const string Warning = "warning";

    /// <summary>A <see cref="Severity"/>: a replica is faulty.</summary>
    public const string Fault = "fault";
}

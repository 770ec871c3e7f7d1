using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Client;

namespace OrleansPbft.Admin;

/// <summary>The JSON of <c>GET /v1/events</c>: the newest events at the replicas of a silo.</summary>
[Experimental("PBFT902")]
public sealed record EventListDocument
{
    /// <summary>Where a silo serves it. A request that accepts text/event-stream gets events as they happen.</summary>
    public const string Path = "/v1/events";

    /// <summary>How many events are listed by default.</summary>
    public const int LimitDefault = 100;

    /// <summary>The events, newest last.</summary>
    public required EventDocument[] Items { get; init; }

    /// <summary>Asks a silo for the newest events.</summary>
    /// <param name="endpoint">The silo's address, such as http://127.0.0.1:5080.</param>
    /// <param name="limit">The most events to get.</param>
    /// <param name="cancellationToken">Cancels the request.</param>
    /// <exception cref="PbftRefusedException">The silo refuses, because it records nothing.</exception>
    /// <exception cref="PbftConnectionException">Nobody answers there, or the answer is not this document.</exception>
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
[Experimental("PBFT902")]
public sealed record EventDocument
{
    /// <summary>A <see cref="Severity"/>: normal work of the protocol.</summary>
    public const string Info = "info";

    /// <summary>A <see cref="Severity"/>: something is late, lost or full, and the protocol handles it.</summary>
    public const string Warning = "warning";

    /// <summary>A <see cref="Severity"/>: a replica is faulty.</summary>
    public const string Fault = "fault";

    /// <summary>Its number. A silo counts its events from 1 after every start.</summary>
    public required long Id { get; init; }

    /// <summary>When: UTC, by the silo's clock.</summary>
    public required DateTime At { get; init; }

    /// <summary>The replica at which it happened.</summary>
    public required int Replica { get; init; }

    /// <summary>
    /// The kind, for programs: the name of a ProtocolEventKind, or Accused, MadeFaulty, Healed or Halted.
    /// </summary>
    public required string Kind { get; init; }

    /// <summary>v.</summary>
    public required long View { get; init; }

    /// <summary>n, or 0.</summary>
    public required long Sequence { get; init; }

    /// <summary>The replica that it concerns, such as the accused one; null if none.</summary>
    public int? About { get; init; }

    /// <summary><see cref="Info"/>, <see cref="Warning"/> or <see cref="Fault"/>.</summary>
    public required string Severity { get; init; }

    /// <summary>What happened, in a sentence.</summary>
    public required string Text { get; init; }
}

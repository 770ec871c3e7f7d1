using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft.Admin;

/// <summary>A client that a replica throttles to leave time for other clients (see <c>pbft docs health</c>).</summary>
[Experimental("PBFT902")]
public sealed record ThrottleDocument
{
    /// <summary>The client's id. Only members of the cluster can see this value.</summary>
    public string? Client { get; init; }

    /// <summary>How many seconds the client was throttled. The count restarts after 10 s without throttling.</summary>
    public required double Seconds { get; init; }
}

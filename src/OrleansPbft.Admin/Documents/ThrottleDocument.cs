using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft.Admin;

/// <summary>A client that a replica makes wait, so that other clients get their share (see <c>pbft docs health</c>).</summary>
[Experimental("PBFT902")]
public sealed record ThrottleDocument
{
    /// <summary>The client's id. Only members of the cluster get this value.</summary>
    public string? Client { get; init; }

    /// <summary>For how many seconds the client was throttled, since it was last free of that for 10 s.</summary>
    public required double Seconds { get; init; }
}

using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft.Admin;

/// <summary>A client that a replica makes wait, so that other clients get their share (see <c>pbft docs health</c>).</summary>
[Experimental("PBFT902")]
public sealed record ThrottleDocument
{
    internal const string Share = "share";
    internal const string LongCalls = "long-calls";
    internal const string Flood = "flood";

    /// <summary>The client's id. Only members of the cluster get this value.</summary>
    public string? Client { get; init; }

    /// <summary>
    /// Why the client last had to wait: <c>share</c> if it yielded to another busy client, <c>long-calls</c> for single
    /// calls of 40 ms or more, or <c>flood</c> for the number and size of its messages.
    /// </summary>
    public required string Reason { get; init; }

    /// <summary>For how many seconds the client was throttled, since it was last free of that for 10 s.</summary>
    public required double Seconds { get; init; }
}

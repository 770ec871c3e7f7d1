namespace OrleansPbft.Admin;

/// <summary>A client that a replica throttles to leave time for other clients (see <c>pbft docs sizing</c>).</summary>
/// <param name="Seconds">How many seconds the client was throttled. The count restarts after 10 s without throttling.</param>
/// <param name="Client">The client's id. Only members of the cluster can see this value.</param>
[Experimental("PBFT902")]
public sealed record ThrottleDocument(double Seconds, string? Client = null);

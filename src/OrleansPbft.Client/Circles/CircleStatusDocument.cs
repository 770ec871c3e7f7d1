namespace OrleansPbft.Client;

/// <summary>What a host knows about itself, and has read about its circle from the cluster.</summary>
/// <param name="Participant">The party or guest whose host this is.</param>
/// <param name="State">That of the host, such as <c>Running</c> or <c>RolledBack</c>.</param>
/// <param name="Problem">Why the host runs no calls, if it knows.</param>
/// <param name="Settled">The number of the last batch of calls that has settled.</param>
/// <param name="OldestSeconds">For how long the oldest waiting batch has waited.</param>
internal sealed record CircleStatusDocument(
    string Circle,
    string Fingerprint,
    string Participant,
    string State,
    string? Problem,
    int Needed,
    long Settled,
    long Waiting,
    double OldestSeconds,
    PartyDocument[] Parties
);

/// <param name="Confirmed">The number of the last batch that the party has confirmed.</param>
/// <param name="Differed">The batch for which it has confirmed another outcome than the others; null unless that is recent.</param>
/// <param name="IsAwaited">True if another party has approved a renewal, and this one has not.</param>
/// <param name="Release">The version of OrleansPbft that its host reports.</param>
internal sealed record PartyDocument(
    string Name,
    long Confirmed,
    bool IsSilent,
    long? Differed,
    bool IsAwaited,
    string Release
);

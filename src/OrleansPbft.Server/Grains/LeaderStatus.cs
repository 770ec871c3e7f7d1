namespace OrleansPbft.Server;

/// <summary>The status of one leader.</summary>
/// <param name="Queued">Requests that wait to be proposed.</param>
/// <param name="Outstanding">Proposals made and not yet executed.</param>
/// <param name="Rejected">
/// Envelopes dropped because they did not prove their sender, or because a queue was full.
/// </param>
/// <param name="Halted">Why it halted; null while it works.</param>
[GenerateSerializer]
[Immutable]
[Alias("OrleansPbft.LeaderStatus")]
internal sealed record LeaderStatus(
    [property: Id(0)] int Id,
    [property: Id(1)] int Queued,
    [property: Id(2)] int Outstanding,
    [property: Id(3)] long Rejected,
    [property: Id(4)] string? Halted
);

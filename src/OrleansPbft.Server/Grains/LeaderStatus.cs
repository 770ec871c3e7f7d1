namespace OrleansPbft.Server;

/// <summary>The status of one leader.</summary>
/// <param name="Queued">Requests that wait to be proposed.</param>
/// <param name="Outstanding">Proposals made and not yet executed.</param>
[GenerateSerializer]
[Immutable]
[Alias("OrleansPbft.LeaderStatus")]
internal sealed record LeaderStatus(
    [property: Id(0)] int Id,
    [property: Id(1)] int Queued,
    [property: Id(2)] int Outstanding
);

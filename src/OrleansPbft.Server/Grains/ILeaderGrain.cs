using Orleans.Concurrency;

namespace OrleansPbft.Server;

/// <summary>
/// The ordering role of one replica. Its grain key is the replica's id.
/// </summary>
[Alias("OrleansPbft.ILeaderGrain")]
internal interface ILeaderGrain : IGrainWithIntegerKey
{
    /// <summary>Activates the grain, so that its leader runs.</summary>
    [OneWay]
    [Alias("Wake")]
    Task Wake();

    /// <summary>Gets the status of this leader.</summary>
    [Alias("GetStatus")]
    Task<LeaderStatus> GetStatus();
}

using Orleans.Concurrency;

namespace OrleansPbft.Server;

/// <summary>
/// The ordering role of one replica. Its grain key is the replica's id, and only that replica calls it.
/// </summary>
[Alias("OrleansPbft.ILeaderGrain")]
internal interface ILeaderGrain : IGrainWithIntegerKey
{
    /// <summary>Activates the grain, because something waits for its leader.</summary>
    [OneWay]
    [Alias("Wake")]
    Task Wake();

    /// <summary>Gets the status of this leader.</summary>
    [Alias("GetStatus")]
    Task<LeaderStatus> GetStatus();
}

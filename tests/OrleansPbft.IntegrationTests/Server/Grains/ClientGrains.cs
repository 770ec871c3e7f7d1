using OrleansPbft.Server;

namespace OrleansPbft;

internal static class ClientGrains
{
    /// <summary>Gets the client of the <see cref="ClientGrain"/> with this name. It signs with a key of its own.</summary>
    public static IPbftClient ClientOfGrain(this IGrainFactory grains, string name) =>
        new ClientGrainProxy(grains.GetGrain<IClientGrain>(name), skipped: new());
}

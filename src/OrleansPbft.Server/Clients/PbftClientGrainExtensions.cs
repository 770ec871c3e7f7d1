using OrleansPbft.Server;

namespace OrleansPbft;

/// <summary>Makes clients inside a silo.</summary>
public static class PbftClientGrainExtensions
{
    /// <summary>Gets the client of a session, which runs in a grain.</summary>
    /// <param name="grains">The silo's grains.</param>
    /// <param name="session">The session's name. Callers that give the same name share the session.</param>
    public static IPbftClient GetPbftClient(this IGrainFactory grains, string session)
    {
        ArgumentNullException.ThrowIfNull(grains);
        return new ClientGrainProxy(grains.GetGrain<IClientGrain>(session));
    }
}

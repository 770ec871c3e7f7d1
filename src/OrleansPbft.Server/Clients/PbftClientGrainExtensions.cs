using OrleansPbft.Server;

namespace OrleansPbft;

/// <summary>Provides PBFT clients to grains and other code inside a silo.</summary>
public static class PbftClientGrainExtensions
{
    /// <summary>
    /// Gets a client whose requests are signed and sent by a client grain, which also collects the replies.
    /// </summary>
    /// <remarks>
    /// If all replicas are in one Orleans cluster, each activation of the client grain signs with a new key, so the
    /// client has no lasting identity. On a silo that uses <c>AddPbftFederationMember</c> or <c>AddPbftClient</c>, it
    /// signs with the client key that was passed to that method. Like any grain call, the client's calls can also fail
    /// with an <see cref="OrleansException"/> or a call filter's exception, after which the outcome is unknown.
    /// </remarks>
    /// <param name="grains">The silo's grain factory.</param>
    /// <param name="session">
    /// Any name, which becomes the client grain's key. Callers on the same silo that give the same name share that
    /// grain.
    /// </param>
    /// <returns>A client that needs no disposal. Nothing is sent until its first call.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="grains"/> is null.</exception>
    /// <example>
    /// <code>
    /// var store = new KeyValueClient(GrainFactory.GetPbftClient("orders"));
    /// await store.PutAsync("greeting", "hello"u8.ToArray());
    /// </code>
    /// </example>
    public static IPbftClient GetPbftClient(this IGrainFactory grains, string session)
    {
        ArgumentNullException.ThrowIfNull(grains);
        return new ClientGrainProxy(grains.GetGrain<IClientGrain>(session));
    }
}

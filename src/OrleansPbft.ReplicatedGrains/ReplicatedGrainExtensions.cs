using Microsoft.Extensions.Logging;
using Orleans.Streams;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft;

/// <summary>Calls replicated grains from outside.</summary>
/// <remarks>
/// A call throws what the grain threw, with its type, message and fields, if this program has that type. Any other
/// failure is a <see cref="PbftException"/>.
/// </remarks>
public static class ReplicatedGrainExtensions
{
    /// <summary>Gets a replicated grain.</summary>
    /// <param name="client">The client that signs the calls. The grain sees it as the caller.</param>
    /// <param name="key">The grain's key.</param>
    /// <param name="callId">
    /// An idempotency key for one call that changes something, of 1 to 200 characters. Every call through the returned
    /// grain has it, so get a grain for each call. Repeat the call if you do not know whether it was executed: within a
    /// day, it returns the first result instead of being executed twice. Another call with that id is refused. A call
    /// that failed has changed nothing, and is executed again.
    /// </param>
    /// <exception cref="NotSupportedException">
    /// There is an id, and the client is from <c>GetPbftClient</c>, whose key does not last.
    /// </exception>
    /// <typeparam name="TGrain">The grain's interface.</typeparam>
    public static TGrain GetGrain<TGrain>(this IPbftClient client, string key, string? callId = null)
        where TGrain : class, IReplicatedGrain
    {
        var grain = (TGrain)client.GetGrainFactory().GetGrain(typeof(TGrain), key);
        return callId is null ? grain : grain.WithCallId(callId);
    }

    /// <summary>Gets a replicated grain whose key is a number.</summary>
    public static TGrain GetGrain<TGrain>(this IPbftClient client, long key)
        where TGrain : class, IReplicatedGrain, IGrainWithIntegerKey => client.GetGrainFactory().GetGrain<TGrain>(key);

    /// <summary>Gets a replicated grain whose key is a Guid.</summary>
    public static TGrain GetGrain<TGrain>(this IPbftClient client, Guid key)
        where TGrain : class, IReplicatedGrain, IGrainWithGuidKey => client.GetGrainFactory().GetGrain<TGrain>(key);

    /// <summary>
    /// Gets Orleans' interface for replicated grains with any kind of key, whose calls this client signs. So code that
    /// takes an <see cref="IGrainFactory"/> works without an Orleans client.
    /// </summary>
    /// <param name="client">The client that signs the calls.</param>
    /// <param name="log">
    /// Where the client's observers report a gap. Without it, the next call that passes an observer throws that instead.
    /// </param>
    public static IGrainFactory GetGrainFactory(this IPbftClient client, ILogger? log = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        return new ClientGrainFactory(client) { Log = log };
    }

    /// <summary>Gets the streams of replicated grains, to subscribe to them (docs/guides/streams.md).</summary>
    /// <remarks>The classes that publish must allow this client to read <see cref="GrainData.Events"/>.</remarks>
    public static IStreamProvider GetStreamProvider(this IPbftClient client)
    {
        ArgumentNullException.ThrowIfNull(client);
        return new ClientStreamProvider(() => Task.FromResult(client), services: null);
    }

    /// <summary>
    /// Gives a call an id, so that it can be repeated safely:
    /// <c>grains.GetGrain&lt;IAccount&gt;("alice").WithCallId("invoice-4711").Deposit(100)</c>.
    /// </summary>
    /// <param name="grain">A grain from Orleans, from a client or from a tester. It does not change.</param>
    /// <param name="callId">
    /// As for <see cref="GetGrain{TGrain}(IPbftClient, string, string)"/>. For a grain from Orleans it belongs to the
    /// silo's key, so it is refused in an Orleans cluster with replicas on several silos. It is also refused in calls
    /// between replicated grains, and in read-only calls.
    /// </param>
    /// <typeparam name="TGrain">The grain's interface.</typeparam>
    public static TGrain WithCallId<TGrain>(this TGrain grain, string callId)
        where TGrain : class, IReplicatedGrain
    {
        ArgumentNullException.ThrowIfNull(grain);
        ArgumentNullException.ThrowIfNull(callId);
        return grain is GrainProxy own ? (TGrain)(object)own.With(callId) : CallIdProxy.Create(grain, callId);
    }
}

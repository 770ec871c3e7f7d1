using System.Reflection;
using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Makes a <see cref="GrainCall"/> of each call of an interface's method.</summary>
internal class GrainProxy : DispatchProxy
{
    private IGrainCaller _caller = null!;
    private string _grain = "";
    private string _key = "";
    private string? _id;
    private bool _hasTransientKey;

    public static TGrain Create<TGrain>(IGrainCaller caller, string key, bool hasTransientKey = false)
        where TGrain : class, IReplicatedGrain
    {
        ArgumentNullException.ThrowIfNull(key);
        var proxy = Create<TGrain, GrainProxy>();
        var own = (GrainProxy)(object)proxy;
        (own._caller, own._grain, own._key, own._hasTransientKey) = (
            caller,
            GrainClass.NameOf(typeof(TGrain)),
            key,
            hasTransientKey
        );
        return proxy;
    }

    /// <summary>The same grain, with an id for its call.</summary>
    public GrainProxy With(string id)
    {
        if (_hasTransientKey)
            throw new NotSupportedException(ITransientKeyClient.NoCallIds);
        var copy = (GrainProxy)MemberwiseClone();
        copy._id = id;
        return copy;
    }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
    {
        try
        {
            var method = GrainMethod.Of(targetMethod!);
            var token = args is [.., CancellationToken last] ? last : CancellationToken.None;
            return method.Answer.ToCaller(
                _caller.CallAsync(method.CreateCall(_grain, _key, args, _id), method.IsReadOnly, token)
            );
        }
        catch (Exception problem) when (_caller is GrainTurn turn)
        {
            turn.Fail(problem);
            throw;
        }
    }
}

/// <summary>
/// Sends an id with a call through Orleans. It is in the request context only while that call is sent, so later calls
/// do not inherit it.
/// </summary>
internal class CallIdProxy : DispatchProxy
{
    private const string Entry = "OrleansPbft.CallId";

    private object _grain = null!;
    private string _id = "";

    public static TGrain Create<TGrain>(TGrain grain, string id)
        where TGrain : class
    {
        var proxy = Create<TGrain, CallIdProxy>();
        var own = (CallIdProxy)(object)proxy;
        (own._grain, own._id) = (grain is CallIdProxy named ? named._grain : grain, id);
        return proxy;
    }

    /// <summary>Gets the id of the call that has arrived; null if it has none.</summary>
    public static string? Take()
    {
        var id = RequestContext.Get(Entry) as string;
        if (id is not null)
            RequestContext.Remove(Entry); // or it would travel on with the silo's messages
        return id;
    }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
    {
        RequestContext.Set(Entry, _id);
        try
        {
            return targetMethod!.Invoke(_grain, BindingFlags.DoNotWrapExceptions, binder: null, args, culture: null);
        }
        finally
        {
            RequestContext.Remove(Entry);
        }
    }
}

/// <summary>A client whose key may change between two calls.</summary>
internal interface ITransientKeyClient : IPbftClient
{
    const string NoCallIds =
        "A call id belongs to the key that signs the call, and a client from GetPbftClient gets a new key whenever Orleans activates it. "
        + "Use grains.GetGrain<T>(key).WithCallId(id), or a key of your own: orleans.CreatePbftClientAsync(key).";
}

/// <summary>Calls replicated grains from outside.</summary>
public static class ReplicatedGrainExtensions
{
    /// <summary>Gets a replicated grain.</summary>
    /// <param name="client">The client that signs the calls. The grain sees it as the caller.</param>
    /// <param name="key">The grain's key.</param>
    /// <param name="callId">
    /// A name for one call that changes something, of 1 to 200 characters. Every call through the returned grain has
    /// it, so get a grain for each call. Repeat the call if you do not know whether it was executed: within a day, it
    /// returns the first result instead of being executed twice. Another call with that name is refused. A call that
    /// failed has changed nothing, and is executed again.
    /// </param>
    /// <exception cref="NotSupportedException">
    /// There is an id, and the client is from <c>GetPbftClient</c>, whose key does not last.
    /// </exception>
    /// <typeparam name="TGrain">The grain's interface.</typeparam>
    public static TGrain GetGrain<TGrain>(this IPbftClient client, string key, string? callId = null)
        where TGrain : class, IReplicatedGrain
    {
        ArgumentNullException.ThrowIfNull(client);
        var grain = GrainProxy.Create<TGrain>(new GrainClient(client), key, client is ITransientKeyClient);
        return callId is null ? grain : grain.WithCallId(callId);
    }

    /// <summary>
    /// Gives a call an id, so that it can be repeated safely:
    /// <c>grains.GetGrain&lt;IAccount&gt;("alice").WithCallId("invoice-4711").Deposit(100)</c>.
    /// </summary>
    /// <param name="grain">A grain from Orleans, from a client or from a tester. It does not change.</param>
    /// <param name="callId">
    /// As for <see cref="GetGrain"/>. For a grain from Orleans it belongs to the silo's key, so it is refused in an
    /// Orleans cluster with replicas on several silos. It is also refused in calls between replicated grains, and in
    /// read-only calls.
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

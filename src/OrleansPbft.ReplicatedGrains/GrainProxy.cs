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

    public static TGrain Create<TGrain>(IGrainCaller caller, string key, string? id = null)
        where TGrain : class, IReplicatedGrain
    {
        ArgumentNullException.ThrowIfNull(key);
        var proxy = Create<TGrain, GrainProxy>();
        var own = (GrainProxy)(object)proxy;
        (own._caller, own._grain, own._key, own._id) = (caller, GrainClass.NameOf(typeof(TGrain)), key, id);
        return proxy;
    }

    /// <summary>The same grain, with an id for its call.</summary>
    public GrainProxy With(string id)
    {
        var copy = (GrainProxy)MemberwiseClone();
        copy._id = id;
        return copy;
    }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
    {
        var method = GrainMethod.Of(targetMethod!);
        var token = args is [.., CancellationToken last] ? last : CancellationToken.None;
        return method.Answer.ToCaller(_caller.CallAsync(new(_grain, _key, method.Name, method.Write(args), _id), method.IsReadOnly, token));
    }
}

/// <summary>Sends an id with a call through Orleans. It is in the request context only while that call is sent, so later calls do not inherit it.</summary>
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
        if (id is not null) RequestContext.Remove(Entry); // or it would travel on with the silo's messages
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

/// <summary>Calls replicated grains from outside.</summary>
public static class ReplicatedGrainExtensions
{
    /// <summary>Gets a replicated grain.</summary>
    /// <param name="client">The client that signs the calls. The grain sees it as the caller.</param>
    /// <param name="key">The grain's key.</param>
    /// <param name="callId">A name for the next call, which this client has not given to another one. Make the call with the same name again if you do not know whether
    /// it was executed: within a day, it returns the first result instead of being executed twice. A call that failed has changed nothing, and is executed again.</param>
    /// <typeparam name="TGrain">The grain's interface.</typeparam>
    public static TGrain GetGrain<TGrain>(this IPbftClient client, string key, string? callId = null)
        where TGrain : class, IReplicatedGrain
    {
        ArgumentNullException.ThrowIfNull(client);
        return GrainProxy.Create<TGrain>(new GrainClient(client), key, callId);
    }

    /// <summary>Gives a call an id, so that it can be repeated safely: <c>grains.GetGrain&lt;IAccount&gt;("alice").WithCallId("invoice-4711").Deposit(100)</c>.</summary>
    /// <param name="grain">A grain from Orleans, from a client or from a tester. It does not change.</param>
    /// <param name="callId">As for <see cref="GetGrain"/>. For a grain from Orleans it belongs to the key of the silo that takes the call, so only that silo knows it.</param>
    /// <typeparam name="TGrain">The grain's interface.</typeparam>
    public static TGrain WithCallId<TGrain>(this TGrain grain, string callId)
        where TGrain : class, IReplicatedGrain
    {
        ArgumentNullException.ThrowIfNull(grain);
        ArgumentNullException.ThrowIfNull(callId);
        return grain is GrainProxy own ? (TGrain)(object)own.With(callId) : CallIdProxy.Create(grain, callId);
    }
}

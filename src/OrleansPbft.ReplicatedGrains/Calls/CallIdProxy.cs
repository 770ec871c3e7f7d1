using System.Reflection;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Wraps an Orleans grain reference, and sends a call id (an idempotency key) with each call. The id is in the request
/// context only while that call is sent, so later calls do not inherit the id.
/// </summary>
internal class CallIdProxy : DispatchProxy
{
    private const string ContextKey = "OrleansPbft.CallId";

    private string _id = "";

    /// <summary>The wrapped Orleans grain reference.</summary>
    public object Grain { get; private set; } = null!;

    public static TGrain Create<TGrain>(TGrain grain, string id)
        where TGrain : class
    {
        var proxy = Create<TGrain, CallIdProxy>();
        var own = (CallIdProxy)(object)proxy;
        (own.Grain, own._id) = (grain is CallIdProxy named ? named.Grain : grain, id);
        return proxy;
    }

    /// <summary>
    /// Removes the id of the incoming call from the request context, and returns it; null if the call has no id.
    /// </summary>
    public static string? Take()
    {
        var id = RequestContext.Get(ContextKey) as string;
        if (id is not null)
            RequestContext.Remove(ContextKey); // or Orleans would propagate it with the silo's own calls
        return id;
    }

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
    {
        RequestContext.Set(ContextKey, _id);
        try
        {
            return targetMethod!.Invoke(Grain, BindingFlags.DoNotWrapExceptions, binder: null, args, culture: null);
        }
        finally
        {
            RequestContext.Remove(ContextKey);
        }
    }
}

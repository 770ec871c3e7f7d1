namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// An Orleans request whose arguments are already encoded. Call filters and traces see the application's method, but
/// not the arguments.
/// </summary>
[SerializerTransparent]
internal abstract class EncodedRequest : RequestBase
{
    // Orleans describes a request before it sets the target, on threads where an exception would end the process.
    private static readonly MethodInfo Unbound = typeof(EncodedRequest).GetMethod(nameof(Invoke))!;

    private GrainMethod? _method;
    private object? _target;

    /// <param name="method">Null for a request that is being deserialized.</param>
    protected EncodedRequest(GrainMethod? method)
    {
        _method = method;
        if (method is null)
            return;
        if (method.IsOneWay || method.Info.ReturnType == typeof(void))
            Options |= InvokeMethodOptions.OneWay;
        if (method.IsReadOnly)
            Options |= InvokeMethodOptions.ReadOnly;
        if (method.Interleaves)
            Options |= InvokeMethodOptions.AlwaysInterleave;
    }

    /// <summary>This process's version of the method, once the target is set.</summary>
    protected GrainMethod Method => _method!;

    public sealed override void SetTarget(ITargetHolder holder)
    {
        _target = holder.GetTarget()!;
        _method = Bind(_target);
    }

    public sealed override object GetTarget() => _target!;

    public sealed override MethodInfo GetMethod() => _method?.Info ?? Unbound;

    public sealed override Type GetInterfaceType() => GetMethod().DeclaringType!;

    public sealed override string GetMethodName() => GetMethod().Name;

    public sealed override string GetInterfaceName() => GetInterfaceType().FullName!;

    public sealed override string GetActivityName() => $"{GetInterfaceType().Name}/{GetMethodName()}";

    public sealed override TimeSpan? GetDefaultResponseTimeout() => _method?.ResponseTimeout;

    public sealed override object GetArgument(int index) => throw NoArguments();

    public sealed override void SetArgument(int index, object value) => throw NoArguments();

    public sealed override void Dispose() => _target = null;

    public sealed override string ToString() => GetActivityName();

    /// <summary>Opens the request at its target, and returns the target's method.</summary>
    protected abstract GrainMethod Bind(object target);

    private NotSupportedException NoArguments() =>
        new($"The arguments of {this} are encoded, so a call filter cannot use them. Check them in the method.");
}

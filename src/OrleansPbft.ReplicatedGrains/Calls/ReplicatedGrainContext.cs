namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The minimal grain context that Orleans' extension methods need for a replicated grain or its reference: the grain
/// id, casting, and deactivation. A replica has none of the other parts of an Orleans activation.
/// </summary>
internal class ReplicatedGrainContext(GrainFactoryBase factory, GrainInterface contract, GrainPath path)
    : IGrainContext,
        IGrainReferenceRuntime
{
    public GrainId GrainId { get; } = GrainId.Create(GrainType.Create(path.Name), contract.ToIdSpan(path.Key));

    public GrainReference GrainReference => field ??= new Reference(GrainId, this);

    public virtual object? GrainInstance => null;

    public ActivationId ActivationId => throw Unsupported();

    public GrainAddress Address => throw Unsupported();

    public virtual IServiceProvider ActivationServices => throw Unsupported();

    public IGrainLifecycle ObservableLifecycle => throw Unsupported();

    public IWorkItemScheduler Scheduler => throw Unsupported();

    public Task Deactivated => throw Unsupported();

    public object Cast(IAddressable grain, Type interfaceType)
    {
        if (grain is GrainProxy && factory is RemoteGrainFactory && interfaceType.IsInstanceOfType(grain))
            return grain;
        var cast = (GrainProxy)factory.CreateReference(interfaceType, path);
        return grain is GrainProxy { CallId: { } id } ? cast.With(id) : cast;
    }

    public virtual void Deactivate(
        DeactivationReason deactivationReason,
        CancellationToken cancellationToken = default
    ) => throw Unsupported();

    public bool Equals(IGrainContext? other) => ReferenceEquals(this, other);

    public object? GetTarget() => GrainInstance;

    public object? GetComponent(Type componentType) => null;

    public void SetComponent<TComponent>(TComponent? value)
        where TComponent : class => throw Unsupported();

    public void ReceiveMessage(object message) => throw Unsupported();

    public void Activate(Dictionary<string, object>? requestContext, CancellationToken cancellationToken = default) =>
        throw Unsupported();

    public void Rehydrate(IRehydrationContext context) => throw Unsupported();

    public void Migrate(Dictionary<string, object>? requestContext, CancellationToken cancellationToken = default) =>
        throw Unsupported();

    public ValueTask<T?> InvokeMethodAsync<T>(
        GrainReference reference,
        IInvokable request,
        InvokeMethodOptions options
    ) => throw Unsupported();

    public ValueTask InvokeMethodAsync(GrainReference reference, IInvokable request, InvokeMethodOptions options) =>
        throw Unsupported();

    public void InvokeMethod(GrainReference reference, IInvokable request, InvokeMethodOptions options) =>
        throw Unsupported();

    private NotSupportedException Unsupported() =>
        new(
            $"{path} is a replicated grain, which has no activation in Orleans' runtime. See 'pbft docs from-orleans'."
        );

    private sealed class Reference(GrainId id, IGrainReferenceRuntime runtime)
        : GrainReference(
            new(id.Type, ProxyGuard.InterfaceType, 0, runtime, InvokeMethodOptions.None, null!, null!, null!),
            id.Key
        );
}

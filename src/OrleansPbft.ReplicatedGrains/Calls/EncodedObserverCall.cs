namespace OrleansPbft.ReplicatedGrains;

/// <summary>Carries an <see cref="ObserverCall"/> from a silo to an observer that Orleans hosts.</summary>
[GenerateSerializer, Immutable]
[Alias("OrleansPbft.EncodedObserverCall")]
internal sealed class EncodedObserverCall : EncodedRequest
{
    [NonSerialized]
    private readonly IServiceProvider _services;

    [NonSerialized]
    private ObserverCall _call = null!;

    [GeneratedActivatorConstructor]
    public EncodedObserverCall(IServiceProvider services)
        : base(method: null) => _services = services;

    public EncodedObserverCall(IServiceProvider services, ObserverCall call, GrainMethod method)
        : base(method)
    {
        _services = services;
        _call = call;
        Name = method.Name;
    }

    /// <inheritdoc cref="GrainMethod.Name"/>
    [Id(0)]
    public string Name { get; set; } = "";

    /// <inheritdoc cref="EncodedGrainCall.Bytes"/>
    [Id(1)]
    public byte[] Bytes
    {
        get => ObserverCall.Format.Encode(_call);
        set => _call = ObserverCall.Format.Decode(value);
    }

    public override async ValueTask<Response> Invoke()
    {
        var references = _services.GetService<OrleansReferences>()
            ?? throw new InvalidOperationException(OrleansReferences.Advice);
        await Method.Invoke(GetTarget(), _call.ReadArguments(Method, references.Reader));
        return Response.Completed;
    }

    /// <remarks>Any Orleans client can send this request to any grain, so it must reach only the methods of observers.</remarks>
    protected override GrainMethod Bind(object target)
    {
        var observers = target.GetType().GetInterfaces().Where(typeof(IGrainObserver).IsAssignableFrom);
        return _call.FindMethod(
            [.. observers.SelectMany(static observer => observer.GetInterfaces().Append(observer))],
            Name
        );
    }
}

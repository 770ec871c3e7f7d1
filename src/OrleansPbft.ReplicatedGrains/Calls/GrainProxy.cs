namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A reference to a replicated grain. It passes each interface call to the factory that created it. It is an
/// <see cref="IGrainBase"/> because that is how Orleans' <c>GetPrimaryKey</c> and <c>AsReference</c> find its id.
/// </summary>
internal class GrainProxy : DispatchProxy, IGrainBase, IGrainPathSource
{
    // One proxy for each interface. Cloning a proxy is much faster than DispatchProxy.Create.
    private static readonly ConditionalWeakTable<Type, GrainProxy> Prototypes = [];

    private GrainFactoryBase _factory = null!;
    private GrainInterface _contract = null!;

    public GrainPath Path { get; private set; }

    public string? CallId { get; private set; }

    IGrainContext IGrainBase.GrainContext => field ??= new ReplicatedGrainContext(_factory, _contract, Path);

    /// <param name="type">
    /// The interface for the proxy to implement, which must extend <paramref name="contract"/>; null for the contract
    /// itself.
    /// </param>
    public static GrainProxy Create(
        GrainFactoryBase factory,
        GrainInterface contract,
        GrainPath path,
        Type? type = null
    )
    {
        var prototype = Prototypes.GetValue(type ?? contract.Type, static type =>
            (GrainProxy)Create(type, typeof(GrainProxy))
        );
        var proxy = (GrainProxy)prototype.MemberwiseClone();
        proxy._factory = factory;
        proxy._contract = contract;
        proxy.Path = path;
        return proxy;
    }

    /// <summary>Returns a copy of this reference whose calls carry an idempotency key.</summary>
    public GrainProxy With(string callId)
    {
        var copy = (GrainProxy)MemberwiseClone();
        copy.CallId = callId;
        return copy;
    }

    void IGrainPathSource.RequireStorable()
    {
        if (OrleansFallbackCodec.IsWriting)
            throw ProxyGuard.Refuse(this);
        if (CallId is not null)
            throw new CodecException(
                "is a reference with a call id, which would be lost. Pass the reference without WithCallId."
            );
    }

    public override bool Equals(object? obj) => obj is GrainProxy other && other.Path == Path;

    public override int GetHashCode() => Path.GetHashCode();

    public override string ToString() => Path.ToString();

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
    {
        var method = GrainMethod.Of(targetMethod!);
        return method.ReturnType.ToCaller(_factory.InvokeAsync(Path, method, args ?? [], CallId));
    }
}

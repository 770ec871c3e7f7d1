namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A reference to a client's grain observer. When a grain calls the reference, the call is stored as an event that the
/// client reads.
/// </summary>
internal class ObserverProxy : DispatchProxy
{
    /// <summary>
    /// The prefix of the id of an observer reference that Orleans has created. The reference's <see cref="GrainId"/>
    /// follows.
    /// </summary>
    public const string OfOrleans = "orleans:";

    private const int MaxDepth = 28; // the limit on JSON nesting in the data of any event

    /// <summary>The client that hosts the observer; null in the reference that this client created itself.</summary>
    public ClientId? Owner { get; private set; }

    /// <summary>Identifies the observer among the observers of its client.</summary>
    public string Id { get; private set; } = "";

    public static object Create(Type contract, ClientId? owner, string id)
    {
        var proxy = (ObserverProxy)Create(contract, typeof(ObserverProxy));
        (proxy.Owner, proxy.Id) = (owner, id);
        return proxy;
    }

    public override bool Equals(object? obj) => obj is ObserverProxy other && (other.Owner, other.Id) == (Owner, Id);

    public override int GetHashCode() => Id.GetHashCode(StringComparison.Ordinal);

    public override string ToString() => $"{Owner}/{Id}";

    protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
    {
        var (method, type) = (GrainMethod.Of(targetMethod!), targetMethod!.DeclaringType!);
        var arguments = method.StoreArguments(args, GrainTransaction.Running.Transaction.Reader);
        var call = ObserverCall.Format.Encode(
            new ObserverCall(Id, ObserverCalls.NameOf(type), arguments, method.ParameterNames)
        );
        try
        {
            _ = JsonElement.Parse(StoredForm.ToJson(call), new() { MaxDepth = MaxDepth });
        }
        catch (JsonException)
        {
            throw new OperationRejectedException($"An observer's arguments may nest only {MaxDepth - 2} levels deep.");
        }

        var grain = GrainTransaction.Running;
        EventFeature.Append(
            grain.Transaction,
            ObserverCall.Log,
            new(default, default, $"{Owner}", method.Name, new(call))
            {
                Sender = grain.Transaction.Format.MarksErasures ? $"{grain.Path}" : null,
            }
        );
        return method.ReturnType.ToCaller(Task.FromResult<object?>(null));
    }
}

/// <summary>
/// Serializes an observer reference as <c>client/id</c>. The owning client leaves the first part empty, and the
/// replicas fill in the signer of the call.
/// </summary>
internal sealed class ObserverCodec<T> : ScalarCodec<T>
{
    private const int MaxIdChars = 200;

    public override string? Problem =>
        Methods.Select(GrainMethod.FindProblem).OfType<string>().FirstOrDefault() is { } problem
            ? $"cannot be called. {problem}"
            : null;

    private IEnumerable<MethodInfo> Methods =>
        Type.GetInterfaces().Append(Type).SelectMany(static contract => contract.GetMethods());

    public override string Format(T value) =>
        value switch
        {
            ObserverProxy proxy => $"{proxy}",
            GrainReference reference => $"/{ObserverProxy.OfOrleans}{reference.GrainId}",
            _ => throw new CodecException("is not a reference to an observer. Get one from CreateObjectReference."),
        };

    public override T Parse(ValueReader reader, string text)
    {
        if (text.Split('/', 2) is not [var owner, { Length: > 0 and <= MaxIdChars } id])
            throw Mismatch();
        GrainMeter.Charge(GrainPrices.StepsPerLookup);
        if (reader.Signer is { } signer)
            return owner.Length == 0 || owner == $"{signer}"
                ? (T)ObserverProxy.Create(Type, signer, id)
                : throw new CodecException("is an observer of another client.");
        return ClientId.TryParse(owner, out var client) ? (T)ObserverProxy.Create(Type, client, id) : throw Mismatch();
    }
}

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Orleans' <see cref="IGrainFactory"/> for replicated grains. A subclass sends the calls.</summary>
internal abstract class GrainFactoryBase : IGrainFactory, IGrainReferenceFactory
{
    /// <summary>Deserializes values, and creates the grain references in them with this factory.</summary>
    public virtual ValueReader Reader => field ??= new(this);

    public abstract object CreateReference(Type contract, GrainPath grain);

    /// <summary>Calls a grain, and returns the result. A failure of the call is reported through the task.</summary>
    public abstract Task<object?> InvokeAsync(GrainPath grain, GrainMethod method, object?[] arguments, string? callId);

    public TGrainInterface GetGrain<TGrainInterface>(Guid primaryKey, string? grainClassNamePrefix = null)
        where TGrainInterface : IGrainWithGuidKey =>
        (TGrainInterface)Get(typeof(TGrainInterface), primaryKey, null, grainClassNamePrefix);

    public TGrainInterface GetGrain<TGrainInterface>(long primaryKey, string? grainClassNamePrefix = null)
        where TGrainInterface : IGrainWithIntegerKey =>
        (TGrainInterface)Get(typeof(TGrainInterface), primaryKey, null, grainClassNamePrefix);

    public TGrainInterface GetGrain<TGrainInterface>(string primaryKey, string? grainClassNamePrefix = null)
        where TGrainInterface : IGrainWithStringKey =>
        (TGrainInterface)Get(typeof(TGrainInterface), primaryKey, null, grainClassNamePrefix);

    public TGrainInterface GetGrain<TGrainInterface>(
        Guid primaryKey,
        string keyExtension,
        string? grainClassNamePrefix = null
    )
        where TGrainInterface : IGrainWithGuidCompoundKey =>
        (TGrainInterface)Get(typeof(TGrainInterface), primaryKey, keyExtension, grainClassNamePrefix);

    public TGrainInterface GetGrain<TGrainInterface>(
        long primaryKey,
        string keyExtension,
        string? grainClassNamePrefix = null
    )
        where TGrainInterface : IGrainWithIntegerCompoundKey =>
        (TGrainInterface)Get(typeof(TGrainInterface), primaryKey, keyExtension, grainClassNamePrefix);

    public IGrain GetGrain(Type grainInterfaceType, Guid grainPrimaryKey) => Get(grainInterfaceType, grainPrimaryKey);

    public IGrain GetGrain(Type grainInterfaceType, long grainPrimaryKey) => Get(grainInterfaceType, grainPrimaryKey);

    public IGrain GetGrain(Type grainInterfaceType, string grainPrimaryKey) => Get(grainInterfaceType, grainPrimaryKey);

    public IGrain GetGrain(Type grainInterfaceType, Guid grainPrimaryKey, string keyExtension) =>
        Get(grainInterfaceType, grainPrimaryKey, keyExtension);

    public IGrain GetGrain(Type grainInterfaceType, long grainPrimaryKey, string keyExtension) =>
        Get(grainInterfaceType, grainPrimaryKey, keyExtension);

    public IAddressable GetGrain(Type interfaceType, IdSpan grainKey, string? grainClassNamePrefix) =>
        Get(interfaceType, GrainInterface.Of(interfaceType).PathOf(grainKey).Key, null, grainClassNamePrefix);

    public IAddressable GetGrain(Type interfaceType, IdSpan grainKey) =>
        GetGrain(interfaceType, grainKey, grainClassNamePrefix: null);

    public TGrainInterface GetGrain<TGrainInterface>(GrainId grainId)
        where TGrainInterface : IAddressable
    {
        var key = GrainInterface.Of(typeof(TGrainInterface)).PathOf(grainId.Key).Key;
        return (TGrainInterface)CreateReference(typeof(TGrainInterface), new(grainId.Type.ToString()!, key));
    }

    public IAddressable GetGrain(GrainId grainId) => throw NeedsInterface();

    public IAddressable GetGrain(GrainId grainId, GrainInterfaceType interfaceType) => throw NeedsInterface();

    public virtual TGrainObserverInterface CreateObjectReference<TGrainObserverInterface>(IGrainObserver obj)
        where TGrainObserverInterface : IGrainObserver => throw NoObservers();

    public virtual void DeleteObjectReference<TGrainObserverInterface>(IGrainObserver obj)
        where TGrainObserverInterface : IGrainObserver => throw NoObservers();

    private static NotSupportedException NeedsInterface() =>
        new("Name the interface of a replicated grain: GetGrain<TGrain>(grainId).");

    private static NotSupportedException NoObservers() =>
        new("Only a client can make an observer. Pass a reference to the grain instead.");

    private IGrain Get(Type contract, object key, string? extension = null, string? classPrefix = null)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (!string.IsNullOrEmpty(classPrefix))
            throw GrainMeter.Throw(
                new NotSupportedException(
                    "A replicated grain is chosen by its interface, not by a prefix of its class. For a call id, use WithCallId."
                )
            )!;
        var path = new GrainPath(GrainInterface.Of(contract).Name, GrainInterface.FormatKey(key, extension));
        return (IGrain)CreateReference(contract, path);
    }
}

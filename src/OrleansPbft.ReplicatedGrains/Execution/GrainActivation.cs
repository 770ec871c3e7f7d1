namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A grain in memory for the duration of one call. The grain is loaded from the replicated state when the call begins,
/// and saved when the call ends, so no result can depend on what a replica has cached.
/// </summary>
internal sealed class GrainActivation
{
    [ThreadStatic]
    private static GrainActivation? _constructing;

    private readonly string _recordKey;
    private readonly IGrainStorage[] _facets;
    private readonly object?[] _injected; // the constructor's arguments
    private readonly GrainRecord? _unmigrated; // the record as it was loaded, if the grain needed a migration
    private object[] _components = [];
    private ValueSnapshot? _loadedFields; // for the first TryRead
    private bool _isDeactivated;
    private bool _isClosed;

    /// <summary>Loads a grain: runs its constructor, and gives its fields their stored values.</summary>
    /// <param name="isBlank">True to load nothing of an existing grain, so that the fields keep their defaults.</param>
    /// <param name="isForRead">True if no code of the grain will run before <see cref="TryRead"/>.</param>
    public GrainActivation(
        GrainTransaction transaction,
        GrainClass grain,
        GrainPath path,
        bool isBlank = false,
        bool isForRead = false
    )
    {
        Transaction = transaction;
        Class = grain;
        Path = path;
        transaction.UseSchema(grain);
        _recordKey = path.ToString();
        Record = new(isBlank ? null : transaction.State.FindBytes(_recordKey));
        Exists = isBlank || Record.Members.Count > 0;
        if (Migration is not null)
            _unmigrated = Record.Copy();
        foreach (var feature in transaction.Features)
            feature.OnLoaded(this);
        _facets = grain.Facets is []
            ? []
            : Array.ConvertAll(grain.Facets, facet => GrainDependencies.Create(this, facet));
        _injected = GrainDependencies.Resolve(this);
        Instance = Construct();
        if (Record.Find(GrainRecord.Fields) is not { } fields)
            NeedsActivation = grain.HasActivation;
        else if (isForRead && HasFields)
            ReadState(GrainRecord.Fields, grain.Fields, fields, out _loadedFields, target: Instance);
        else
            ReadState(GrainRecord.Fields, grain.Fields, fields, target: Instance);
        if (Exists)
            GetComponent<IReadRecorder>()
                ?.OnRead(GrainRecord.Fields, grain.Fields, Record.Find(GrainRecord.Fields) ?? default, Instance);
    }

    public GrainTransaction Transaction { get; }

    public GrainClass Class { get; }

    public GrainPath Path { get; }

    public GrainRecord Record { get; }

    public IGrainInstance Instance { get; }

    /// <summary>The methods that have entered the grain again while its call was running, and may have changed it.</summary>
    public string[]? Reentries { get; set; }

    public bool IsDeleted { get; private set; }

    public bool HasErasedHistory { get; set; }

    /// <summary>True once the call has cleared a state or a collection. Otherwise a grain outlasts even the purge of all its data.</summary>
    public bool HasCleared { get; set; }

    public bool HasPublished { get; set; }

    /// <summary>True if the replicated state had any data for the grain when the grain was loaded.</summary>
    public bool Exists { get; }

    /// <summary>True if the grain would exist after a <see cref="Save"/> now.</summary>
    public bool WouldExist =>
        !IsDeleted
        && (
            (!_isDeactivated && (HasFields || (Exists && !HasCleared)))
            || Record.HasStates
            || Migration is not null
            || LoadedValues.Any()
        );

    /// <summary>The migration that the grain needs next; null for none. Only that migration may run on the grain.</summary>
    public GrainMigration? Migration => Exists ? Class.FindMigration(Record) : null;

    /// <summary>True if the grain's <c>OnActivateAsync</c> must run before the call.</summary>
    public bool NeedsActivation { get; }

    /// <summary>True while a read-only method of the grain runs.</summary>
    public bool IsReading { get; private set; }

    /// <summary>
    /// True if a reentrant call of this grain was rolled back. That call's changes to the objects in memory cannot be
    /// undone, so the outer call must fail too.
    /// </summary>
    public bool IsDoomed { get; set; }

    /// <summary>True once the grain has used something that may differ between calls, such as its caller.</summary>
    public bool HasUsedCall { get; private set; }

    /// <summary>
    /// True while the grain call is running on the current thread. False for code that was left running after the call,
    /// or that runs on another thread.
    /// </summary>
    public bool IsOpen => !_isClosed && Transaction.IsOpen;

    public IGrainContext Context => field ??= new ActivationContext(this);

    public ValueName StateName => new("The state", Path);

    /// <summary>The states and entries that the call has in memory.</summary>
    public IEnumerable<TrackedValue> LoadedValues => _facets.SelectMany(static facet => facet.Loaded);

    private bool HasFields => Class.HasFields;

    /// <summary>
    /// Returns and clears the activation whose grain is being constructed. The base constructor of
    /// <see cref="ReplicatedGrain"/> gets its activation in this way.
    /// </summary>
    public static GrainActivation? TakeConstructing() => Interlocked.Exchange(ref _constructing, null);

    /// <summary>Attaches a feature's object to this activation.</summary>
    public void AddComponent(object component) => _components = [.. _components, component];

    public T? GetComponent<T>()
        where T : class => Array.Find(_components, static component => component is T) as T;

    public GrainActivation RequireOpen() => IsOpen ? this : throw GrainTransaction.CallEnded();

    /// <summary>Sets <see cref="HasUsedCall"/>, and returns this activation.</summary>
    public GrainActivation UseCall()
    {
        Transaction.RequireNoGetter();
        HasUsedCall = true;
        return this;
    }

    /// <exception cref="OperationRejectedException">The constructor runs, or the call is over.</exception>
    public GrainActivation RequireLoaded() =>
        Instance is null
            ? throw new OperationRejectedException(
                $"The constructor of {Class.Type.Name} uses the grain's state, but it runs for each call. Move that to OnActivateAsync. If it only computes a value, use a property."
            )
            : RequireOpen();

    /// <exception cref="OperationRejectedException">The running method is read-only.</exception>
    public void RequireWriter(string change) => RequireLoaded().Transaction.RequireWriter(change);

    public IGrainStorage Facet(string name) => _facets[Class.FacetNames.IndexOf(name)];

    /// <inheritdoc cref="DecodedStateCache.Read"/>
    public object? ReadState(string member, Codec codec, ReadOnlyMemory<byte> stored, object? target = null) =>
        Transaction.DecodedStates.Read(new(Path, member), codec, stored, Transaction.Reader, target);

    /// <inheritdoc cref="DecodedStateCache.ReadWithSnapshot"/>
    public object? ReadState(
        string member,
        Codec codec,
        ReadOnlyMemory<byte> stored,
        out ValueSnapshot? snapshot,
        object? target = null
    ) =>
        Transaction.DecodedStates.ReadWithSnapshot(
            new(Path, member),
            codec,
            stored,
            Transaction.Reader,
            target,
            out snapshot
        );

    /// <summary>Gets the value of a state that the grain has never written: the default that it has stored, or a new one.</summary>
    public object? ReadDefault(GrainFacet state) =>
        Record.FindState(state.Name) is { } stored
            ? ReadState(state.Name, state.Codec, stored)
            : GrainFacet.CreateDefault(state.Codec);

    /// <inheritdoc cref="DecodedStateCache.Write"/>
    public byte[] WriteState(string member, Codec codec, object? value, ObjectOwners owners) =>
        Transaction.DecodedStates.Write(new(Path, member), codec, value, owners);

    /// <summary>Makes a deep copy of a state or an event.</summary>
    public object? Copy(Codec codec, object? value) =>
        Transaction.Reader.ReadStored(
            codec,
            ValueWriter.Encode(codec, value, ValueUse.State, StateName),
            ValueUse.State,
            StateName
        );

    public void Deactivate()
    {
        RequireWriter("deactivate its grain");
        if (Class.Fields.Members.Members.Length > 0)
            throw new OperationRejectedException(
                $"Deactivating {Path} would delete its stored fields. Remove DeactivateOnIdle(), or call DeleteGrain()."
            );
        _isDeactivated = true;
    }

    /// <summary>Leaves a grain deactivated that has no fields to store. Returns false for other grains.</summary>
    public bool TrySkipActivation() => _isDeactivated = Class.Fields.Members.Members is [];

    public void Delete()
    {
        RequireWriter("delete its grain");
        _isDeactivated = IsDeleted = true;
    }

    /// <summary>Runs a read-only method.</summary>
    /// <returns>False if the method has changed a field, a state or a collection entry of the grain.</returns>
    public bool TryRead(Action read)
    {
        if (IsReading)
        {
            read(); // the enclosing TryRead checks for changes
            return true;
        }

        var loaded = LoadedValues;
        var fields = HasFields ? _loadedFields ?? ValueSnapshot.Take(Class.Fields, Instance, StateName) : default;
        _loadedFields = null;
        foreach (var value in loaded)
            value.Mark();
        IsReading = true;
        try
        {
            read();
        }
        finally
        {
            IsReading = false;
        }

        return (!HasFields || fields.Matches(Instance, StateName)) && !loaded.Any(static value => value.HasChanged());
    }

    /// <summary>Runs a getter whose value must follow from the grain's key and stored data.</summary>
    /// <param name="name">Follows "The getter of" in errors.</param>
    /// <exception cref="OperationRejectedException">The getter has failed, or has used more than its grain.</exception>
    public T RunGetter<T>(string name, Func<T> getter)
    {
        var (reads, defaults) = (Transaction.EnvironmentReads, Transaction.EnvironmentDefaults);
        T value;
        Transaction.RunningGetter = name;
        try
        {
            value = getter();
            // Loading a state may run initializers, which may read the time.
            if (Transaction.EnvironmentReads != reads && Transaction.EnvironmentDefaults == defaults)
                Transaction.RequireNoGetter();
        }
        // The message may differ between replicas, or show the state to a caller who may not read it.
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            throw CallBudget.Current?.Failure
                ?? new OperationRejectedException(
                    $"The getter of {name} throws {failure.GetType().Name} for {Path}. Let it return null for a grain that has no value.",
                    failure
                );
        }
        finally
        {
            Transaction.RunningGetter = null;
        }

        GrainMeter.Charge(GrainPrices.StepsPerLookup); // also throws if the getter has caught its refusal
        return value;
    }

    /// <summary>Writes the grain to the replicated state.</summary>
    /// <exception cref="OperationRejectedException">
    /// The grain's data is too large, or cannot be serialized without loss.
    /// </exception>
    public void Save()
    {
        foreach (var member in Class.ServiceFields)
        {
            if (
                member.Field.GetValue(Instance) is { } held
                && !_injected.Contains(held, ReferenceEqualityComparer.Instance)
            )
                throw new OperationRejectedException(
                    $"{StateName} cannot be kept: {Class.Type.Name}.{member.Name} has the type of an injected service, so it is not stored, but it holds another object. Keep that in a state, or mark the field [NonSerialized]."
                );
        }

        var owners = new ObjectOwners();
        var isMigrating = !IsDeleted && Migration is not null;
        foreach (var name in isMigrating ? [] : Class.RetiredStates)
            DeleteRetired(name);
        // Without $fields, this version or a later one would activate the grain again.
        if (IsDeleted || (_isDeactivated && Class.HasActivation))
            Record.Remove(GrainRecord.Fields);
        else if (HasFields)
            Record.Set(GrainRecord.Fields, WriteState(GrainRecord.Fields, Class.Fields, Instance, owners));
        else if (WouldExist)
            Record.Set(GrainRecord.Fields, GrainRecord.NoFields);
        foreach (var facet in _facets)
        {
            if (IsDeleted)
                facet.Delete();
            else
                facet.Flush(owners);
        }

        if (WouldExist)
            CompleteRecord();
        else
            Record.Clear();
        if (isMigrating)
            Class.RestoreRetiredMembers(Record, _unmigrated!);
        if (IsDeleted)
        {
            foreach (var name in new WorkStore(Transaction.State).NamesOf(Path).ToArray())
                Transaction.ChangeWork(name.Length).Cancel(Path, name);
            foreach (var feature in Transaction.Features)
                feature.OnDeleting(this);
        }

        Record.Save(Transaction.State, _recordKey);
    }

    public void Close() => _isClosed = true;

    private void DeleteRetired(string name)
    {
        if (Record.Find(CollectionHeader.MemberOf(name)) is { } header)
            CollectionHeader.Parse(header).DeleteEntries(Transaction.State, Path, name);
        Record.Remove(CollectionHeader.MemberOf(name));
        Record.RemoveState(name);
    }

    /// <summary>Stores what later versions need beside the grain's data: its version, and the defaults of its states.</summary>
    private void CompleteRecord()
    {
        if (!Exists && Class.Version > 0)
            Record.Version = Class.Version;
        foreach (var facet in Class.Facets)
        {
            if (facet.IsCollection || Record.MemberOfState(facet.Name) is not null)
                continue;
            Record.SetState(facet.Name, facet.EncodeDefault(StateName), GrainRecord.Default);
        }
    }

    /// <summary>Stores the states in the form of the current classes, without their retired members.</summary>
    public void RewriteStates()
    {
        foreach (var (facet, storage) in Class.Facets.Zip(_facets))
        {
            if (facet.IsCollection || storage.Loaded.Any() || Record.MemberOfState(facet.Name) is not { } member)
                continue;
            var state = new TrackedValue(this, facet.Codec, facet.Name).Load(Record.Find(member)!.Value);
            Record.Set(member, state.Write(new()));
        }
    }

    private IGrainInstance Construct()
    {
        _constructing = this;
        try
        {
            return Class.Constructor.Invoke(_injected);
        }
        finally
        {
            _constructing = null;
        }
    }
}

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Stores the elements (entries) of a grain's durable dictionary, list, set or queue. Each entry is a separate value in
/// the replicated state, so the cost of an access does not depend on the number of entries. That number is stored with
/// the grain's fields, in a <see cref="CollectionHeader"/>.
/// </summary>
internal abstract class EntryTable(GrainActivation activation, GrainFacet facet) : IGrainStorage
{
    private const int MaxKeyChars = 1024;
    private const int MaxPageEntries = 100;

    private readonly SortedDictionary<string, TrackedValue> _loaded = new(StringComparer.Ordinal);
    private CollectionHeader? _header;
    private string? _prefix;
    private int _version; // counts additions and removals

    public int Count => Header.Count;

    public IEnumerable<TrackedValue> Loaded => _loaded.Values;

    protected CollectionHeader Header
    {
        get
        {
            var record = activation.RequireLoaded().Record;
            return _header ??= record.Find(facet.Member) is { } bytes ? CollectionHeader.Parse(bytes) : default;
        }
        set
        {
            _version++;
            _prefix = value.Id == _header?.Id && value.Count > 0 ? _prefix : null;
            _header = value.Count == 0 ? default(CollectionHeader) : value;
            activation.HasCleared |= value.Count == 0;
            if (value.Count == 0)
                activation.Record.Remove(facet.Member);
            else
                activation.Record.Set(facet.Member, value.Encode());
        }
    }

    protected GrainActivation Activation => activation;

    protected Codec Codec => facet.Codec;

    private ServiceState State => activation.RequireLoaded().Transaction.State;

    private string Prefix => _prefix ??= Header.PrefixIn(activation.Path, facet.Name);

    public void Clear()
    {
        activation.RequireWriter("change a collection");
        Delete();
    }

    public void Flush(ObjectOwners owners)
    {
        foreach (var (key, entry) in _loaded)
        {
            if (entry.WriteIfChanged(owners) is not { } stored)
                continue;
            GrainMeter.Charge(GrainPrices.StepsPerChange);
            State.PutBytes(Prefix + key, stored.Span);
        }
    }

    /// <summary>Loads a page of entries, so that <see cref="Flush"/> stores them in the form of the current classes.</summary>
    /// <param name="from">The inclusive lower bound of the keys.</param>
    /// <returns>The key with which the next page begins; null if there is none.</returns>
    public string? LoadPage(string from)
    {
        var bytes = 0;
        foreach (var key in KeysIn(from, to: null, isDescending: false))
        {
            if (_loaded.Count == MaxPageEntries || bytes >= MigrationCursor.PageBytes)
                return key;
            bytes += Find(key)!.Clean.Length;
        }

        return null;
    }

    public void Delete()
    {
        if (Count > 0)
            Header.DeleteEntries(State, activation.Path, facet.Name);
        _loaded.Clear();
        Header = default;
    }

    /// <summary>
    /// Throws if an entry is added or removed during the enumeration. The collection is read in place, also backwards, so
    /// such a change would silently skip or repeat elements.
    /// </summary>
    protected IEnumerable<T> Unchanged<T>(IEnumerable<T> elements)
    {
        var before = _version;
        foreach (var element in elements)
        {
            yield return element;
            if (_version != before)
                throw CreateException(static name => new InvalidOperationException(
                    $"{name} has changed while it was enumerated. Call ToList() first."
                ));
        }
    }

    /// <summary>Makes an exception whose message reaches the caller, as if the grain had thrown it.</summary>
    protected Exception CreateException(Func<string, Exception> create) =>
        GrainMeter.Throw(create($"The collection '{facet.Name}' of {activation.Path}"))!;

    /// <summary>Asserts that the header and the entries fit each other.</summary>
    /// <remarks>The entries of a doomed grain were rolled back without its header, and its call fails anyway.</remarks>
    protected void RequireConsistent(bool holds, string invariant) =>
        Invariant.Require(holds || activation.IsDoomed, invariant);

    /// <summary>Gets the value of an entry that the header counts, or that a scan has just found.</summary>
    protected T GetExisting<T>(string key)
    {
        var entry = Find(key);
        RequireConsistent(entry is not null, "a collection has each entry that it counts");
        return (T)entry!.Value!;
    }

    protected bool Has(string key) => Locate(key) is { } location && State.Contains(location);

    /// <summary>Gets an entry; null if there is none.</summary>
    /// <param name="isTracked">
    /// True to return the same object for the rest of the grain call, and to store changes to that object when the call
    /// ends.
    /// </param>
    protected TrackedValue? Find(string key, bool isTracked = true)
    {
        var location = Locate(key);
        if (_loaded.TryGetValue(key, out var entry))
            return entry;
        if (location is null || State.FindBytes(location) is not { } stored)
            return null;
        GrainMeter.ChargeEncoded(stored.Length);
        entry = new TrackedValue(activation, facet.Codec).Load(stored, isTracked ? location : null);
        return isTracked ? _loaded[key] = entry : entry;
    }

    /// <inheritdoc cref="Find" path="/param"/>
    protected void Put(string key, object? value, bool isTracked = true)
    {
        activation.RequireWriter("change a collection");
        // Validate before the count changes, because the grain may catch the exception and continue.
        ServiceState.RequireUnicode(key, "The key of an entry");
        var entry = new TrackedValue(activation, facet.Codec) { Value = value };
        GrainMeter.Charge(GrainPrices.StepsPerChange);
        var stored = entry.Write(new());
        if (!Has(key))
            Header = Header with { Id = Count == 0 ? State.Revision + 1 : Header.Id, Count = Count + 1 };
        State.PutBytes(Prefix + key, stored.Span);
        if (isTracked)
            _loaded[key] = entry;
    }

    /// <summary>Notes that elements have changed their places, which ends the cursors of readers but no enumeration.</summary>
    protected void CountMove()
    {
        if (!activation.Transaction.Format.GuardsCursors)
            return;
        var moved = Header with { Moves = unchecked(Header.Moves + 1) };
        _header = moved;
        activation.Record.Set(facet.Member, moved.Encode());
    }

    protected bool RemoveEntry(string key)
    {
        activation.RequireWriter("change a collection");
        if (Locate(key) is not { } location || !State.Delete(location))
            return false;
        GrainMeter.Charge(GrainPrices.StepsPerChange);
        _loaded.Remove(key);
        Header = Header with { Count = Count - 1 };
        return true;
    }

    /// <inheritdoc cref="GrainFacet.Resolve"/>
    protected KeyBounds Resolve(ValueRange range)
    {
        ArgumentNullException.ThrowIfNull(range);
        return facet.Resolve(range.Query, activation.RequireLoaded().Transaction.Reader);
    }

    /// <summary>Enumerates keys. It seeks again after each write, so the collection may change meanwhile.</summary>
    /// <param name="to">The exclusive upper bound; null for no bound.</param>
    protected IEnumerable<string> KeysIn(string from, string? to, bool isDescending)
    {
        for (long? revision = null; revision != State.Revision && Count > 0; )
        {
            revision = State.Revision;
            GrainMeter.Charge(GrainPrices.StepsPerLookup);
            Costs.Text(from.Length + (to?.Length ?? 0));
            foreach (var key in State.Keys(Prefix, from, to, isDescending))
            {
                Locate(key);
                (from, to) = isDescending ? (from, key) : (key + '\0', to);
                yield return key;
                if (revision != State.Revision)
                    break;
            }
        }
    }

    /// <summary>Charges for an access, and returns the entry's key in the replicated state; null if the collection is empty.</summary>
    private string? Locate(string key)
    {
        if (key.Length > MaxKeyChars)
            throw new OperationRejectedException(
                $"The key of an entry must be at most {MaxKeyChars} characters long, not {key.Length}."
            );
        GrainMeter.Charge(GrainPrices.StepsPerLookup);
        CallBudget.Current?.Entries += 1;
        if (Count == 0)
            return null;
        Costs.Text(Prefix.Length + key.Length);
        return Prefix + key;
    }
}

using System.Globalization;
using System.Text;
using OrleansPbft.ReplicatedGrains.CompilerServices;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The entries of a durable collection. Each is a value of the replicated state, so its cost does not depend on their
/// count, which is in the grain's record.
/// </summary>
internal abstract class EntryTable(GrainActivation activation, GrainFacet facet) : IGrainStorage
{
    private const int MaxKeyChars = 1024;
    private const string Entries = "~entry/";

    private readonly string _prefix = PrefixOf(activation.Path, facet.Name);
    private readonly SortedDictionary<string, TrackedValue> _loaded = new(StringComparer.Ordinal);

    public int Count
    {
        get =>
            activation.RequireLoaded().Record.Find(facet.Name) is { } json
                ? int.Parse(json.Span, CultureInfo.InvariantCulture)
                : 0;
        private set
        {
            if (value == 0)
                activation.Record.Remove(facet.Name);
            else
                activation.Record.Set(
                    facet.Name,
                    Encoding.ASCII.GetBytes(value.ToString(CultureInfo.InvariantCulture))
                );
        }
    }

    public IEnumerable<TrackedValue> Loaded => _loaded.Values;

    private ServiceState State => activation.RequireLoaded().Transaction.State;

    /// <summary>The prefix of a collection's keys in the replicated state.</summary>
    public static string PrefixOf(GrainPath grain, string collection) => $"{Entries}{grain.Prefix}{collection}/";

    /// <summary>The grain that owns this key of the replicated state; null if no collection has the key.</summary>
    public static GrainPath? OwnerOf(string key) =>
        key.StartsWith(Entries, StringComparison.Ordinal) ? GrainPath.OfPrefix(key[Entries.Length..]) : null;

    public void Clear()
    {
        activation.RequireWriter("change a collection");
        Delete();
    }

    public void Flush(ObjectOwners owners)
    {
        foreach (var (key, entry) in _loaded)
        {
            if (entry.WriteIfChanged(owners) is { } json)
                State.PutJson(_prefix + key, json.Span);
        }
    }

    public void Delete()
    {
        foreach (var key in KeysFrom(""))
            State.Delete(_prefix + key);
        _loaded.Clear();
        Count = 0;
    }

    /// <summary>Makes an exception whose message reaches the caller, as if the grain had thrown it.</summary>
    protected Exception CreateException(Func<string, Exception> create) =>
        GrainMeter.Throw(create($"The collection '{facet.Name}' of {activation.Path}"))!;

    protected bool Has(string key) => State.Contains(Locate(key));

    /// <summary>Gets an entry, which is the same object for the whole call; null if there is none.</summary>
    protected TrackedValue? Find(string key)
    {
        var location = Locate(key);
        if (_loaded.TryGetValue(key, out var entry))
            return entry;
        if (State.FindJson(location) is not { } json)
            return null;
        GrainMeter.ChargeJson(json.Length);
        return _loaded[key] = new TrackedValue(activation, facet.Codec).Load(json);
    }

    protected void Put(string key, object? value)
    {
        activation.RequireWriter("change a collection");
        var entry = new TrackedValue(activation, facet.Codec) { Value = value };
        var json = entry.Write(new());
        if (!Has(key))
            Count++;
        State.PutJson(_prefix + key, json.Span);
        _loaded[key] = entry;
    }

    protected bool RemoveEntry(string key)
    {
        activation.RequireWriter("change a collection");
        if (!State.Delete(Locate(key)))
            return false;
        _loaded.Remove(key);
        Count--;
        return true;
    }

    /// <summary>Enumerates keys in order. It seeks each one, so the collection may change meanwhile.</summary>
    protected IEnumerable<string> KeysFrom(string start)
    {
        for (; State.Keys(_prefix, start).FirstOrDefault() is { } key; start = key + '\0')
        {
            Locate(key);
            yield return key;
        }
    }

    /// <summary>Charges for an access, and returns the entry's key in the replicated state.</summary>
    private string Locate(string key)
    {
        if (key.Length > MaxKeyChars)
            throw new OperationRejectedException(
                $"The key of an entry has at most {MaxKeyChars} characters, not {key.Length}."
            );
        GrainMeter.Charge(GrainTransaction.StepsPerEntry);
        Costs.Text(_prefix.Length + key.Length);
        return _prefix + key;
    }
}

namespace OrleansPbft.ClientConsole;

/// <summary>
/// Remembers the store keys, replicas and grain types that this run of the console has seen, to complete words and to
/// suggest corrections. Its size is limited.
/// </summary>
internal sealed class SeenNames
{
    /// <summary>The maximum number of remembered keys. Beyond this number, the oldest key is evicted.</summary>
    public const int MaxKeys = 1000;

    private readonly HashSet<string> _known = new(StringComparer.Ordinal);
    private readonly Queue<string> _keys = [];

    /// <summary>Keys that exist in the store, or did when they were seen.</summary>
    public IReadOnlyCollection<string> Keys => _keys;

    /// <summary>The replicated grains of the cluster; null if they are not known.</summary>
    public GrainContract[]? Grains { get; set; }

    /// <summary>The number of replicas; 0 if it is not known.</summary>
    public int Replicas { get; set; }

    /// <summary>The ids of the replicas as text; none if n is not known.</summary>
    public IEnumerable<string> ReplicaIds => Enumerable.Range(0, Replicas).Select(static id => $"{id}");

    /// <summary>Remembers the key of an existing entry.</summary>
    public void SeeKey(string key)
    {
        if (!_known.Add(key))
            return;
        _keys.Enqueue(key);
        if (_keys.Count > MaxKeys)
            _known.Remove(_keys.Dequeue());
    }
}

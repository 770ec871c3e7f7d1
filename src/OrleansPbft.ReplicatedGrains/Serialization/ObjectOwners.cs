namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Detects an object that is in two places, and would be read back as two objects. One instance covers what is written
/// together: a value, the states of a grain, or the arguments of a call.
/// </summary>
internal sealed class ObjectOwners
{
    private Dictionary<object, bool> IsWritable => field ??= new(ReferenceEqualityComparer.Instance);

    /// <summary>False if the types alone prove that no owned object is in two places, so that none need be tracked.</summary>
    public static bool CanShare(Codec[] roots)
    {
        var parts = roots.SelectMany(PartsOf).Distinct().ToList();
        var seen = new HashSet<Codec>();
        var places = roots
            .Select(static root => (Step: "", Codec: root))
            .Concat(parts.SelectMany(static part => part.Children));
        foreach (var (step, codec) in places)
        {
            var isElement = step.StartsWith('[');
            if ((isElement || !seen.Add(codec)) && PartsOf(codec).Any(static part => part.IsOwned))
                return true;
        }

        // One collection can also be declared as two types. Derived classes are parts of their own, and were seen above.
        var collections = parts.FindAll(static part => part is { IsOwned: true } and not IObjectCodec);
        return collections.Exists(wider =>
            collections.Exists(other =>
                other != wider && (wider.Type.IsInterface || wider.Type.IsAssignableFrom(other.Type))
            )
        );

        static IEnumerable<Codec> PartsOf(Codec root) => Codecs.Walk("", root).Select(static part => part.Codec);
    }

    /// <summary>Makes room for the elements of a long list at once.</summary>
    public void Expect(int objects)
    {
        if (objects > IsWritable.Count)
            IsWritable.EnsureCapacity(IsWritable.Count + objects);
    }

    /// <summary>Records a reference. Returns false if a change through it would be visible through an earlier one.</summary>
    public bool TryAdd(object value, bool isWritable) =>
        IsWritable.TryAdd(value, isWritable) || !(isWritable || IsWritable[value]);
}

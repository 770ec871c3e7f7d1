namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A grain's persistent set. Each element is stored separately in the replicated state, under its sortable encoding
/// (<see cref="OrderedKey"/>).
/// </summary>
internal sealed class DurableSet<T>(GrainActivation activation, GrainFacet facet)
    : EntryTable(activation, facet),
        IReplicatedSet<T>,
        IReversible<T>
    where T : notnull
{
    public bool IsReadOnly => false;

    public IEnumerable<T> Range(T start) => Between(OrderedKey.Encode(start), null);

    public IEnumerable<T> Range(T start, T limit) => Between(OrderedKey.Encode(start), OrderedKey.Encode(limit));

    public IEnumerable<T> Before(T limit) => Between("", OrderedKey.Encode(limit));

    public IEnumerable<T> Within(ValueRange range)
    {
        var (from, to, isReversed) = Resolve(range);
        return Between(from, to, isReversed);
    }

    public IEnumerable<T> Enumerate(bool isDescending) => Between("", null).Enumerate(isDescending);

    public bool Contains(T item) => Has(OrderedKey.Encode(item));

    public bool Add(T item)
    {
        if (Contains(item))
            return false;
        Put(OrderedKey.Encode(item), item, isTracked: false);
        return true;
    }

    void ICollection<T>.Add(T item) => Add(item);

    public bool Remove(T item) => RemoveEntry(OrderedKey.Encode(item));

    public void CopyTo(T[] array, int arrayIndex) => this.CopyInto(array, arrayIndex);

    public void UnionWith(IEnumerable<T> other) => Distinct(other).ForEach(item => Add(item));

    public void ExceptWith(IEnumerable<T> other) => Distinct(other).ForEach(item => Remove(item));

    public void SymmetricExceptWith(IEnumerable<T> other) =>
        Distinct(other).ForEach(item => _ = Remove(item) || Add(item));

    public void IntersectWith(IEnumerable<T> other)
    {
        var common = Distinct(other)
            .Select(item => Find(OrderedKey.Encode(item), isTracked: false)?.Value)
            .OfType<T>()
            .ToList();
        Clear();
        common.ForEach(item => Add(item));
    }

    public bool Overlaps(IEnumerable<T> other) => other.Any(Contains);

    public bool IsSupersetOf(IEnumerable<T> other) => other.All(Contains);

    public bool IsProperSupersetOf(IEnumerable<T> other) => Compare(other) is (var common, Others: 0) && common < Count;

    public bool IsSubsetOf(IEnumerable<T> other) => Compare(other).Common == Count;

    public bool IsProperSubsetOf(IEnumerable<T> other) =>
        Compare(other) is (var common, Others: > 0) && common == Count;

    public bool SetEquals(IEnumerable<T> other) => Compare(other) == (Count, 0);

    private static List<T> Distinct(IEnumerable<T> items) =>
        [
            .. Costs
                .Buffer(items, Allocations.ElementBytes<T>())!
                .DistinctBy(static item => OrderedKey.Encode(item), StringComparer.Ordinal),
        ];

    private (int Common, int Others) Compare(IEnumerable<T> other)
    {
        var items = Distinct(other);
        var common = items.Count(Contains);
        return (common, items.Count - common);
    }

    private DurableRange<T> Between(string from, string? to, bool isReversed = false) =>
        new(isDescending =>
            KeysIn(from, to, isDescending != isReversed).Select(key => (T)Find(key, isTracked: false)!.Value!)
        );
}

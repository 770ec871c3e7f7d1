namespace OrleansPbft.ReplicatedGrains;

/// <summary>A grain's persistent list. Each element is a row of the replicated state, under its index.</summary>
internal sealed class DurableList<T>(GrainActivation activation, GrainFacet facet)
    : EntryTable(activation, facet),
        IReplicatedList<T>,
        IReversible<T>
{
    public bool IsReadOnly => false;

    public T this[int index]
    {
        get => GetExisting<T>(KeyOf(index, Count));
        set
        {
            Put(KeyOf(index, Count), value);
            CountMove(); // the value may come from another place, as in a sort
        }
    }

    public void Add(T item) => Put(OrderedKey.Encode(Count), item);

    public void Insert(int index, T item)
    {
        var key = KeyOf(index, Count + 1);
        var later = Enumerable.Range(index, Count - index).Select(i => this[i]).ToArray();
        Put(key, item); // before any element moves, because the item may be refused
        foreach (var element in later)
            Put(OrderedKey.Encode(++index), element);
        if (later is not [])
            CountMove();
    }

    public void RemoveAt(int index)
    {
        KeyOf(index, Count); // throws if it is out of range
        var isLast = index == Count - 1;
        for (; index < Count - 1; index++)
            Put(OrderedKey.Encode(index), this[index + 1]);
        if (!isLast)
            CountMove();
        RequireConsistent(RemoveEntry(OrderedKey.Encode(index)), "a list has no gaps");
    }

    public int IndexOf(T item) =>
        Enumerable.Range(0, Count).FirstOrDefault(i => EqualityComparer<T>.Default.Equals(this[i], item), -1);

    public bool Contains(T item) => IndexOf(item) >= 0;

    public bool Remove(T item)
    {
        var index = IndexOf(item);
        if (index >= 0)
            RemoveAt(index);
        return index >= 0;
    }

    public void CopyTo(T[] array, int arrayIndex) => this.CopyInto(array, arrayIndex);

    public IEnumerable<T> Enumerate(bool isDescending) => Unchanged(ByIndex(step: isDescending ? -1 : 1));

    private IEnumerable<T> ByIndex(int step)
    {
        for (var i = step < 0 ? Count - 1 : 0; i >= 0 && i < Count; i += step)
            yield return this[i];
    }

    private static string KeyOf(int index, int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(index);
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual(index, count);
        return OrderedKey.Encode(index);
    }
}

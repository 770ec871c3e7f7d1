namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A grain's persistent queue. The elements are stored separately in the replicated state, under consecutive indexes.
/// Dequeuing advances the first index, so no element has to move.
/// </summary>
internal sealed class DurableQueue<T>(GrainActivation activation, GrainFacet facet)
    : EntryTable(activation, facet),
        IReplicatedQueue<T>,
        IReversible<T>
{
    public void Enqueue(T item) => Put(OrderedKey.Encode(Header.Head + Count), item);

    public T Dequeue() => TryDequeue(out var item) ? item : throw Empty();

    public bool TryDequeue([MaybeNullWhen(false)] out T item)
    {
        if (!TryPeek(out item))
            return false;
        RemoveEntry(OrderedKey.Encode(Header.Head));
        Header = Header with { Head = Header.Head + 1 };
        return true;
    }

    public T Peek() => TryPeek(out var item) ? item : throw Empty();

    public bool TryPeek([MaybeNullWhen(false)] out T item)
    {
        var entry = Find(OrderedKey.Encode(Header.Head));
        RequireConsistent(entry is not null || Count == 0, "a queue begins at its head");
        item = entry is null ? default : (T)entry.Value!;
        return entry is not null;
    }

    public IEnumerable<T> Enumerate(bool isDescending) =>
        (isDescending ? Unchanged(KeysIn("", null, isDescending)) : KeysIn("", null, isDescending)).Select(
            GetExisting<T>
        );

    private Exception Empty() => CreateException(static name => new InvalidOperationException($"{name} is empty."));
}

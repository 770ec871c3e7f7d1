namespace OrleansPbft.ReplicatedGrains;

/// <summary>A range of a dictionary or a set. It reads nothing until it is enumerated.</summary>
internal class DurableRange<T>(Func<bool, IEnumerable<T>> enumerate) : IReversible<T>
{
    public IEnumerable<T> Enumerate(bool isDescending) => enumerate(isDescending);
}

/// <summary>The keys or the values of a dictionary.</summary>
internal sealed class DurableView<T>(EntryTable table, Func<bool, IEnumerable<T>> enumerate, Func<T, bool> contains)
    : DurableRange<T>(enumerate),
        ICollection<T>
{
    public int Count => table.Count;

    public bool IsReadOnly => true;

    public bool Contains(T item) => contains(item);

    public void CopyTo(T[] array, int arrayIndex) => this.CopyInto(array, arrayIndex);

    public void Add(T item) => throw new NotSupportedException();

    public bool Remove(T item) => throw new NotSupportedException();

    public void Clear() => throw new NotSupportedException();
}

internal static class ReversibleExtensions
{
    public static void CopyInto<T>(this IReversible<T> elements, T[] array, int index)
    {
        foreach (var element in elements)
            array[index++] = element;
    }
}

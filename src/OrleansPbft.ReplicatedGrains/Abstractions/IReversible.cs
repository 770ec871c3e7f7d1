namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// A grain's persistent collection, or a part of such a collection, that can be read backwards without loading all its
/// elements.
/// </summary>
internal interface IReversible<out T> : IEnumerable<T>
{
    IEnumerable<T> Enumerate(bool isDescending);

    IEnumerator<T> IEnumerable<T>.GetEnumerator() => Enumerate(isDescending: false).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}

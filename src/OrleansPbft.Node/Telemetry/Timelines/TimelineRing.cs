namespace OrleansPbft.Node;

/// <summary>
/// The times of the messages and phases that one replica saw for one slot, view change or checkpoint. Times are in
/// microseconds since 1970; 0 means never.
/// </summary>
internal abstract class Timeline
{
    /// <summary>The sequence number or view that the timeline is about; 0 if the timeline is not in use.</summary>
    public long Key { get; private set; }

    /// <summary>
    /// When the replica itself first worked on this slot, view change or checkpoint; 0 if only peers have mentioned it.
    /// </summary>
    public long BeganAt { get; private set; }

    /// <summary>Clears the timeline and uses it for another key.</summary>
    public void Reuse(long key)
    {
        (Key, BeganAt) = (key, 0);
        Clear();
    }

    /// <summary>Sets <see cref="BeganAt"/>, unless it is already set.</summary>
    public void Touch(long at)
    {
        if (BeganAt == 0)
            BeganAt = at;
    }

    /// <summary>Makes a copy that can be read while the original changes.</summary>
    public virtual Timeline Copy() => (Timeline)MemberwiseClone();

    protected abstract void Clear();
}

/// <summary>Keeps the newest timelines of one kind. They are preallocated and reused.</summary>
/// <remarks>
/// Peers may send messages about keys far in the future, truthfully or not. Such keys may occupy at most half of the
/// ring, so that they cannot evict all recent timelines.
/// </remarks>
/// <param name="capacity">How many timelines are kept; a power of two.</param>
/// <param name="step">The distance from one key to the next.</param>
internal sealed class TimelineRing<T>(int capacity, long step, Func<T> create)
    where T : Timeline
{
    private readonly T[] _timelines = [.. Enumerable.Range(0, capacity).Select(_ => create())];

    /// <summary>All timelines, including those that are not in use.</summary>
    public ReadOnlySpan<T> All => _timelines;

    /// <summary>Gets the timeline of a key, or begins one; null if the key is too old or too far ahead.</summary>
    /// <param name="key">A multiple of the step, 1 or more.</param>
    /// <param name="reached">The last key that the replica itself has reached.</param>
    /// <param name="isOwn">
    /// Whether the replica itself works on the key. The key may then be a whole ring ahead, because a replica's log
    /// window can be that long.
    /// </param>
    public T? At(long key, long reached, bool isOwn = false)
    {
        if (key < 1)
            return null;
        var timeline = _timelines[IndexOf(key)];
        if (timeline.Key == key)
            return timeline;
        if (timeline.Key > key || key > reached + (step * _timelines.Length / (isOwn ? 1 : 2)))
            return null;
        timeline.Reuse(key);
        return timeline;
    }

    /// <summary>Finds the timeline of a key; null if there is none.</summary>
    public T? Find(long key) => key >= 1 && _timelines[IndexOf(key)].Key == key ? _timelines[IndexOf(key)] : null;

    /// <summary>Copies the timeline of a key; null if there is none.</summary>
    public T? Copy(long key) => (T?)Find(key)?.Copy();

    /// <summary>Lists the keys that the replica itself has worked on, and since when.</summary>
    public void CollectTo(List<(long Key, long Began)> found)
    {
        foreach (var timeline in _timelines)
        {
            if (timeline is { Key: > 0, BeganAt: > 0 })
                found.Add((timeline.Key, timeline.BeganAt));
        }
    }

    private int IndexOf(long key) => (int)((key / step) & (_timelines.Length - 1));
}

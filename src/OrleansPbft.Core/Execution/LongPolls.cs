namespace OrleansPbft.Core;

/// <summary>
/// Holds the waiting <see cref="LongPoll"/>s. Their number is limited. Losing a long poll only costs time, because its
/// client asks again.
/// </summary>
internal sealed class LongPolls(int capacity)
{
    private readonly LinkedList<LongPoll> _oldestFirst = [];
    private readonly Dictionary<(ClientId, long), LinkedListNode<LongPoll>> _byRead = [];
    private readonly Dictionary<string, HashSet<LongPoll>> _byTopic = new(StringComparer.Ordinal);
    private readonly Dictionary<ClientId, int> _counts = [];

    /// <summary>
    /// Keeps a read until one of its topics changes. Returns false if there is no room. One client may use at most half
    /// of the capacity.
    /// </summary>
    public bool TryAdd(Read read, string[] topics, ReadOnlyMemory<byte> results, Instant now)
    {
        while (_oldestFirst.First?.Value is { } oldest && oldest.Expiry <= now)
            Remove(oldest);
        if (_byRead.ContainsKey((read.Client, read.Number)))
            return true;
        var count = _counts.GetValueOrDefault(read.Client);
        if (_oldestFirst.Count >= capacity || 2 * count >= capacity)
            return false;
        var head = new Read(read.Client, read.Number, [], default) { KeyGeneration = read.KeyGeneration };
        var poll = new LongPoll(head, topics, results, now.Plus(2 * TimeLimits.LongPoll));
        _byRead.Add((read.Client, read.Number), _oldestFirst.AddLast(poll));
        _counts[read.Client] = count + 1;
        foreach (var topic in topics)
            (_byTopic.GetValueOrDefault(topic) ?? (_byTopic[topic] = [])).Add(poll);
        return true;
    }

    /// <summary>Removes and returns the reads that wait for one of these topics; all of them for null.</summary>
    public LongPoll[] Take(IReadOnlyCollection<string>? topics)
    {
        if (_oldestFirst.Count == 0)
            return [];
        LongPoll[] due =
        [
            .. topics?.SelectMany(topic => _byTopic.GetValueOrDefault(topic) ?? []).Distinct() ?? _oldestFirst,
        ];
        Array.ForEach(due, Remove);
        return due;
    }

    private void Remove(LongPoll poll)
    {
        _byRead.Remove((poll.Read.Client, poll.Read.Number), out var node);
        _oldestFirst.Remove(node!);
        if (--_counts[poll.Read.Client] == 0)
            _counts.Remove(poll.Read.Client);
        foreach (var topic in poll.Topics)
        {
            if (_byTopic[topic].Remove(poll) && _byTopic[topic].Count == 0)
                _byTopic.Remove(topic);
        }
    }
}

/// <summary>A read that waits for a change. It is answered with <paramref name="Results"/> when one of its topics changes.</summary>
/// <param name="Read">The read's client and number. Its operation is dropped to save memory.</param>
internal sealed record LongPoll(Read Read, string[] Topics, ReadOnlyMemory<byte> Results, Instant Expiry);

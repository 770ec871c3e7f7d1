namespace OrleansPbft.Core;

/// <summary>
/// The reads that wait for the <see cref="ServiceJobTracker"/>. Clients take turns, within their shares of the time.
/// </summary>
internal sealed class ReadQueue
{
    private readonly Dictionary<ClientId, Queue<Read>> _byClient = [];
    private readonly List<ClientId> _turns = [];

    public bool IsEmpty => _turns.Count == 0;

    public void Add(Read read)
    {
        if (!_byClient.TryGetValue(read.Client, out var reads))
        {
            _byClient.Add(read.Client, reads = []);
            _turns.Add(read.Client);
        }

        reads.Enqueue(read);
    }

    /// <summary>
    /// Returns the oldest read of each of the next clients that are not throttled. The reads stay queued.
    /// </summary>
    public List<Read> Peek(int maxReads, IReplicaScheduler scheduler)
    {
        List<Read> next = [];
        for (var i = 0; i < _turns.Count && next.Count < maxReads; i++)
        {
            if (!scheduler.IsThrottled(_turns[i]))
                next.Add(_byClient[_turns[i]].Peek());
        }

        return next;
    }

    /// <summary>Removes a client's oldest read, which ends that client's turn.</summary>
    public void RemoveOldest(ClientId client)
    {
        _byClient[client].Dequeue();
        _turns.Remove(client);
        if (_byClient[client].Count > 0)
            _turns.Add(client);
        else
            _byClient.Remove(client);
    }
}

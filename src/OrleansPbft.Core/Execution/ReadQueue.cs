namespace OrleansPbft.Core;

/// <summary>
/// The reads that wait for the <see cref="ServiceJobTracker"/>. Clients take turns, within their shares of the time.
/// </summary>
internal sealed class ReadQueue
{
    private readonly Dictionary<ClientId, Queue<Read>> _byClient = [];
    private readonly Queue<ClientId> _turns = [];

    public bool IsEmpty => _turns.Count == 0;

    public void Add(Read read)
    {
        if (!_byClient.TryGetValue(read.Client, out var reads))
        {
            _byClient.Add(read.Client, reads = []);
            _turns.Enqueue(read.Client);
        }

        reads.Enqueue(read);
    }

    /// <summary>Takes the next read; null if all waiting clients are throttled.</summary>
    public Read? Take(IReplicaScheduler scheduler)
    {
        for (var left = _turns.Count; left > 0; left--)
        {
            var client = _turns.Dequeue();
            var read = scheduler.IsThrottled(client) ? null : _byClient[client].Dequeue();
            if (_byClient[client].Count > 0)
                _turns.Enqueue(client);
            else
                _byClient.Remove(client);
            if (read is not null)
                return read;
        }

        return null;
    }
}

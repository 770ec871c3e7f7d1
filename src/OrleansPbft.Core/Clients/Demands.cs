namespace OrleansPbft.Core;

/// <summary>What the backups demand of a leader (rule C-9, ADR 0036). Batches begin with that.</summary>
/// <remarks>Of each backup, the newest requests are kept that fit into a <see cref="Round"/>. A correct backup waits for no others, and a faulty one pushes
/// out only its own. If a batch cannot hold everything, the backups take turns, and so do the requests that came from clients directly. So a demand is in one
/// of the next n batches.</remarks>
internal sealed class Demands(ReplicaId self, ProtocolOptions options)
{
    private readonly List<Request>[] _ofBackups = [.. Enumerable.Range(0, options.Cluster.Replicas).Select(static _ => new List<Request>())];
    private int _turn; // who had the last one

    /// <summary>How many there are. A request counts once for each backup that demands it.</summary>
    public int Count { get; private set; }

    /// <summary>Since when there are any. <see cref="Instant.Never"/> if there are none.</summary>
    public Instant Since { get => Count == 0 ? Instant.Never : field; private set; }

    public void Add(Request request, ReplicaId backup, Instant now)
    {
        if (Count == 0) Since = now;
        var demands = _ofBackups[backup.Index];
        Count -= demands.Count;
        demands.RemoveAll(known => known.Id == request.Id);
        demands.Add(request);
        while (demands.Sum(kept => Round.PlacesOf(kept, options)) > Round.Places(options)) demands.RemoveAt(0);
        Count += demands.Count;
    }

    /// <summary>Takes what the next batch begins with: the demands of one backup after another, as long as they fit.</summary>
    /// <param name="room">After how many bytes of envelopes the batch is full.</param>
    /// <param name="wereOthersLeftOut">True if the last batch had demands, and no room for all other requests. Those then have the leader's turn.</param>
    public IReadOnlyList<Request> Take(int room, bool wereOthersLeftOut)
    {
        if (Count == 0) return [];
        List<Request> taken = [];
        var bytes = BatchEncoding.HeaderBytes;
        while (Count > 0 && room > 0)
        {
            var next = (_turn + 1) % _ofBackups.Length;
            var demands = _ofBackups[next];
            var isForOthers = next == self.Index && wereOthersLeftOut;
            bytes += demands.Sum(RequestQueue.BytesOf);
            if (taken.Count > 0 && (isForOthers || bytes > options.BatchBytesMax || taken.Count + demands.Count > options.BatchMax)) break;
            _turn = next;
            if (isForOthers) break;
            taken.AddRange(demands);
            room -= demands.Sum(static request => request.Envelope.Length);
            if (demands.Count > 0) Remove(demands);
        }

        return taken;
    }

    /// <summary>Removes what was proposed, whoever demanded it.</summary>
    public void Remove(IEnumerable<Request> proposed)
    {
        if (Count == 0) return;
        var ids = proposed.Select(static request => request.Id).ToHashSet();
        foreach (var demands in _ofBackups) Count -= demands.RemoveAll(request => ids.Contains(request.Id));
    }

    public void Clear()
    {
        foreach (var demands in _ofBackups) demands.Clear();
        Count = 0;
    }
}

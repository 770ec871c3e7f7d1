namespace OrleansPbft.ClientConsole.Bench;

/// <summary>The counts of one client. Only that client writes them. Others may read them at any time to show progress.</summary>
internal sealed class BenchTally
{
    private readonly Dictionary<string, long> _errors = new(StringComparer.Ordinal);
    private long _requests;
    private long _reads;
    private long _writes;
    private long _quorumReads;
    private long _orderedReads;
    private long _busy;
    private long _failed;

    public LatencyHistogram Latency { get; } = new();

    /// <summary>Requests that were answered.</summary>
    public long Requests => Volatile.Read(ref _requests);

    /// <summary>Reads that were answered.</summary>
    public long Reads => Volatile.Read(ref _reads);

    /// <summary>Writes that were answered.</summary>
    public long Writes => Volatile.Read(ref _writes);

    /// <summary>Read requests that a quorum answered without ordering.</summary>
    public long QuorumReads => Volatile.Read(ref _quorumReads);

    /// <summary>Read requests that fell back to being ordered.</summary>
    public long OrderedReads => Volatile.Read(ref _orderedReads);

    /// <summary>How often the cluster was too busy for a request, which was then sent again.</summary>
    public long Busy => Volatile.Read(ref _busy);

    /// <summary>Requests and single operations that ended in an error.</summary>
    public long Failed => Volatile.Read(ref _failed);

    public IReadOnlyDictionary<string, long> Errors => _errors;

    /// <summary>Why this client stopped before the end; null if it did not.</summary>
    public string? GaveUpBecause { get; private set; }

    public void OnAnswer(int reads, int writes, TimeSpan took)
    {
        Latency.Record(took);
        Volatile.Write(ref _requests, _requests + 1);
        Volatile.Write(ref _reads, _reads + reads);
        Volatile.Write(ref _writes, _writes + writes);
    }

    /// <summary>Counts how a read request was answered.</summary>
    public void OnQuery(AnswerPath path)
    {
        ref var count = ref path == AnswerPath.Quorum ? ref _quorumReads : ref _orderedReads;
        Volatile.Write(ref count, count + 1);
    }

    public void OnBusy() => Volatile.Write(ref _busy, _busy + 1);

    public void OnError(string kind, long count = 1)
    {
        _errors[kind] = _errors.GetValueOrDefault(kind) + count;
        Volatile.Write(ref _failed, _failed + count);
    }

    public void OnGaveUp(string reason) => GaveUpBecause = reason;

    public void AddErrors(BenchTally other)
    {
        foreach (var (kind, count) in other._errors)
            OnError(kind, count);
    }

    public void Add(BenchTally other)
    {
        Latency.Add(other.Latency);
        _requests += other._requests;
        _reads += other._reads;
        _writes += other._writes;
        _quorumReads += other._quorumReads;
        _orderedReads += other._orderedReads;
        _busy += other._busy;
        AddErrors(other);
    }
}

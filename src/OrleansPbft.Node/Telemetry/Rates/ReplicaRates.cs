namespace OrleansPbft.Node;

/// <summary>
/// Counts what one replica executed in each second of the last two minutes, and how long requests, phases and flushes
/// took. It allocates only at the start.
/// </summary>
/// <param name="gate">
/// The lock of the owning <see cref="ReplicaTimelines"/>. Callers of the Add methods must hold the lock, except for
/// <see cref="AddFlush"/>. All other members take the lock themselves.
/// </param>
internal sealed class ReplicaRates(ReplicaId replica, Lock gate)
{
    // How many seconds of data are kept, including the current second. Throughput and request latencies are kept longer
    // than the durations of phases and flushes.
    private const int SecondsKept = 128;
    private const int PhaseSecondsKept = 16;

    private readonly SecondOfWork[] _seconds = new SecondOfWork[SecondsKept];
    private readonly DurationWindow _latencies = new(SecondsKept);
    private readonly DurationWindow[] _phases =
    [
        .. LivePhaseDocument.Phases.Select(static _ => new DurationWindow(PhaseSecondsKept)),
    ];
    private readonly DurationWindow _flushes = new(PhaseSecondsKept);
    private long _executed;

    public int Replica => replica.Index;

    /// <summary>The last executed sequence number that held a request.</summary>
    public long Executed
    {
        get
        {
            lock (gate)
                return _executed;
        }
    }

    public void AddBatch(long sequence, long nowUs, int requests, long operations)
    {
        _executed = Math.Max(_executed, sequence);
        var number = nowUs / 1_000_000;
        ref var second = ref _seconds[number % SecondsKept];
        if (second.Number != number)
            second = new() { Number = number };
        second.Batches++;
        second.Requests += requests;
        second.Operations += operations;
    }

    /// <summary>Counts the time from a request's arrival to its execution.</summary>
    public void AddRequest(long nowUs, long tookUs) => _latencies.Add(nowUs, tookUs);

    /// <summary>Counts the duration of one of the <see cref="LivePhaseDocument.Phases"/>.</summary>
    public void AddPhase(int phase, long nowUs, long tookUs) => _phases[phase].Add(nowUs, tookUs);

    /// <summary>Counts the duration of a journal flush. Takes the lock itself.</summary>
    public void AddFlush(Instant began, Instant ended)
    {
        lock (gate)
            _flushes.Add(ended.Microseconds, ended.Microseconds - began.Microseconds);
    }

    public SecondOfWork WorkOf(long number)
    {
        lock (gate)
        {
            var second = _seconds[number % SecondsKept];
            return second.Number == number ? second : new() { Number = number };
        }
    }

    /// <summary>Adds the request latencies of an inclusive range of seconds to a histogram.</summary>
    public void SumLatenciesTo(LongHistogram sum, long first, long last)
    {
        lock (gate)
            _latencies.SumTo(sum, first, last);
    }

    /// <summary>
    /// Adds the durations of one of the <see cref="LivePhaseDocument.Phases"/>, for an inclusive range of seconds, to a
    /// histogram.
    /// </summary>
    public void SumPhaseTo(LongHistogram sum, int phase, long first, long last)
    {
        lock (gate)
            _phases[phase].SumTo(sum, first, last);
    }

    /// <summary>Adds the flush durations of an inclusive range of seconds to a histogram.</summary>
    public void SumFlushesTo(LongHistogram sum, long first, long last)
    {
        lock (gate)
            _flushes.SumTo(sum, first, last);
    }

    internal struct SecondOfWork
    {
        /// <summary>The second, counted from 1970.</summary>
        public long Number;

        /// <summary>Batches that held at least one request.</summary>
        public long Batches;

        public long Requests;

        public long Operations;
    }
}

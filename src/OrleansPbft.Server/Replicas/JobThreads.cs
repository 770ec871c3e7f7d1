namespace OrleansPbft.Server;

/// <summary>Runs each background job at once, on a thread that has no other job. Thread-safe.</summary>
/// <remarks>
/// A job such as reading a range of the state can take long. On the thread pool, it would hold up sockets and timers. A thread
/// stays for a moment after its job, because each batch may have a job, and starting a thread delays the replica.
/// </remarks>
internal sealed class JobThreads(string name = "pbft job")
{
    private static readonly TimeSpan Linger = TimeSpan.FromMilliseconds(500);

    private readonly object _gate = new(); // guards the next two fields
    private readonly Queue<Action> _jobs = [];
    private int _idle; // the threads that will look at the queue before they end

    public void Start(Action job)
    {
        lock (_gate)
        {
            _jobs.Enqueue(job);
            if (_jobs.Count <= _idle)
            {
                Monitor.Pulse(_gate);
                return;
            }

            _idle++;
        }

        new Thread(RunAll) { IsBackground = true, Name = name }.UnsafeStart();
    }

    private void RunAll()
    {
        while (TryRunNext())
        {
            lock (_gate)
                _idle++;
        }
    }

    private bool TryRunNext()
    {
        Action? job;
        lock (_gate)
        {
            if (_jobs.Count == 0)
                Monitor.Wait(_gate, Linger);
            _idle--;
            if (!_jobs.TryDequeue(out job))
                return false;
        }

        job();
        return true;
    }
}

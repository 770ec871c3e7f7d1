namespace OrleansPbft.Core;

/// <summary>What a <see cref="ReadJob"/> has computed for one read.</summary>
/// <param name="Results">The encoded results; null if the job was abandoned during this read.</param>
/// <param name="Awaited">The <see cref="AnsweredCall.Awaited"/> of its last call.</param>
internal sealed record ReadAnswer(Read Read, byte[]? Results, string[]? Awaited);

/// <summary>Answers reads of an <see cref="IEndorsedService"/>, in order, until the job is overdue.</summary>
/// <remarks>Handing a job to another thread and back costs more than a small read, so reads share a job.</remarks>
internal sealed class ReadJob(ServiceSandbox sandbox, IReadOnlyList<Read> reads) : ServiceJob(sandbox)
{
    public const int MaxReads = 16;

    private volatile ImmutableList<ReadAnswer> _finished = [];
    private volatile bool _delaysBatch;

    /// <summary>True while a batch or a draft waits for this job, which the host then abandons sooner. Thread-safe.</summary>
    public bool DelaysBatch
    {
        get => _delaysBatch;
        set => _delaysBatch = value;
    }

    /// <summary>
    /// The reads that were finished, and then the read that was abandoned, if any. Later reads need another job. Ask
    /// only after the job has ended or was abandoned.
    /// </summary>
    public ImmutableList<ReadAnswer> Answers =>
        _finished is var finished && Problem is not null && finished.Count < reads.Count
            ? finished.Add(new(reads[finished.Count], Results: null, Awaited: null))
            : finished;

    /// <summary>The id under which the job announces a read to its <see cref="ICallMonitor"/>.</summary>
    public static RequestId IdOf(Read read) => new(read.Client, default, read.Number);

    protected override void RunOperations(ICallMonitor? monitor)
    {
        foreach (var read in reads)
        {
            _finished = _finished.Add(Answer(read, monitor));
            if (monitor?.IsOverdue == true)
                return;
        }
    }

    private ReadAnswer Answer(Read read, ICallMonitor? monitor)
    {
        monitor?.OnRequest(IdOf(read));
        var results = Sandbox.Results;
        results.Start(read.Operations.Length);
        var work = 0L;
        var isOver = false;
        AnsweredCall last = default;
        foreach (var operation in read.Operations)
        {
            monitor?.OnOperation(position: 0);
            last = isOver
                ? new(new(ExecutionStatus.NotExecuted, default))
                : Sandbox.Query(operation, read.Client, monitor);
            results.Add(last.Result.Status, last.Result.Data.Span);
            work += last.Work;
            isOver = isOver || results.IsFull || work >= Sandbox.Options.MaxClientWork || monitor?.IsTurnOver == true;
        }

        return new(read, results.ToArray(), last.Awaited);
    }
}

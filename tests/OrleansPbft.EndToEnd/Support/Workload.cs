using OrleansPbft.Client;
using OrleansPbft.Security;
using OrleansPbft.Tests;

namespace OrleansPbft.EndToEnd;

/// <summary>A few clients that call a cluster at a slow pace, and record each call in a history.</summary>
internal abstract class Workload : IAsyncDisposable
{
    protected const int Processes = 4;

    private readonly Federation _cluster;
    private readonly History _history;
    private readonly PbftClientOptions _options;
    private readonly KeyPair _keys;
    private readonly EpochFollower _connection;
    private readonly CancellationTokenSource _end = new();
    private readonly Lock _gate = new();
    private Task[] _processes = [];
    private TimeSpan _slowest; // under _gate
    private long _writes;

    /// <param name="cluster">The cluster.</param>
    /// <param name="history">Where the calls are recorded.</param>
    /// <param name="timeout">How long a call may take.</param>
    protected Workload(Federation cluster, History history, TimeSpan timeout)
    {
        (_cluster, _history, _options) = (cluster, history, new() { RequestTimeout = timeout });
        _keys = KeyFile.Load(cluster.PathOf("client", ConfigFolder.ClientKey));
        _connection = cluster.Connect(_keys);
    }

    /// <summary>How many writes were acknowledged so far.</summary>
    public long Writes => Interlocked.Read(ref _writes);

    /// <summary>How long a client waits between two calls. Many silos share the machine.</summary>
    protected abstract TimeSpan Pause { get; }

    /// <summary>
    /// Whether a call on which the replicas do not agree is recorded as failed. Otherwise it ends the test.
    /// </summary>
    protected virtual bool ExpectsNotAgreed => false;

    public void Start() => _processes = [.. Enumerable.Range(0, Processes).Select(i => Task.Run(() => RunAsync(i)))];

    /// <summary>Waits for more writes. Returns how long the slowest call took since the last time.</summary>
    /// <param name="limit">How long to wait; <see cref="SafetyNet.Limit"/> if not given.</param>
    public async Task<TimeSpan> GoesOnAsync(TimeSpan? limit = null)
    {
        var goal = Writes + 20;
        await Poll.UntilNoneAsync(
            async () =>
            {
                if (Array.Find(_processes, static process => process.IsFaulted) is { } failed)
                    Assert.Fail($"{failed.Exception!.InnerException}\n{_cluster.Logs()}");
                return Writes >= goal ? null : $"{GetType().Name} has {Writes} writes, not {goal}";
            },
            limit
        );
        lock (_gate)
        {
            (var slowest, _slowest) = (_slowest, default);
            return slowest;
        }
    }

    /// <summary>Lets the clients finish their calls, so that the history has them all.</summary>
    public async Task StopAsync()
    {
        await _end.CancelAsync();
        // EndAsync throws the clients' failures. If EndAsync is not called, the test has failed already.
        await Task.WhenAll(_processes).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Stops the clients, and then reads everything that they have written.</summary>
    public async Task EndAsync()
    {
        await StopAsync();
        await Task.WhenAll(_processes);
        await using var client = _connection.CreateClient(_keys, new() { RequestTimeout = SafetyNet.Limit });
        foreach (var read in FinalReads(new(this, Processes, client)))
            Assert.Equal(Outcome.Ok, (await read).Outcome);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        await _connection.DisposeAsync();
        _keys.Dispose();
        _end.Dispose();
    }

    /// <summary>Makes the next call of a client.</summary>
    protected abstract Task StepAsync(Caller caller);

    /// <summary>Makes the reads that show what is left at the end. Each begins when it is enumerated.</summary>
    protected abstract IEnumerable<Task<Operation>> FinalReads(Caller caller);

    private async Task RunAsync(int process)
    {
        await using var client = _connection.CreateClient(_keys, _options);
        var caller = new Caller(this, process, client);
        while (!_end.IsCancellationRequested)
        {
            await StepAsync(caller);
            await Task.Delay(Pause);
        }
    }

    private void Record(Operation operation)
    {
        _history.Add(operation);
        if (operation.IsAcknowledgedWrite())
            Interlocked.Increment(ref _writes);
        var took = operation.Completed - operation.Invoked;
        lock (_gate)
            _slowest = took > _slowest ? took : _slowest;
    }

    /// <summary>One client.</summary>
    protected sealed class Caller(Workload workload, int process, PbftClient client)
    {
        public int Process => process;

        /// <summary>Makes a call and records it. Throws only for an answer that no correct cluster gives.</summary>
        public async Task<Operation> InvokeAsync(Function function, object input, Func<PbftClient, Task<object>> call)
        {
            var invoked = workload._history.Now;
            (Outcome Outcome, object Output) end;
            try
            {
                end = (Outcome.Ok, await call(client));
            }
            catch (PbftOperationException failure)
                when (failure.Status is ExecutionStatus.NotAgreed or ExecutionStatus.NotFinished
                    && workload.ExpectsNotAgreed
                )
            {
                end = (Outcome.Fail, failure.Code);
            }
            catch (PbftException failure) when (failure is not (PbftFaultyClusterException or PbftOperationException))
            {
                end = (failure.MayHaveExecuted ? Outcome.Info : Outcome.Fail, failure.Code);
            }

            var operation = new Operation(
                invoked,
                workload._history.Now,
                process,
                function,
                input,
                end.Outcome,
                end.Output
            );
            workload.Record(operation);
            return operation;
        }
    }
}

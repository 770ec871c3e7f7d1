using System.Collections.Concurrent;

namespace OrleansPbft.Circles;

/// <summary>A party's host: it runs a circle's calls, confirms their outcomes, and serves its own organisation (docs/internals/circles.md).</summary>
/// <remarks>
/// Four loops share the work, so that none waits for another's round trip. The <see cref="CircleCaller"/> submits, the
/// <see cref="CircleChannel"/> watches, the <see cref="EntryExecutor"/> runs grains, and the <see cref="Confirmer"/> votes.
/// </remarks>
internal sealed class CircleEngine : ICircleEndpoint, IDisposable
{
    /// <summary>Each further party polls this much later, so that it stands in only for a silent one.</summary>
    private static readonly TimeSpan PollStagger = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan IdlePollPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan SaveInterval = TimeSpan.FromSeconds(5);

    private readonly GrainClasses _classes;
    private readonly string _program;
    private readonly CircleCopy _copy;
    private readonly TimeProvider _time;
    private readonly CircleCaller _caller;
    private readonly Confirmer _confirmer;
    private readonly WorkerLoop _executing = new();
    private readonly SemaphoreSlim _turn = new(1); // guards the executor
    private readonly ConcurrentQueue<PendingRead> _reads = [];
    private volatile Keyring _keyring;
    private volatile TaskCompletionSource _settled = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile Failure? _lastFailure;
    private Task<BundleAnswer>? _poll;
    private int _pollItems = 8;
    private (Instant Due, DateTimeOffset Since) _dueSeen;
    private (Instant Due, DateTimeOffset Until) _idle;
    private DateTimeOffset _savedAt;

    /// <param name="program">The digest of the program that has the classes.</param>
    /// <exception cref="ArgumentException">The keys are not those of a party of the charter.</exception>
    /// <exception cref="InvalidDataException">The copy is of another circle.</exception>
    public CircleEngine(
        IPbftClient cluster,
        Charter charter,
        CircleKeys keys,
        GrainClasses classes,
        string program,
        CircleCopy copy,
        TimeProvider? time = null
    )
    {
        (_classes, _program, _copy, _time) = (classes, program, copy, time ?? TimeProvider.System);
        _keyring = Keyring.Of(charter, keys);
        if (_keyring.Seats[0].Cipher is null)
            throw new ArgumentException(
                $"{Name} is a guest of this circle, and runs no grains. Use {nameof(CircleGuest)}."
            );
        if (copy.Marks.Circle is [_, ..] other && other != charter.Circle)
            throw new InvalidDataException(
                $"The local copy is of the circle {other}, and not of {charter.Circle}. Give each circle a folder."
            );
        copy.Marks = copy.Marks with { Circle = charter.Circle };
        copy.NoteCrash();
        Channel = new(cluster, charter.Circle, Name) { After = copy.Marks.Number, CallsAfter = 0 };
        _confirmer = new(Channel, _time);
        _caller = new(Channel, FindSeat, _time) { FindProblem = () => Executor.Obstacle ?? Hold };
        _caller.Admitted += _executing.Wake;
        Channel.Changed += () =>
            Array.ForEach([_executing, _caller.Sending, _confirmer.Sending], static loop => loop.Wake());
        Client = new CircleClient(this, Name, _time);
    }

    /// <summary>Calls as the party itself, or for one of its users.</summary>
    public IPbftClient Client { get; }

    public CircleChannel Channel { get; }

    /// <summary>How long one attempt of a call waits.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>After this long, by the machine's clock, a call counts as hanging.</summary>
    public TimeSpan CallLimit { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Is also told of calls whose outcomes never settle.</summary>
    public IGrainServiceObserver? Observer { get; init; }

    public Action<Exception>? OnRetrying { get; init; }

    /// <summary>Wraps each run of a call, for its trace.</summary>
    public Func<TracedCall, IDisposable?>? OnCall { get; init; }

    /// <summary>Lets a test lie.</summary>
    public Func<Vote, Vote>? AlterVote { get; init; }

    public CircleStatus Status =>
        Executor.Status with
        {
            Problem = Executor.Status.Problem
                ?? Hold
                ?? (_lastFailure is { } failure && _time.GetUtcNow() - failure.At < Timeout ? failure.Message : null),
            Queue = QueueStatus.Of(Channel.View),
        };

    private string Name => _keyring.Seats[0].Name;

    private string? Hold => _keyring.FindHold(Channel.View?.State.Charter);

    private EntryExecutor Executor => LazyInitializer.EnsureInitialized(ref field, CreateExecutor);

    /// <summary>Adds the circle's next or previous charter, and further keys. The host approves the next charter.</summary>
    /// <exception cref="ArgumentException">The charter is of another circle.</exception>
    public void Accept(Charter other, CircleKeys? keys = null)
    {
        _keyring = _keyring.With(other, keys);
        _executing.Wake();
    }

    /// <summary>Goes back to the cluster's head. Returns the folder that keeps the rows which the cluster has lost.</summary>
    /// <exception cref="InvalidOperationException">The circle was not rolled back.</exception>
    public string? AcceptRollback()
    {
        _turn.Wait();
        try
        {
            return Executor.Status.State == HostState.RolledBack
                ? Executor.AcceptRollback()
                : throw new InvalidOperationException("The circle was not rolled back.");
        }
        finally
        {
            _turn.Release();
            _executing.Wake();
        }
    }

    /// <summary>Does one round of what <see cref="RunAsync"/> does, without waiting. Returns true if anything has happened.</summary>
    /// <exception cref="PbftException">The cluster has not answered, or has refused a message. Repeat the step.</exception>
    public async Task<bool> StepAsync(CancellationToken cancellationToken = default) =>
        await _caller.SendAsync(cancellationToken)
        | await ExecuteAsync(needsFreshView: true, cancellationToken)
        | await _confirmer.SendAsync(AlterVote, mayWait: false, cancellationToken);

    /// <summary>Runs until it is cancelled, or until the disk fails or too many calls hang.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await using var timer = _time.CreateTimer(_ => _executing.Wake(), null, IdlePollPause, IdlePollPause);
        await WorkerLoop.RunAllAsync(
            [
                (_caller.Sending, _caller.SendAsync),
                (_executing, token => ExecuteAsync(needsFreshView: false, token)),
                (_confirmer.Sending, token => _confirmer.SendAsync(AlterVote, mayWait: true, token)),
                (new(), WatchAsync),
            ],
            failure =>
            {
                _lastFailure = new($"The cluster has not taken a message: {failure.Message}", _time.GetUtcNow());
                OnRetrying?.Invoke(failure);
            },
            cancellationToken
        );

        async Task<bool> WatchAsync(CancellationToken token)
        {
            await Channel.WatchAsync(token);
            return true;
        }
    }

    /// <summary>Saves the rows, and fails the calls that wait. <see cref="RunAsync"/> must have ended.</summary>
    public void Dispose()
    {
        _caller.Close();
        while (_reads.TryDequeue(out var read))
            read.TrySetException(new PbftConnectionException("The circle's host has stopped.", mayHaveExecuted: false));
        Executor.Save();
    }

    Task<BundleAnswer> ICircleEndpoint.SubmitAsync(Bytes[] operations, CancellationToken cancellationToken) =>
        _caller.SubmitAsync(operations, Timeout, cancellationToken);

    Task<BundleAnswer> ICircleEndpoint.QueryAsync(Bytes[] operations, CancellationToken cancellationToken) =>
        ReadAsync(new(operations), cancellationToken);

    async Task ICircleEndpoint.WaitAsync(Bytes operation, CancellationToken cancellationToken)
    {
        var (settled, read) = (_settled.Task, new PendingRead([operation]) { IsPoll = true, NeedsHead = false });
        await ((Task)ReadAsync(read, cancellationToken)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // the next read reports it
        if (read.IsAwaited)
            await settled
                .WaitAsync(TimeLimits.LongPoll, _time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
    }

    private EntryExecutor CreateExecutor() =>
        new(Channel, _confirmer, _copy, _classes, _program, _caller.Complete)
        {
            CallLimit = CallLimit,
            Observer = Observer,
            OnCall = OnCall,
        };

    /// <summary>A former party can read what is sealed under an earlier charter, and the executor may not have seen the view yet.</summary>
    private Seat? FindSeat(CharterHeader header) =>
        header.Version < _copy.Marks.Version || _keyring.FindHold(header) is not null ? null : _keyring.SeatIn(header);

    private async Task<BundleAnswer> ReadAsync(PendingRead read, CancellationToken cancellationToken)
    {
        _reads.Enqueue(read);
        _executing.Wake();
        try
        {
            return await await read.Task.WaitAsync(Timeout, _time, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            var cause = Executor.Obstacle
                ?? "The cluster has not said whether the host's rows are current, or the host is busy.";
            throw new PbftTimeoutException(
                $"The circle's host has not answered within {Timeout.TotalSeconds:0.#} s. {cause}",
                mayHaveExecuted: false
            );
        }
        finally
        {
            read.TrySetCanceled(CancellationToken.None);
        }
    }

    private async Task<bool> ExecuteAsync(bool needsFreshView, CancellationToken cancellationToken)
    {
        // A read needs a head that was fetched after the read arrived.
        List<PendingRead> reads = [];
        while (_reads.TryDequeue(out var read))
            reads.Add(read);
        await _turn.WaitAsync(cancellationToken);
        try
        {
            var before = Executor.Status;
            var hasWorked = await Executor.ExecuteAsync(
                _keyring,
                needsFreshView || reads.Exists(static read => read.NeedsHead),
                cancellationToken
            );
            reads.ForEach(static read => read.NeedsHead = false);
            if (Executor.Status.Settled != before.Settled)
                Interlocked.Exchange(ref _settled, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
            if (Executor.Status.State != before.State)
                _caller.Sending.Wake();
            foreach (var read in reads)
                hasWorked |= await TryAnswerAsync(read);
            hasWorked |= await _caller.CollectAsync(Executor.Status.Settled, cancellationToken) | Poll();
            if (_time.GetUtcNow() - _savedAt >= SaveInterval)
            {
                Executor.Save();
                _savedAt = _time.GetUtcNow();
            }

            return hasWorked;
        }
        finally
        {
            _turn.Release();
            reads.FindAll(static read => !read.Task.IsCompleted).ForEach(_reads.Enqueue);
        }
    }

    private async Task<bool> TryAnswerAsync(PendingRead read)
    {
        if (
            Executor is
            {
                IsCurrent: false,
                Status:
                { State: HostState.Stopped or HostState.WrongBuild or HostState.RolledBack, Problem: var problem }
            }
        )
            return read.TrySetException(new PbftRefusedException(503, "circle-stopped", problem!));
        if (read.Task.IsCompleted || !Executor.IsCurrent)
            return false;
        (var results, read.IsAwaited) = await Executor.QueryAsync(read.Operations);
        return read.TrySetResult(
            results is null && !read.IsPoll
                ? _caller.SubmitAsync(read.Operations, Timeout, CancellationToken.None)
                : Task.FromResult(CircleCaller.AnswerOf(results ?? [], Executor.Status.Settled, AnswerPath.Quorum))
        );
    }

    /// <summary>Submits a poll if scheduled work is due. Its entry gives that work an agreed time.</summary>
    private bool Poll()
    {
        if (_poll is { IsCompleted: false } || Executor is not { IsCurrent: true, Due: var (due, rank) })
            return false;
        var (now, results) = (_time.GetUtcNow(), _poll?.IsCompletedSuccessfully == true ? _poll.Result.Results : []);
        _ = _poll?.Exception; // a poll that has timed out is simply repeated
        _poll = null;
        if (results is [{ Status: ExecutionStatus.NotAgreed }, _, ..])
        {
            _poll = _caller.SubmitAsync([Overlay.Discard], Timeout, CancellationToken.None);
            return true;
        }

        if (results is [var first, .., var last])
        {
            _pollItems = last.Status == ExecutionStatus.NotExecuted ? 8 : 256;
            // The cluster's time may lag behind this machine's.
            _idle = first.Data.Span.SequenceEqual("false"u8) ? (due, now + IdlePollPause) : default;
        }

        if (due > Instant.Of(now))
            return false;
        if (_dueSeen.Due != due)
            _dueSeen = (due, now);
        if (now < _dueSeen.Since + (rank * PollStagger) || (_idle.Due == due && now < _idle.Until))
            return false;
        _poll = _caller.SubmitAsync(
            [.. Enumerable.Repeat<Bytes>(GrainCall.Remind.Encode(), _pollItems)],
            Timeout,
            CancellationToken.None
        );
        _poll.ConfigureAwait(false).GetAwaiter().OnCompleted(_executing.Wake);
        return true;
    }

    private sealed record Failure(string Message, DateTimeOffset At);

    /// <remarks>Its result is a task, because a read that needs the agreed time is submitted like a write.</remarks>
    private sealed class PendingRead(Bytes[] operations)
        : TaskCompletionSource<Task<BundleAnswer>>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public Bytes[] Operations => operations;

        /// <summary>True for a long poll, which may see old rows, because its caller reads again.</summary>
        public bool IsPoll { get; init; }

        /// <summary>True until the host has fetched a head.</summary>
        public bool NeedsHead { get; set; } = true;

        public bool IsAwaited { get; set; }
    }
}

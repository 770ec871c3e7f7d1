using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>
/// Runs the application's handlers for the outbox requests to this silo's member, and retries each request while it is
/// pending.
/// </summary>
/// <remarks>
/// The worker finds the requests in this silo's replica, which may be behind. So it asks the cluster whether a request
/// is still pending before it runs the handler. The worker stores nothing, and finds all pending requests again after a
/// restart.
/// </remarks>
internal sealed class OutboxWorker(
    IServiceScopeFactory scopes,
    OrleansReferences references,
    SiloClients clients,
    SiloNodes nodes,
    IEnumerable<OutboxHandler> handlers,
    CurrentEpoch epochs,
    GrainMonitor monitor,
    OutboxHold hold,
    TimeProvider time,
    ILogger<OutboxWorker> log
) : BackgroundService
{
    private const int MaxAttemptsAtOnce = 16;

    /// <summary>How many requests of a handler may be between their check and the delivery of their answers.</summary>
    private const int MaxOpenRequests = 256;

    private const int MaxDisagreements = 3;
    private const int MaxErrorChars = 200;

    private static readonly TimeSpan MaxAttempt = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan MaxAgeOfCheck = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromMinutes(1);

    // The outbox is also polled at this interval, because a starting replica may load requests without signalling a
    // change.
    private static readonly TimeSpan Recheck = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<(Guid Request, string Member), OutboxJob> _jobs = [];

    // Each handler has its own slots for attempts, so that an external system that hangs does not hold up the others.
    private readonly ConcurrentDictionary<(string Member, string Handler), Slots> _slots = [];
    private readonly JobThreads _threads = new("pbft outbox");
    private readonly ConcurrentDictionary<string, LogLimiter> _logLimiters = []; // by handler

    private GrainClient Client => clients.Grains;

    /// <summary>This silo's member, or all members in a local cluster.</summary>
    private string[] Members
    {
        get
        {
            var cluster = epochs.Cluster;
            return [.. cluster.Hosted.Select(replica => NameOf(cluster, replica))];
        }
    }

    /// <summary>The name under which grains know a replica's member.</summary>
    public static string NameOf(EpochContext cluster, ReplicaId replica) =>
        cluster.NameOf(replica) ?? cluster.RehearsedMembers?[replica.Index] ?? MemberKeys.LocalName(replica.Index);

    /// <summary>Lists the requests that wait for this silo's members, the oldest first.</summary>
    /// <returns>One page; null if the silo runs no replica now.</returns>
    public OutboxDocument? List(EventPosition after)
    {
        var members = Members;
        var page = nodes.TryInspect(
            (ReplicatedGrainService grains) =>
                members
                    .SelectMany(member => ReadPage(grains, member, after))
                    .DistinctBy(static request => request.Id)
                    .OrderBy(static request => request.Position)
                    .Take(OutboxDocument.PageSize)
                    .ToArray()
        );
        return page is null
            ? null
            : new(
                Array.ConvertAll(page, Describe),
                page.Length == OutboxDocument.PageSize ? page[^1].Position.ToString() : null
            );
    }

    /// <summary>Answers a request as cancelled in the name of this silo's members, and stops its handler.</summary>
    /// <returns>False if the request did not wait for any of these members, or they have answered.</returns>
    public async Task<bool> EndAsync(Guid id, string reason, CancellationToken cancelled)
    {
        var (members, hasEnded) = (Members, false);
        // If this silo's replica is behind and lacks the request, the cluster decides for whom the request waits.
        foreach (var member in members.Intersect(Find(id)?.Waiting ?? members))
        {
            if (_jobs.GetValueOrDefault((id, member)) is { HasAnswer: true })
                continue; // the true outcome is on its way
            var answer = new MemberAnswer(member, OutboxStatus.Cancelled, FailureText.Shorten(reason));
            hasEnded |= await SubmitAsync(id, answer, epochs.Cluster, cancelled);
            _jobs.GetValueOrDefault((id, member))?.Cancel();
        }

        return hasEnded;
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (!epochs.Cluster.Replicates(GrainCall.Service))
            return;
        if (hold.Reason is { } reason)
            log.OutboxHeld(reason);
        await hold.Released.WaitAsync(stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Dictionary<string, EventPosition> lastSeen = [];
        while (!stoppingToken.IsCancellationRequested)
        {
            var changed = monitor.OutboxChanged;
            foreach (var member in Members)
            {
                foreach (var request in ReadAfter(member, lastSeen.GetValueOrDefault(member)))
                {
                    var job = new OutboxJob(request.Id, request.Name, member, isForAll: request.Needed > 1);
                    _jobs[(job.Id, member)] = job;
                    job.Completion = HandleAsync(job, stoppingToken);
                    lastSeen[member] = request.Position;
                    changed = Task.CompletedTask; // there may be another page
                }
            }

            await changed
                .WaitAsync(Recheck, time, stoppingToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        var unfinished = _jobs.Values;
        foreach (var job in unfinished)
            job.Cancel();
        await Task.WhenAll(unfinished.Select(static job => job.Completion))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static IEnumerable<OutboxRequest> ReadPage(
        ReplicatedGrainService grains,
        string member,
        EventPosition after
    ) =>
        grains.Waiting.ContainsKey(member)
            ? new OutboxStore(grains.Values).For(member, after).Take(OutboxDocument.PageSize)
            : [];

    private static TimeSpan BackoffAfter(int attempts) =>
        TimeSpan.FromSeconds(Math.Min(1 << Math.Min(attempts - 1, 10), MaxBackoff.TotalSeconds));

    /// <summary>
    /// True if the cluster will never accept an answer, because the replicas cannot read it or it does not fit in a
    /// request. Slow replicas can fail to agree on a sound answer, so that failure must repeat first.
    /// </summary>
    private static bool IsPermanent(Exception failure, int disagreements) =>
        IsDisagreement(failure)
            ? disagreements >= MaxDisagreements
            : failure is PbftOperationException or ArgumentException;

    private static bool IsDisagreement(Exception failure) =>
        failure is PbftOperationException { Status: ExecutionStatus.NotAgreed or ExecutionStatus.NotFinished };

    private OutboxRequest[] ReadAfter(string member, EventPosition after)
    {
        try
        {
            return nodes.TryInspect((ReplicatedGrainService grains) => ReadPage(grains, member, after).ToArray()) ?? [];
        }
        catch (DamagedStateException)
        {
            return []; // the replica itself reports and repairs the damage
        }
    }

    private OutboxRequest? Find(Guid id) =>
        nodes.TryInspect((ReplicatedGrainService grains) => new OutboxStore(grains.Values).Find(id));

    private OutboxRequestDocument Describe(OutboxRequest request)
    {
        var job = request
            .Waiting.Select(member => _jobs.GetValueOrDefault((request.Id, member)))
            .OfType<OutboxJob>()
            .FirstOrDefault();
        return new(
            request.Id,
            request.Name,
            request.Grain,
            request.Key,
            JsonElement.Parse(StoredForm.ToJson(request.Data.Bytes, dropsLabels: true)),
            request.Waiting,
            new Instant(request.Sent).ToDateTimeOffset(),
            job?.Attempts ?? 0,
            request.Deadline is { } deadline ? new Instant(deadline).ToDateTimeOffset() : null,
            job?.LastError ?? hold.Reason
        );
    }

    private async Task HandleAsync(OutboxJob job, CancellationToken stop)
    {
        try
        {
            while (!await AttemptAsync(job, stop))
                await Task.Delay(BackoffAfter(job.Attempts), time, job.Cancelled);
        }
        finally
        {
            _jobs.TryRemove((job.Id, job.Member), out _);
        }
    }

    /// <returns>True if the request needs no further attempt.</returns>
    /// <remarks>Asking whether the request still waits, and delivering its answer, overlap with other requests' handlers.</remarks>
    private async Task<bool> AttemptAsync(OutboxJob job, CancellationToken stop)
    {
        var slots = _slots.GetOrAdd((job.Member, job.Name), static _ => new());
        await slots.Open.WaitAsync(job.Cancelled);
        Task? delivery = null;
        var checkedAt = 0L;
        try
        {
            var check = IsWaitingAsync(); // awaited later, so that many checks share a read and the queue keeps its order
            await slots.Running.WaitAsync(job.Cancelled);
            try
            {
                job.Attempts++;
                if (!await check || (time.GetElapsedTime(checkedAt) > MaxAgeOfCheck && !await IsWaitingAsync()))
                    return true;
                // The delivery begins before the scope is disposed of, because that can fail or hang.
                await using var scope = scopes.CreateAsyncScope();
                var answer = await RunAsync(job, scope.ServiceProvider).WaitAsync(stop);
                job.HasAnswer = true;
                delivery = DeliverAsync(job, answer, stop);
                return true;
            }
            finally
            {
                slots.Running.Release();
            }
        }
        // This includes the handler's exceptions.
        catch (Exception failure) when (!job.Cancelled.IsCancellationRequested && !stop.IsCancellationRequested)
        {
            Report(job, failure);
            return job.HasAnswer;
        }
        finally
        {
            await (delivery ?? Task.CompletedTask); // fails only when the silo stops
            slots.Open.Release();
        }

        async Task<bool> IsWaitingAsync()
        {
            var isWaiting = await Client.ReadAsync<bool>(GrainCall.IsWaiting(job.Id, job.Member), job.Cancelled);
            checkedAt = time.GetTimestamp();
            return isWaiting;
        }
    }

    private async Task<MemberAnswer> RunAsync(OutboxJob job, IServiceProvider services)
    {
        var request = Find(job.Id)
            ?? throw new InvalidOperationException("This silo's replica does not have the request now.");
        var handler = handlers.LastOrDefault(candidate => candidate.Name == request.Name)
            ?? throw new InvalidOperationException(
                $"This silo has no handler for {request.Name}. Register one with AddOutboxHandler, and restart it."
            );
        var left = request.Deadline is { } deadline
            ? new Instant(deadline).ToDateTimeOffset() - time.GetUtcNow()
            : MaxAttempt;
        if (left <= TimeSpan.Zero)
            throw new TimeoutException(
                "Its deadline has passed by this machine's clock, so the handler was not called."
            );
        using var timeout = new CancellationTokenSource(left < MaxAttempt ? left : MaxAttempt, time);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(job.Cancelled, timeout.Token);
        ended.Token.ThrowIfCancellationRequested();
        var context = new OutboxContext(job.Id, job.Member, job.Attempts, services, ended.Token);
        // A handler that blocks must not take a thread of the pool. A handler that ignores its token keeps its slot
        // until it returns: it may still succeed, and abandoning it would let the threads grow without a limit.
        var running = new Task<Task<MemberAnswer>>(() => handler.RunAsync(request, context, new(references)));
        _threads.Start(running.RunSynchronously);
        return await running.Unwrap();
    }

    /// <summary>Submits a handler's answer until the cluster has taken it. The handler does not run again.</summary>
    private async Task DeliverAsync(OutboxJob job, MemberAnswer answer, CancellationToken stop)
    {
        var disagreements = 0;
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                var taken = await SubmitOrSubstituteAsync(job.Id, answer, disagreements, stop);
                if (taken is { Status: OutboxStatus.AnswerUnusable })
                    log.OutboxAnswerUnusable(job.Name, job.Id, taken.Text);
                else if (taken is null && !job.IsForAll)
                    log.OutboxAnswerLate(job.Name, job.Id);
                return;
            }
            catch (Exception failure) when (!stop.IsCancellationRequested)
            {
                if (IsDisagreement(failure))
                    disagreements++;
                Report(job, failure);
            }

            await Task.Delay(BackoffAfter(attempt), time, stop);
        }
    }

    /// <summary>Submits an answer. If the cluster cannot accept it, submits only how the handler has ended.</summary>
    /// <returns>What the cluster has taken; null if the request was no longer waiting.</returns>
    private async Task<MemberAnswer?> SubmitOrSubstituteAsync(
        Guid id,
        MemberAnswer answer,
        int disagreements,
        CancellationToken stop
    )
    {
        // Both answers are signed with the same key. So if that key has just been replaced, the substitute is refused
        // too, and the next try submits the real answer.
        var cluster = epochs.Cluster;
        try
        {
            return await SubmitAsync(id, answer, cluster, stop) ? answer : null;
        }
        catch (Exception failure) when (IsPermanent(failure, disagreements))
        {
            var (status, reason) =
                answer.Status == OutboxStatus.Answered
                    ? (OutboxStatus.AnswerUnusable, failure.Message)
                    : (answer.Status, answer.Text);
            var substitute = new MemberAnswer(answer.Member, status, FailureText.Shorten(reason, MaxErrorChars));
            return await SubmitAsync(id, substitute, cluster, stop) ? substitute : null;
        }
    }

    /// <returns>False if the request was no longer waiting for the answer's member.</returns>
    private async Task<bool> SubmitAsync(Guid id, MemberAnswer answer, EpochContext cluster, CancellationToken stop)
    {
        var replica = cluster.Hosted.Single(hosted => NameOf(cluster, hosted) == answer.Member);
        var signature = answer.InputFor(id).Sign(cluster.KeyOf(replica));
        var taken = await Client.AskAsync(GrainCall.Answer(id, answer, signature), isReadOnly: false, stop);
        return taken.Value.GetBoolean();
    }

    private void Report(OutboxJob job, Exception failure)
    {
        job.LastError = FailureText.Shorten(failure.Message, MaxErrorChars);
        var limiter = _logLimiters.GetOrAdd(job.Name, _ => new(time.TimestampFrequency));
        if (limiter.TryAdmit(time.GetTimestamp(), out var suppressed))
            log.OutboxAttemptFailed(failure, job.Name, job.Id, job.Attempts, LogLimiter.Describe(suppressed));
    }

    /// <summary>The limits of one handler.</summary>
    private sealed record Slots
    {
        public SemaphoreSlim Open { get; } = new(MaxOpenRequests);

        public SemaphoreSlim Running { get; } = new(MaxAttemptsAtOnce);
    }

    /// <summary>The work on one request for one member. Thousands of requests may wait, so their data is not kept here.</summary>
    /// <param name="isForAll">True if all members were asked, so that other members may answer first.</param>
    [SuppressMessage("Design", "CA1001", Justification = "The token source has neither a timer nor a wait handle.")]
    private sealed class OutboxJob(Guid id, string name, string member, bool isForAll)
    {
        private readonly CancellationTokenSource _cancelled = new();

        public Guid Id => id;

        public string Name => name;

        public string Member => member;

        public bool IsForAll => isForAll;

        public int Attempts { get; set; }

        public string? LastError { get; set; }

        public bool HasAnswer { get; set; }

        public Task Completion { get; set; } = Task.CompletedTask;

        public CancellationToken Cancelled => _cancelled.Token;

        /// <summary>Does not wait for the handler's callbacks on the token, because they may block.</summary>
        public void Cancel() => _ = _cancelled.CancelAsync();
    }
}

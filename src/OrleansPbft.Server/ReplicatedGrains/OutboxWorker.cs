using System.Collections.Concurrent;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Server;

/// <summary>
/// Runs the application's handlers for the requests in the outbox, where replicated grains store their calls to
/// external systems. The worker handles the requests that are addressed to this silo's member (organisation), and
/// retries each request while it is pending (ADR 0060).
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
    TimeProvider time,
    ILogger<OutboxWorker> log
) : BackgroundService
{
    private const int MaxAttemptsAtOnce = 16;
    private const int PageSize = 100;

    private static readonly TimeSpan MaxAttempt = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromMinutes(1);

    // The outbox is also polled at this interval, because a starting replica may load requests without signalling a
    // change.
    private static readonly TimeSpan Recheck = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<Task, bool> _running = [];

    private GrainClient Client => clients.Grains;

    /// <summary>The name under which grains know a replica's member.</summary>
    public static string NameOf(EpochContext cluster, ReplicaId replica) =>
        cluster.NameOf(replica) ?? MemberKeys.LocalName(replica.Index);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (!epochs.Cluster.Replicates(GrainCall.Service))
            return;
        Dictionary<string, (EventPosition After, SemaphoreSlim Slots)> members = [];
        while (!stoppingToken.IsCancellationRequested)
        {
            var (changed, cluster) = (monitor.OutboxChanged, epochs.Cluster);
            foreach (var member in cluster.Hosted.Select(id => NameOf(cluster, id)))
            {
                var (after, slots) = members.TryGetValue(member, out var known)
                    ? known
                    : (default, new(MaxAttemptsAtOnce));
                foreach (var request in ReadAfter(member, after))
                {
                    // Thousands of requests may wait for one of the MaxAttemptsAtOnce slots, so their data is not kept
                    // in memory. Each attempt reads the data again.
                    var withoutData = request with { Data = default, Answers = [] };
                    var task = Task.Run(
                        () => HandleAsync(withoutData, member, slots, stoppingToken),
                        CancellationToken.None
                    );
                    _running[task] = true;
                    _ = task.ContinueWith(done => _running.TryRemove(done, out _), TaskScheduler.Default);
                    (after, changed) = (request.Position, Task.CompletedTask); // there may be another page
                }

                members[member] = (after, slots);
            }

            await changed
                .WaitAsync(Recheck, time, stoppingToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await Task.WhenAll(_running.Keys).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private OutboxRequest[] ReadAfter(string member, EventPosition after)
    {
        try
        {
            return nodes.TryInspect(
                (ReplicatedGrainService grains) =>
                    grains.Waiting.ContainsKey(member)
                        ? new OutboxStore(grains.Values).For(member, after).Take(PageSize).ToArray()
                        : []
            ) ?? [];
        }
        catch (DamagedStateException)
        {
            return []; // the replica itself reports and repairs the damage
        }
    }

    private OutboxRequest Read(Guid id) =>
        nodes.TryInspect((ReplicatedGrainService grains) => new OutboxStore(grains.Values).Find(id))
        ?? throw new InvalidOperationException("This silo's replica does not have the request now.");

    private async Task HandleAsync(OutboxRequest request, string member, SemaphoreSlim slots, CancellationToken stop)
    {
        MemberAnswer? answer = null;
        for (var attempt = 1; ; attempt++)
        {
            await slots.WaitAsync(stop);
            try
            {
                if (answer is null && !await Client.ReadAsync<bool>(GrainCall.IsWaiting(request.Id, member), stop))
                    return;
                answer ??= await RunAsync(Read(request.Id), member, attempt, stop);
                var taken = await Client.AskAsync(
                    GrainCall.Answer(request.Id, answer, Sign(request, answer)),
                    isReadOnly: false,
                    stop
                );
                if (!taken.Value.GetBoolean() && request.Needed == 1)
                    log.OutboxAnswerLate(request.Name, request.Id);
                return;
            }
            catch (Exception failure) when (!stop.IsCancellationRequested) // includes the handler's exceptions
            {
                log.OutboxAttemptFailed(failure, request.Name, request.Id, attempt);
            }
            finally
            {
                slots.Release();
            }

            await Task.Delay(
                TimeSpan.FromSeconds(Math.Min(1 << Math.Min(attempt - 1, 10), MaxBackoff.TotalSeconds)),
                time,
                stop
            );
        }
    }

    private async Task<MemberAnswer> RunAsync(OutboxRequest request, string member, int attempt, CancellationToken stop)
    {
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
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(stop, timeout.Token);
        await using var scope = scopes.CreateAsyncScope();
        var context = new OutboxContext(request.Id, member, attempt, scope.ServiceProvider, ended.Token);
        // A handler that blocks, or ignores its token, must keep neither its slot nor a thread of the pool.
        var running = Task.Factory.StartNew(
            () => handler.RunAsync(request, context, new(references)),
            ended.Token,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
        return await running.Unwrap().WaitAsync(ended.Token);
    }

    private byte[] Sign(OutboxRequest request, MemberAnswer answer)
    {
        var cluster = epochs.Cluster;
        return MemberKeys
            .InputOf(request.Id, answer)
            .Sign(cluster.KeyOf(cluster.Hosted.Single(id => NameOf(cluster, id) == answer.Member)));
    }
}

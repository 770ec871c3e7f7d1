using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.Gateway;

/// <summary>
/// Reaches the replicas through any of their silos, for an Orleans client or a silo without a replica. If a silo does
/// not answer promptly, the transport switches to another gateway grain, and the client resends its pending requests.
/// </summary>
internal sealed class GatewayTransport(
    IGrainFactory grains,
    ReplicaSet all,
    TimeProvider time,
    EpochFollower? follower = null
) : IClientTransport
{
    // A silo answers a poll within 100 ms, even if it has no replies. The time-out grows, up to the maximum, for a silo
    // that is distant or busy.
    private static readonly TimeSpan MinPollTimeout = 2.2 * IGatewayGrain.MaxWait;
    private static readonly TimeSpan MaxPollTimeout = TimeSpan.FromSeconds(8);

    // How often the pause after an error doubles, from 22 ms to 3 s.
    private const int MaxDoublings = 7;

    // After this many failed polls in a row, the transport counts as disconnected.
    private const int MaxFailures = 3;

    // After this many empty polls in a row (2 s), an idle client asks for changes of the cluster's members.
    private const int MaxEmptyPolls = 20;

    // A waiting client leaves a silo through which it has not heard f + 1 replicas for this long. That silo may be cut
    // off from its peers, or removed from the cluster.
    private static readonly TimeSpan MaxStall = TimeSpan.FromSeconds(2);

    private readonly Guid _listener = Guid.NewGuid();
    private int _gateway = Random.Shared.Next(1024); // spreads the clients over the silos
    private volatile string? _problem;

    /// <summary>Completes when this process can make grain calls. Requests wait until then.</summary>
    public Task Started { get; init; } = Task.CompletedTask;

    /// <summary>False while no silo has a replica. Orleans would retry each call, and log every attempt.</summary>
    public Func<bool> HasGateway { get; init; } = static () => true;

    public TransportState State => Problem is null ? TransportState.Connected : TransportState.Disconnected;

    public string? Problem => Started.IsCompleted ? _problem : "This silo has not started yet.";

    private IGatewayGrain Gateway =>
        HasGateway()
            ? grains.GetGrain<IGatewayGrain>(Volatile.Read(ref _gateway))
            : throw new SiloUnavailableException("No active silo has a replica.");

    public bool Send(ReplicaSet to, ReadOnlyMemory<byte> envelope, ActivityContext trace)
    {
        if (!Started.IsCompleted)
            return false;
        try
        {
            Gateway.Send(to.Bits, envelope, trace.ToTraceParent(), _listener).Ignore(); // the next poll detects a failed gateway
            return true;
        }
        catch (Exception) // there is no gateway, or the program's Orleans client has stopped
        {
            return false;
        }
    }

    public IDisposable Attach(ClientId client, IEnvelopeReceiver receiver)
    {
        var ended = new CancellationTokenSource();
        _ = Spans.RunUntraced(() => PollAsync(client, new GuardedReceiver(receiver), ended.Token)); // handles its own exceptions
        return new Attachment(ended);
    }

    private async Task PollAsync(ClientId client, GuardedReceiver receiver, CancellationToken ended)
    {
        if (!Started.IsCompleted)
        {
            await Started.WaitAsync(ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            receiver.OnConnected(all);
        }

        var (emptyPolls, stall) = (0, new StallDetector(new ClusterSize(all.Count).WeakQuorum, time));
        var (pollTimeout, failures) = (MinPollTimeout, 0);
        while (!ended.IsCancellationRequested)
        {
            var gateway = Volatile.Read(ref _gateway);
            try
            {
                var began = time.GetTimestamp();
                var replies = await Gateway.Receive(client.Value, _listener).WaitAsync(pollTimeout, time, ended);
                pollTimeout = Clamp(Math.Max(2 * time.GetElapsedTime(began).Ticks, pollTimeout.Ticks * 7 / 8));
                failures = 0;
                _problem = null;
                emptyPolls = replies.IsEmpty ? (emptyPolls % MaxEmptyPolls) + 1 : 0;
                if (stall.IsStalled(replies, receiver.IsWaiting))
                {
                    Interlocked.CompareExchange(ref _gateway, gateway + 1, gateway);
                    receiver.OnConnected(all);
                }

                foreach (var reply in replies)
                    receiver.OnEnvelope(reply);
                // Perhaps nobody answers because the cluster has begun a new epoch, and rejects requests for the old
                // one. Ask the silo for newer epochs.
                if (((replies.IsEmpty && receiver.IsWaiting) || emptyPolls == MaxEmptyPolls) && follower is not null)
                    await follower.FollowAsync(
                        async (from, stop) =>
                            EpochCertificate.DecodePage(
                                await Gateway.GetEpochs(from).WaitAsync(pollTimeout, time, stop)
                            ),
                        ended
                    );
            }
            catch (OperationCanceledException) when (ended.IsCancellationRequested)
            {
                return;
            }
            catch (Exception failure) // after any failure, another silo may still answer
            {
                Interlocked.CompareExchange(ref _gateway, gateway + 1, gateway);
                if (++failures >= MaxFailures)
                {
                    _problem =
                        "No silo with a replica answers in this Orleans cluster. Start the silos that call AddPbftOrleansClusterMember. "
                        + $"If they run, ask 'pbft doctor' there. For a federation, use AddPbftClient instead. The last error: {failure.Message}";
                }

                if (failure is TimeoutException)
                    pollTimeout = Clamp(2 * pollTimeout.Ticks);
                else
                    await Task.Delay(MinPollTimeout / 10 * (1 << Math.Min(failures - 1, MaxDoublings)), time, ended)
                        .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (!ended.IsCancellationRequested)
                    receiver.OnConnected(all);
            }
        }
    }

    private static TimeSpan Clamp(long ticks) => new(Math.Clamp(ticks, MinPollTimeout.Ticks, MaxPollTimeout.Ticks));

    private sealed class StallDetector(int needed, TimeProvider time)
    {
        private ReplicaSet _heard = ReplicaSet.Empty;
        private long _since = time.GetTimestamp();

        /// <summary>Notes the result of a poll. Returns true once in each <see cref="MaxStall"/> of a stall.</summary>
        public bool IsStalled(IEnumerable<ReadOnlyMemory<byte>> replies, bool isWaiting)
        {
            foreach (var reply in replies)
            {
                if (EnvelopeEncoding.ReplicaOf(reply.Span) is { } sender)
                    _heard = _heard.With(sender);
            }

            var lacksReplies = isWaiting && _heard.Count < needed;
            if (lacksReplies && time.GetElapsedTime(_since) < MaxStall)
                return false;
            (_heard, _since) = (ReplicaSet.Empty, time.GetTimestamp());
            return lacksReplies;
        }
    }

    private sealed class Attachment(CancellationTokenSource ended) : IDisposable
    {
        public void Dispose() => ended.Cancel();
    }
}

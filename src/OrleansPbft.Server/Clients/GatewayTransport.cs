using OrleansPbft.Client;
using OrleansPbft.Services;

namespace OrleansPbft.Server;

/// <summary>
/// Reaches the replicas through any silo of an Orleans cluster, for a program with an Orleans client. If a silo does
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
    private static readonly TimeSpan MinPollTimeout = 2.2 * GatewayMailboxes.Mailbox.MaxWait;
    private static readonly TimeSpan MaxPollTimeout = TimeSpan.FromSeconds(8);

    // How often the pause after an error doubles, from 22 ms to 3 s.
    private const int MaxDoublings = 7;

    private int _gateway;

    public TransportState State => TransportState.Connected;

    public string? Problem => null;

    private IGatewayGrain Gateway => grains.GetGrain<IGatewayGrain>(Volatile.Read(ref _gateway));

    public bool Send(ReplicaSet to, ReadOnlyMemory<byte> envelope, string? traceParent)
    {
        try
        {
            Gateway.Send(to.Bits, envelope, traceParent).Ignore(); // the next poll detects a failed gateway
            return true;
        }
        catch (Exception) // the program's Orleans client has stopped
        {
            return false;
        }
    }

    public IDisposable Attach(ClientId client, IEnvelopeReceiver receiver)
    {
        var ended = new CancellationTokenSource();
        _ = Task.Run(() => PollAsync(client, new GuardedReceiver(receiver), ended.Token)); // handles its own exceptions
        return new Attachment(ended);
    }

    private async Task PollAsync(ClientId client, GuardedReceiver receiver, CancellationToken ended)
    {
        var listener = Guid.NewGuid();
        var (pollTimeout, failures) = (MinPollTimeout, 0);
        while (!ended.IsCancellationRequested)
        {
            var gateway = Volatile.Read(ref _gateway);
            try
            {
                var began = time.GetTimestamp();
                var replies = await Gateway.Receive(client.Value, listener).WaitAsync(pollTimeout, time, ended);
                pollTimeout = Clamp(Math.Max(2 * time.GetElapsedTime(began).Ticks, pollTimeout.Ticks * 7 / 8));
                failures = 0;
                foreach (var reply in replies)
                    receiver.OnEnvelope(reply);
                // Perhaps nobody answers because the cluster has changed its configuration (begun a new epoch), and
                // rejects requests for the old one. Ask the silo for newer epochs.
                if (replies.IsEmpty && receiver.IsWaiting && follower is not null)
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
                if (failure is TimeoutException)
                    pollTimeout = Clamp(2 * pollTimeout.Ticks);
                else
                    await Task.Delay(MinPollTimeout / 10 * (1 << Math.Min(failures++, MaxDoublings)), time, ended)
                        .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (!ended.IsCancellationRequested)
                    receiver.OnConnected(all);
            }
        }
    }

    private static TimeSpan Clamp(long ticks) => new(Math.Clamp(ticks, MinPollTimeout.Ticks, MaxPollTimeout.Ticks));

    private sealed class Attachment(CancellationTokenSource ended) : IDisposable
    {
        public void Dispose() => ended.Cancel();
    }
}

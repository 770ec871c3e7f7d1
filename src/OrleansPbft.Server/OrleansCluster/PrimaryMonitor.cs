namespace OrleansPbft.Server;

/// <summary>
/// In an Orleans cluster of several silos, tells this silo's replica when the primary's process is gone. Orleans itself
/// needs many seconds to detect that.
/// </summary>
/// <remarks>
/// A connection does not reveal which silo is at its other end. So whenever any connection ends, the monitor calls the
/// primary's grain. If the grain does not answer at once, the monitor opens a TCP connection to the primary's silo, and
/// a refusal proves that the process is gone. The grain call comes first, because a running silo logs a warning for
/// each such probe.
/// </remarks>
internal sealed class PrimaryMonitor(
    CurrentEpoch epochs,
    IGrainFactory grains,
    ReplicaSilos silos,
    ILogger<PrimaryMonitor> log
)
{
    /// <summary>How long to wait for the primary's grain. By then, a killed process has also closed its listening port.</summary>
    private static readonly TimeSpan CallTimeout = TimeSpan.FromMilliseconds(20);

    private static readonly TimeSpan DialTimeout = TimeSpan.FromSeconds(1);

    private int _unchecked; // connections that have ended since the last check

    /// <summary>Watches the connections between silos, in one direction.</summary>
    public static void Watch(IConnectionBuilder connections) =>
        connections.Use(next =>
            async connection =>
            {
                await next(connection);
                connections.ApplicationServices.GetRequiredService<PrimaryMonitor>().OnEndedAsync().Ignore();
            }
        );

    /// <summary>Dials a silo and hangs up. Returns true if the connection is refused.</summary>
    private static async Task<bool> IsRefusedAsync(IPEndPoint address)
    {
        using var late = new CancellationTokenSource(DialTimeout);
        try
        {
            await using var connection = await PortableSocket.ConnectAsync(address, late.Token);
            return false;
        }
        catch (Exception failure) when (failure is SocketException or OperationCanceledException)
        {
            return failure is SocketException { SocketErrorCode: SocketError.ConnectionRefused };
        }
    }

    /// <summary>Runs one check at a time, and another if more connections ended meanwhile.</summary>
    private async Task OnEndedAsync()
    {
        if (Interlocked.Increment(ref _unchecked) > 1)
            return;
        for (var ends = 1; ends > 0; ends = Interlocked.Add(ref _unchecked, -ends))
        {
            try
            {
                await CheckPrimaryAsync();
            }
            catch (Exception failure) // usual at start and stop; the replica's own time-out still applies
            {
                log.PrimaryNotChecked(failure);
            }
        }
    }

    private async Task CheckPrimaryAsync()
    {
        if (epochs.Value is not { Cluster: var cluster, Replica: { } replica })
            return;
        var primary = replica.Monitor.Primary;
        if (primary == replica.Id || silos.TryFind(primary, cluster) is not { } silo)
            return;
        var call = grains.GetGrain<IReplicaGrain>(cluster.GrainKeyOf(primary)).DeliverAll(replica.Id.Index, []);
        call.Ignore(); // the TCP probe below decides whether the primary is gone
        await Task.Delay(CallTimeout);
        if (!call.IsCompletedSuccessfully && await IsRefusedAsync(silo.Endpoint))
            replica.OnGone(primary);
    }
}

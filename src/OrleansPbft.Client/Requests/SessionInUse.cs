using System.Diagnostics;
using OrleansPbft.Core;

namespace OrleansPbft.Client;

/// <summary>One session and its requests in flight, guarded by the lock of its client. It is also the work item that seals the request to open the
/// session.</summary>
internal sealed class SessionInUse(PbftClient client, ClientSession machine, Instant opened) : IThreadPoolWorkItem
{
    public ClientSession Machine => machine;

    public Dictionary<long, OpenRequest> InFlight { get; } = [];

    /// <summary>The numbers of the requests in flight that calls could share, in their order.</summary>
    public List<long> Shared { get; } = [];

    /// <summary>True until the cluster has given the session its number.</summary>
    public bool IsOpening => machine.Id == SessionId.None;

    /// <summary>When it was last used.</summary>
    public Instant LastUsed { get; set; } = opened;

    /// <summary>The replicas that the request to open it goes to first.</summary>
    public ReplicaSet To { get; set; }

    /// <summary>The signed request that opens it; null until it is sealed. It is used without the lock, which is safe because it is a reference.</summary>
    public Request? Signed { get; set; }

    /// <summary>The span of its opening, in the trace of the request that needs the session; null if that is not traced.</summary>
    public Activity? Activity { get; set; }

    /// <summary>True if the transport ever accepted the request that opens it.</summary>
    public bool WasSent { get; set; }

    /// <summary>How long to wait, as advised by f + 1 replicas that were too busy to open it; zero if they were not.</summary>
    public TimeSpan RetryAfter { get; set; }

    /// <summary>Takes a request out of those in flight.</summary>
    public void Remove(OpenRequest request)
    {
        InFlight.Remove(request.Number);
        Shared.Remove(request.Number);
        request.Waiting = 0;
        foreach (var call in request.Calls) call.Request = null;
    }

    void IThreadPoolWorkItem.Execute() => client.SealAndSend(this);
}

/// <summary>The clock of a session. It starts with the wall-clock time and never goes back, whatever happens to the wall clock.</summary>
internal sealed class ClientClock(TimeProvider time)
{
    private readonly long _startTimestamp = time.GetTimestamp();
    private readonly long _startMicroseconds = (time.GetUtcNow() - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;

    public Instant Now => new Instant(_startMicroseconds).Plus(time.GetElapsedTime(_startTimestamp));
}

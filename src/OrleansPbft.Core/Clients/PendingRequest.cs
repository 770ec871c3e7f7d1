namespace OrleansPbft.Core;

/// <summary>A request that waits to be executed, and its timer.</summary>
internal sealed class PendingRequest(Request request, PendingClient client, Instant arrived)
{
    public Request Request { get; } = request;

    /// <summary>The client, with everything of it that waits.</summary>
    public PendingClient Client { get; } = client;

    public Instant Arrived { get; } = arrived;

    /// <summary>Since when it has had a timer in the current view.</summary>
    public Instant Since { get; set; } = arrived;

    /// <summary>When its timer was started.</summary>
    public Instant Started { get; set; } = arrived;

    /// <summary>When its timer expires. <see cref="Instant.Never"/> while it has none, because it stands in line.</summary>
    public Instant Due { get; set; } = Instant.Never;

    /// <summary>True when it was given the time of a pause since its timer was started (<see cref="PendingRequests.GoOn"/>). It gets that only once:
    /// a correct primary proposes the request as soon as there is room.</summary>
    public bool WasHeld { get; set; }

    /// <summary>True when its timer was restarted because the state was fetched. That happens only once in a view.</summary>
    public bool WasFetchedFor { get; set; }

    /// <summary>At a backup: true when it was demanded, and then passed on once more.</summary>
    public bool WasRepeated { get; set; }

    /// <summary>At a backup: how many batches were executed without it since the primary must have had it.</summary>
    public int PassedOver { get; set; }

    /// <summary>True while it waits longer than a correct primary would let it.</summary>
    public bool IsBlamed { get; set; }

    /// <summary>The primary's idle time so far, in microseconds, when this request began to wait in the current view.</summary>
    public long IdleBefore { get; set; }

    /// <summary>If its session was not open when it arrived: the highest sequence number with a proposal then. Otherwise null.</summary>
    public SequenceNumber? OpenedBy { get; init; }

    /// <summary>Its place in <see cref="PendingClient.Waiting"/>.</summary>
    public LinkedListNode<PendingRequest>? Place { get; set; }

    public PendingRequest? Earlier { get; set; }

    public PendingRequest? Later { get; set; }
}

/// <summary>Everything that waits of one client.</summary>
internal sealed class PendingClient
{
    /// <summary>Its requests, in the order in which they arrived.</summary>
    public LinkedList<PendingRequest> Waiting { get; } = [];

    public int Count => Waiting.Count;

    public long Bytes { get; set; }

    /// <summary>How many requests of each session wait.</summary>
    public Dictionary<SessionId, int> Sessions { get; } = [];
}

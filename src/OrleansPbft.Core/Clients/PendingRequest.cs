namespace OrleansPbft.Core;

/// <summary>A request that waits to be executed, and its timer.</summary>
internal sealed class PendingRequest(Request request, PendingClient client, Instant arrived, Instant due)
{
    public Request Request { get; } = request;

    /// <summary>The client, with everything of it that waits.</summary>
    public PendingClient Client { get; } = client;

    public Instant Arrived { get; } = arrived;

    /// <summary>Since when it has waited in the current view.</summary>
    public Instant Since { get; set; } = arrived;

    /// <summary>When its timer was started.</summary>
    public Instant Started { get; set; } = arrived;

    /// <summary>When its timer expires.</summary>
    public Instant Due { get; set; } = due;

    /// <summary>True when it was given the time of a pause since its timer was started (<see cref="PendingRequests.GoOn"/>). It gets that only once:
    /// a correct primary proposes the request as soon as there is room.</summary>
    public bool WasHeld { get; set; }

    /// <summary>True when its timer was restarted because the state was fetched. That happens only once in a view.</summary>
    public bool WasFetchedFor { get; set; }

    /// <summary>At the primary: true when it was ordered before its session was open, and waits to be ordered again.</summary>
    public bool WasKept { get; set; }

    /// <summary>How often its timer has expired in the current view.</summary>
    public int Expiries { get; set; }

    /// <summary>How often of those no earlier request of its client was waiting.</summary>
    public int ExpiriesAsFirst { get; set; }

    /// <summary>True while it waits longer than a correct primary would let it.</summary>
    public bool IsBlamed { get; set; }

    /// <summary>The primary's idle time so far, in microseconds, when this request began to wait in the current view.</summary>
    public long IdleBefore { get; set; }

    /// <summary>At the primary: the backup in whose room it waits. Null if it waits in the replica's own.</summary>
    public ReplicaId? RoomOf { get; init; }

    /// <summary>At the primary: the backups that have passed it on.</summary>
    public ReplicaSet PassedOnBy { get; set; }

    /// <summary>If its session was not open when it arrived: the highest sequence number with a proposal then. Otherwise null.</summary>
    public SequenceNumber? OpenedBy { get; init; }

    /// <summary><see cref="PendingClient.Turns"/> when its timer first expired with no earlier request of its client waiting. From then on it is hurried.</summary>
    public long? HurriedAt { get; set; }

    /// <summary>Its place in <see cref="PendingClient.Waiting"/>.</summary>
    public LinkedListNode<PendingRequest>? Place { get; set; }

    public PendingRequest? Earlier { get; set; }

    public PendingRequest? Later { get; set; }
}

/// <summary>Everything that waits of one client.</summary>
internal sealed class PendingClient
{
    public PendingClient() => Place = new(this);

    /// <summary>Its requests, in the order in which they arrived.</summary>
    public LinkedList<PendingRequest> Waiting { get; } = [];

    public int Count => Waiting.Count;

    public long Bytes { get; set; }

    /// <summary>How many requests of each session wait.</summary>
    public Dictionary<SessionId, int> Sessions { get; } = [];

    /// <summary>When the client began to wait for its turn: when its first waiting request arrived, or when one of its requests was last proposed.</summary>
    public Instant WaitsSince { get; set; }

    /// <summary>How many batches had been proposed by then.</summary>
    public long ProposalsBefore { get; set; }

    /// <summary>When one of its requests was last proposed. Before all times if none was since it has something waiting.</summary>
    public Instant ServedAt { get; set; } = new(long.MinValue);

    /// <summary>How many batches have served it since it has something waiting.</summary>
    public long Turns { get; set; }

    /// <summary>The last of those batches.</summary>
    public SequenceNumber LastTurn { get; set; }

    /// <summary>True when the client was given the time of a pause since then. It gets that only once.</summary>
    public bool WasHeld { get; set; }

    /// <summary>Its place among the clients, in the order of <see cref="WaitsSince"/>.</summary>
    public LinkedListNode<PendingClient> Place { get; }
}

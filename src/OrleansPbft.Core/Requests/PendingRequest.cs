namespace OrleansPbft.Core;

/// <summary>A request that waits to be executed.</summary>
internal sealed class PendingRequest
{
    public PendingRequest(Request request, Instant arrived)
    {
        (Request, Arrived) = (request, arrived);
        ClientNode = new(this);
        ForwardNode = new(this);
    }

    public Request Request { get; }

    public Instant Arrived { get; }

    /// <summary>When it was last sent to the primary.</summary>
    public Instant ForwardedAt { get; set; }

    /// <summary>Its place among the pending requests of its client.</summary>
    public LinkedListNode<PendingRequest> ClientNode { get; }

    /// <summary>Its place in the <see cref="ForwardQueue"/>.</summary>
    public LinkedListNode<PendingRequest> ForwardNode { get; }
}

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

    /// <summary>When the request was last sent to the primary.</summary>
    public Instant ForwardedAt { get; set; }

    /// <summary>The request's node in the list of its client's pending requests.</summary>
    public LinkedListNode<PendingRequest> ClientNode { get; }

    /// <summary>The request's node in the <see cref="ForwardQueue"/>.</summary>
    public LinkedListNode<PendingRequest> ForwardNode { get; }
}

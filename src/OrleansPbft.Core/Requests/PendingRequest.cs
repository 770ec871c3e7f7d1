namespace OrleansPbft.Core;

/// <summary>A request that waits to be executed.</summary>
internal sealed class PendingRequest(Request request, Instant arrived)
{
    public Request Request => request;

    public Instant Arrived => arrived;

    /// <summary>When the request was last sent to the primary.</summary>
    public Instant ForwardedAt { get; set; }

    public LinkedListNode<PendingRequest> ClientNode => field ??= new(this);

    public LinkedListNode<PendingRequest> ForwardNode => field ??= new(this);
}

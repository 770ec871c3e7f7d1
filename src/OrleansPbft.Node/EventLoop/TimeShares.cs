namespace OrleansPbft.Node;

internal enum AccountKind
{
    /// <summary>The replica's own work, and messages that agreement needs. Nobody is throttled for these.</summary>
    Own = 0,

    /// <summary>A peer's protocol messages that agreement does not need, such as a STATUS or a redundant vote.</summary>
    PeerMessages,

    /// <summary>What a peer asks this replica to do: to send a batch or the state, or to order a client's request.</summary>
    PeerRequests,

    Client,
}

/// <summary>The peer or client that is charged for a piece of work.</summary>
internal readonly record struct Account(AccountKind Kind, ReplicaId Peer = default, ClientId Client = default)
{
    public static Account Of(ClientId client) => new(AccountKind.Client, Client: client);

    public override string ToString() =>
        Kind switch
        {
            AccountKind.Own => "this replica",
            AccountKind.Client => $"client {Client}",
            _ => $"replica {Peer.Index}",
        };
}

/// <summary>
/// Gives each peer and each client a share of a replica's processing time. Work is charged to whoever caused it, and a
/// sender that exceeds its share is <em>throttled</em>: it must wait (docs/internals/fairness.md#time-shares). Only for
/// the thread of the replica's loop.
/// </summary>
/// <remarks>
/// A peer has two shares, so that its votes never wait because it is fetching the state. The shares of f peers add up
/// to a quarter of the time.
/// </remarks>
internal sealed class TimeShares(ClusterSize cluster, HostClock clock, Func<ClientId, ClientId>? organisationOf = null)
{
    private const double MessageFraction = 0.05;
    private const double RequestFraction = 0.2;

    /// <summary>
    /// A peer's share for messages that are dropped on arrival because its queue is full. At <see cref="CostOfBytes"/>
    /// this allows 2.5 MB a second, and a correct peer forwards at most 1 MB of requests a second.
    /// </summary>
    private const double DroppedFraction = 0.01;

    private const int MinDroppedBytes = 1024;

    /// <summary>
    /// A byte of a request or an outcome costs this many times as much as a byte that is only received, because it is also
    /// sent in a PRE-PREPARE, hashed several times, and flushed to the journal.
    /// </summary>
    private const int OrderedByteFactor = 24;

    private readonly TimeShare[] _messages = ForEachPeer(cluster, TimeLimits.MessageBurst);
    private readonly TimeShare[] _requests = ForEachPeer(cluster, TimeLimits.RequestBurst);
    private readonly TimeShare[] _dropped = ForEachPeer(cluster, TimeLimits.RequestBurst); // guarded by the inbox's lock
    private readonly int _faulty = Math.Max(1, cluster.MaxFaulty);

    /// <summary>The clients' shares. Any thread may use them, and the client port charges them too.</summary>
    public ClientShares Clients { get; } = new(clock, organisationOf);

    /// <summary>Estimates the time that bytes take in TLS and in the kernel, which the loop cannot measure: 4 ns a byte.</summary>
    public static TimeSpan CostOfBytes(long bytes) => new(bytes * 4 / TimeSpan.NanosecondsPerTick);

    /// <summary>Estimates the cost of ordering a request, excluding its execution.</summary>
    public static TimeSpan CostOfOrdering(Request request, int outcomeBytes = 0) =>
        OrderedByteFactor * CostOfBytes(request.Envelope.Length + outcomeBytes);

    /// <summary>Charges for receiving a message for which the peer's queue had no room. Call it under the inbox's lock.</summary>
    public void ChargeDropped(ReplicaId peer, int bytes) =>
        _dropped[peer.Index].Charge(clock.Now, CostOfBytes(Math.Max(bytes, MinDroppedBytes)), DroppedFraction);

    /// <summary>True while a peer's link should not be read because of its dropped envelopes. Call it under the inbox's lock.</summary>
    public bool OwesForDropped(ReplicaId peer) => _dropped[peer.Index].ThrottledUntil > clock.Now;

    /// <inheritdoc cref="TimeShare.ThrottledUntil"/>
    public Instant ThrottledUntil(in Account account) =>
        account.Kind switch
        {
            AccountKind.PeerMessages => _messages[account.Peer.Index].ThrottledUntil,
            AccountKind.PeerRequests => _requests[account.Peer.Index].ThrottledUntil,
            AccountKind.Client => Clients.ThrottledUntil(account.Client),
            _ => default,
        };

    /// <summary>Charges for work that has just ended.</summary>
    public void Charge(in Account account, TimeSpan cost)
    {
        switch (account.Kind)
        {
            case AccountKind.PeerMessages:
                // No protocol message takes longer than this cap. A longer time means that the process was paused, and
                // a correct peer must not be throttled for that.
                cost = TimeSpans.Min(cost, TimeLimits.MessageBurst / 2);
                _messages[account.Peer.Index].Charge(clock.Now, cost, MessageFraction / _faulty);
                break;
            case AccountKind.PeerRequests:
                _requests[account.Peer.Index].Charge(clock.Now, cost, RequestFraction / _faulty);
                break;
            case AccountKind.Client:
                Clients.Charge(account.Client, cost);
                break;
        }
    }

    private static TimeShare[] ForEachPeer(ClusterSize cluster, TimeSpan burst) =>
        [.. cluster.All.ToIndexes().Select(_ => new TimeShare(burst, TimeLimits.PeerThrottle))];
}

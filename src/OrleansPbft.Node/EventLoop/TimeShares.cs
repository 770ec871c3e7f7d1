using OrleansPbft.Core;

namespace OrleansPbft.Node;

/// <summary>The kinds of <see cref="Account"/>.</summary>
internal enum AccountKind
{
    /// <summary>The replica's own work, and messages that agreement needs. Nobody is throttled for these.</summary>
    Own = 0,

    /// <summary>What a peer says about itself and the protocol, such as a STATUS or a needless vote.</summary>
    PeerMessages,

    /// <summary>What a peer asks this replica to do: to send a batch or the state, or to order a client's request.</summary>
    PeerRequests,

    Client,
}

/// <summary>Who is charged for a piece of work.</summary>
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

/// <summary>Gives each peer and each client a share of a node's measured time (ADR 0019). Only for the node's thread.</summary>
/// <remarks>
/// A peer has two shares, so that its votes never wait because it is fetching the state. The shares of f peers add up
/// to a quarter of the time.
/// </remarks>
internal sealed class TimeShares(ClusterSize cluster, HostClock clock)
{
    private const double MessageFraction = 0.05;
    private const double RequestFraction = 0.2;

    private static readonly TimeSpan MessageBurst = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan RequestBurst = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(10);

    private readonly TimeShare[] _messages =
    [
        .. cluster.All.ToIndexes().Select(static _ => new TimeShare(MessageBurst, MaxWait)),
    ];
    private readonly TimeShare[] _requests =
    [
        .. cluster.All.ToIndexes().Select(static _ => new TimeShare(RequestBurst, MaxWait)),
    ];
    private readonly int _faulty = Math.Max(1, cluster.MaxFaulty);

    /// <summary>Any thread may use these. The client port charges them too.</summary>
    public ClientShares Clients { get; } = new(clock);

    /// <summary>What bytes cost in TLS and in the kernel, where the loop cannot measure them: 4 ns each.</summary>
    public static TimeSpan CostOfBytes(long bytes) => new(bytes * 4 / TimeSpan.NanosecondsPerTick);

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
                // No such message takes that long. The process was paused, and a correct peer must not be silenced for it.
                cost = TimeSpans.Min(cost, MessageBurst / 2);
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
}

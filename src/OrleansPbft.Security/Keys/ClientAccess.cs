using System.Collections.Frozen;

namespace OrleansPbft.Security;

/// <summary>
/// The clients whose messages this replica accepts on arrival. A cluster is either open to every key, or has an access
/// list in its replicated state. This filter may briefly lag behind that list. That is safe, because only the
/// replicated list decides which requests are executed.
/// </summary>
internal sealed class ClientAccess
{
    private volatile Func<ClientId, bool>? _isListed; // null if access is open

    private ClientAccess(Func<ClientId, bool>? isListed) => _isListed = isListed;

    /// <summary>Allows every client that has a key.</summary>
    public static ClientAccess Open { get; } = new(null);

    /// <summary>Allows only these clients, until there is a replicated list to <see cref="Follow"/>.</summary>
    public static ClientAccess Listed(IEnumerable<ClientId> clients) => new(clients.ToFrozenSet().Contains);

    /// <summary>Allows the clients that the replicated list allows, from now on.</summary>
    public void Follow(IClientList list)
    {
        if (_isListed is null)
            throw new InvalidOperationException("An open cluster has no list.");
        _isListed = list.Allows;
    }

    /// <summary>
    /// Returns true if the cluster has an access list and the client is on it. Unlike <see cref="Allows"/>, this is
    /// false in an open cluster, where an attacker can pose as any number of clients by generating keys.
    /// </summary>
    public bool Lists(ClientId client) => _isListed?.Invoke(client) ?? false;

    /// <summary>True if the client may use the cluster.</summary>
    public bool Allows(ClientId client) => _isListed?.Invoke(client) ?? true;
}

/// <summary>Which clients a cluster serves.</summary>
internal enum AccessMode
{
    /// <summary>Every client that has a key.</summary>
    Open = 0,

    /// <summary>Only the clients on the list.</summary>
    Listed,
}

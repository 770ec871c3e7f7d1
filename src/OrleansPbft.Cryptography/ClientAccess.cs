using System.Collections.Frozen;
using OrleansPbft.Core;

namespace OrleansPbft.Cryptography;

/// <summary>
/// The clients that may send something to this replica. The replicated list decides what is executed. This one keeps
/// others out at the door, and may be behind it for a moment.
/// </summary>
internal sealed class ClientAccess
{
    private volatile IClientList? _list;

    private ClientAccess(IClientList? list) => _list = list;

    /// <summary>Allows every client that has a key.</summary>
    public static ClientAccess Open { get; } = new(null);

    /// <summary>Allows only these clients, until there is a replicated list to <see cref="Follow"/>.</summary>
    public static ClientAccess Listed(IEnumerable<ClientId> clients) => new(new FixedList(clients.ToFrozenSet()));

    /// <summary>Allows the clients that the replicated list allows, from now on.</summary>
    public void Follow(IClientList list)
    {
        if (_list is null)
            throw new InvalidOperationException("An open cluster has no list.");
        _list = list;
    }

    /// <summary>True if there is a list and the client is on it. So its key was not invented just now.</summary>
    public bool Lists(ClientId client) => _list is { } list && list.Allows(client);

    /// <summary>True if the client may use the cluster.</summary>
    public bool Allows(ClientId client) => _list?.Allows(client) ?? true;

    private sealed class FixedList(FrozenSet<ClientId> clients) : IClientList
    {
        public bool Allows(ClientId client) => clients.Contains(client);
    }
}

/// <summary>Which clients a cluster serves.</summary>
internal enum AccessMode
{
    /// <summary>Every client that has a key.</summary>
    Open = 0,

    /// <summary>Only the clients on the list.</summary>
    Listed,
}

namespace OrleansPbft.Server;

/// <summary>
/// What a connection has proven about its remote end before the first request. <see cref="Caller"/> bases its decisions
/// on this.
/// </summary>
internal sealed class ConnectionIdentity
{
    /// <summary>Stands for a connection that no <see cref="ConnectionGuard"/> has seen. It proves nothing.</summary>
    public static ConnectionIdentity Unknown { get; } = new();

    public IPAddress Address { get; private init; } = IPAddress.None;

    /// <summary>True if both ends are on this machine's loopback.</summary>
    public bool IsLocal { get; private init; }

    public bool IsOverTls { get; private init; }

    public ReplicaId? Replica { get; private init; }

    public ClientId? Client { get; private init; }

    public CallerKind Kind { get; private init; }

    /// <summary>
    /// The party against which this connection counts in the connection limits. That is the connection's key if it
    /// belongs to a replica or is on the cluster's list of clients, and otherwise the IP address. An IPv6 /64 network
    /// counts as one address.
    /// </summary>
    public object Owner { get; private init; } = IPAddress.None;

    /// <summary>The connection's slot in its endpoint's limiter; null if the connection is not counted.</summary>
    public ConnectionLimiter.Place? Place { get; set; }

    /// <summary>Describes a connection before any TLS handshake.</summary>
    public static ConnectionIdentity Of(ConnectionContext connection)
    {
        var remote = AddressOf(connection.RemoteEndPoint);
        return new()
        {
            Address = remote,
            IsLocal = IPAddress.IsLoopback(remote) && IPAddress.IsLoopback(AddressOf(connection.LocalEndPoint)),
            Owner = NetworkOf(remote),
        };
    }

    /// <summary>Describes a connection after its TLS handshake.</summary>
    /// <param name="membership">The replicas' keys; null if the endpoint serves no peers.</param>
    /// <param name="verifier">Decides which clients are allowed; null if the endpoint serves no clients.</param>
    public static ConnectionIdentity OfTls(
        ConnectionContext connection,
        Membership? membership,
        EnvelopeVerifier? verifier
    )
    {
        var address = AddressOf(connection.RemoteEndPoint);
        var certificate = connection.Features.Get<ITlsConnectionFeature>()?.ClientCertificate;
        if (!TlsCertificate.TryReadKey(certificate, out var key))
            return new()
            {
                Address = address,
                IsOverTls = true,
                Owner = NetworkOf(address),
            };
        ReplicaId? replica = membership is not null && membership.TryFind(key, out var found) ? found : null;
        var client = key.ClientId;
        return new()
        {
            Address = address,
            IsOverTls = true,
            Replica = replica,
            Client = client,
            Kind =
                replica is not null ? CallerKind.Replica
                : verifier?.Allows(client) == true ? CallerKind.Client
                : CallerKind.Stranger,
            Owner = replica is not null || verifier?.Lists(client) == true ? client : NetworkOf(address),
        };
    }

    private static IPAddress AddressOf(EndPoint? end)
    {
        if (end is not IPEndPoint { Address: var address })
            return IPAddress.None;
        return address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
    }

    private static IPAddress NetworkOf(IPAddress address)
    {
        Span<byte> bytes = stackalloc byte[16];
        if (!address.TryWriteBytes(bytes, out var length) || length < bytes.Length)
            return address;
        bytes[8..].Clear(); // whoever has one IPv6 address usually has a network of 2^64
        return new(bytes);
    }
}

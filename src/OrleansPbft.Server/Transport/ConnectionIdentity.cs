using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using OrleansPbft.Security;

namespace OrleansPbft.Server;

/// <summary>
/// What a connection has proven about the other side before its first request. <see cref="Caller"/> decides by it.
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
    /// The owner whose share of the places this connection takes: the key of a member or a listed client, because
    /// nobody else has it, else the address. A whole IPv6 network counts as one address.
    /// </summary>
    public object Owner { get; private init; } = IPAddress.None;

    /// <summary>The place it takes; null where places are not counted.</summary>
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
    /// <param name="connection">The connection.</param>
    /// <param name="membership">Has the replicas' keys; null where there are none.</param>
    /// <param name="verifier">Knows which clients are allowed; null where there are none.</param>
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

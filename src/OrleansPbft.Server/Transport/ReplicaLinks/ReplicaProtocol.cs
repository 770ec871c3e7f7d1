namespace OrleansPbft.Server;

/// <summary>
/// How a replica introduces itself to a peer: with the HTTP request that opens the WebSocket
/// (docs/reference/wire-format.md).
/// </summary>
/// <remarks>
/// The request names the version (as the subprotocol), the cluster, the epoch, the sender, its process and the
/// receiver. The certificate proves the sender. A refusal gives its reason in a header, because WebSocket clients do
/// not get the body.
/// </remarks>
internal static class ReplicaProtocol
{
    /// <summary>The path at which a silo serves its peers.</summary>
    public const string Path = "/pbft/v1/replica";

    /// <summary>The name of this version of the protocol. Version 3 added epochs (ADR 0049).</summary>
    public const string Subprotocol = "orleans-pbft.replica.v3";

    /// <summary>The header with the reason for a refusal.</summary>
    public const string RefusedHeader = "Pbft-Refused";

    /// <summary>The address at which to connect to a peer.</summary>
    public static Uri AddressOf(Services.ReplicaAddress address, LinkIdentity self, OrleansPbft.ReplicaId to) =>
        new(
            $"wss://{address}{Path}?cluster={self.Membership.ClusterId}&epoch={self.Membership.Epoch}&from={self.Replica.Index}&to={to.Index}&process={self.Process}"
        );
}

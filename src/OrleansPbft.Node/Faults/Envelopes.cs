namespace OrleansPbft.Node;

/// <summary>An envelope that a faulty replica sends to a peer, or to itself. Its bytes may be corrupt.</summary>
internal readonly record struct PeerEnvelope(ReplicaId To, ReadOnlyMemory<byte> Bytes);

/// <summary>An envelope that a faulty replica sends to a client. Its bytes may be corrupt.</summary>
internal readonly record struct ClientEnvelope(ClientId To, ReadOnlyMemory<byte> Bytes);

namespace OrleansPbft.Security;

/// <summary>One of the two parties that share MAC keys: a replica or a client of the cluster.</summary>
/// <param name="Id">The replica's number, or the client's id.</param>
internal readonly record struct SessionParty(bool IsClient, UInt128 Id)
{
    /// <summary>How many bytes <see cref="Write"/> writes.</summary>
    public const int Bytes = sizeof(byte) + ClientId.Bytes;

    /// <summary>The replica. Only valid for a replica.</summary>
    public ReplicaId Replica => new((int)Id);

    /// <summary>The client. Only valid for a client.</summary>
    public ClientId Client => new(Id);

    public static SessionParty Of(ReplicaId replica) => new(false, (UInt128)replica.Index);

    public static SessionParty Of(ClientId client) => new(true, client.Value);

    /// <summary>
    /// Orders two parties, so that both derive their keys from the same input: replicas before clients, then by number
    /// or id.
    /// </summary>
    public bool IsBefore(in SessionParty other) => IsClient == other.IsClient ? Id < other.Id : !IsClient;

    public void Send(IEnvelopeSink sink, ReadOnlyMemory<byte> envelope)
    {
        if (IsClient)
            sink.ToClient(Client, envelope);
        else
            sink.ToReplica(Replica, envelope, trace: default);
    }

    /// <summary>Writes role (u8) ‖ number or id (16 bytes, big-endian).</summary>
    public void Write(ref WireWriter writer)
    {
        writer.WriteByte(IsClient ? (byte)1 : (byte)0);
        writer.WriteIdentifier(Id);
    }
}

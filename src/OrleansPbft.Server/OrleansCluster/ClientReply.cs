namespace OrleansPbft.Server;

/// <summary>An authenticated reply on its way to the silo where the client listens.</summary>
[GenerateSerializer]
[Immutable]
[Alias("OrleansPbft.ClientReply")]
internal readonly struct ClientReply
{
    [Id(0)]
    public UInt128 Client { get; init; }

    /// <summary>The encoded reply, with the id of the replica that sent it.</summary>
    [Id(1)]
    public Envelope Envelope { get; init; }
}

/// <summary>
/// Forwards replies to a client that is connected to another silo. Two listeners for the same client and silo compare
/// as equal.
/// </summary>
internal sealed record RemoteListener(ClientId Client, BatchingSender<ClientReply> Silo) : IReplySink
{
    public void Send(ReplicaId from, in Envelope envelope) =>
        Silo.Add(new() { Client = Client.Value, Envelope = envelope });
}

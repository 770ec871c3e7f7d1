namespace OrleansPbft.Simulator.Network;

/// <summary>Decides what happens to each message: it may be lost, delayed, duplicated or damaged.</summary>
internal interface ILinks
{
    /// <summary>
    /// Adds a delivery to <paramref name="deliveries"/> for each time that the message arrives. None if it is lost.
    /// </summary>
    void Decide(int from, int to, ReadOnlyMemory<byte> envelope, List<Delivery> deliveries);
}

/// <summary>One delivery of a message.</summary>
/// <param name="After">How long it takes.</param>
/// <param name="Envelope">The envelope that arrives.</param>
internal readonly record struct Delivery(TimeSpan After, ReadOnlyMemory<byte> Envelope);

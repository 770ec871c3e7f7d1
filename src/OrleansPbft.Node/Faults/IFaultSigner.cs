namespace OrleansPbft.Node;

/// <summary>
/// Turns the messages of a faulty replica into envelopes. The signer has only that replica's key, but may sign anything
/// with the key.
/// </summary>
internal interface IFaultSigner
{
    /// <summary>Authenticates a vote or message exactly as the replica's state machine produced it.</summary>
    byte[] Sign(in Effect effect);

    byte[] Sign(in Vote vote);

    byte[] Sign(IPeerMessage message);

    /// <summary>Authenticates replies of this replica. The envelopes are in the order of the replies.</summary>
    byte[][] Sign(ReadOnlySpan<Reply> replies);

    /// <summary>Authenticates this replica's replies to reads. The envelopes are in the order of the replies.</summary>
    byte[][] Sign(ReadOnlySpan<ReadReply> replies);

    /// <summary>Authenticates a vote in another replica's name, with this replica's key.</summary>
    byte[] Forge(in Vote vote);

    /// <summary>Authenticates a reply in another replica's name, with this replica's key.</summary>
    byte[] Forge(Reply reply);
}

namespace OrleansPbft.Core;

/// <summary>How an envelope is authenticated. The number is a byte on the wire.</summary>
internal enum TagType : byte
{
    /// <summary>The envelope is not authenticated. It is never accepted from the network.</summary>
    None = 0,

    /// <summary>By the sender's signature of these bytes.</summary>
    Signature = 1,

    /// <summary>
    /// By the sender's signature of the root of a Merkle tree in which these bytes are a leaf, so that one signature
    /// covers many messages. Only for the answers to clients, REPLY and READ-REPLY.
    /// </summary>
    BatchSignature = 2,

    /// <summary>
    /// By a MAC under a key that only the sender and one receiver have. A MAC proves nothing to a third party, so it is
    /// used only for messages that are never passed on as proof.
    /// </summary>
    Mac = 3,

    /// <summary>
    /// By the client's signature and, beside it, a MAC for each replica, which is faster to verify. Only for REQUEST
    /// and READ.
    /// </summary>
    SignatureAndMacs = 4,
}

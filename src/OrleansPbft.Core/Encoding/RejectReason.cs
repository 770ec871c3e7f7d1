namespace OrleansPbft.Core;

/// <summary>
/// Why received bytes were dropped before the core saw them. Each reason is counted, and stands for one cause.
/// </summary>
internal enum RejectReason : byte
{
    /// <summary>Not rejected.</summary>
    None = 0,

    /// <summary>The bytes end before the envelope does.</summary>
    Truncated,

    /// <summary>Bytes follow the envelope.</summary>
    TrailingBytes,

    /// <summary>This build does not know its version.</summary>
    UnknownVersion,

    /// <summary>Its kind is not in <see cref="MessageKind"/>.</summary>
    UnknownKind,

    /// <summary>This build does not know the type of its tag.</summary>
    UnknownTag,

    /// <summary>A length or a count is above its limit (<see cref="WireLimits"/>).</summary>
    TooLarge,

    /// <summary>A field has an impossible value, or the encoding is not the canonical one.</summary>
    Malformed,

    /// <summary>It was authenticated for another cluster.</summary>
    WrongCluster,

    /// <summary>A replica sent what only clients send, or a client what only replicas send.</summary>
    WrongSender,

    /// <summary>It names a replica that the cluster does not have.</summary>
    SenderNotInCluster,

    /// <summary>It has neither a signature nor a MAC.</summary>
    NoSignature,

    /// <summary>
    /// This kind of message may not have this type of tag, such as a batch signature on a VIEW-CHANGE.
    /// </summary>
    TagNotAllowed,

    /// <summary>The client's key is no point of the curve, or not in its one encoding.</summary>
    BadKey,

    /// <summary>The signature is not the sender's, or not of these bytes.</summary>
    BadSignature,

    /// <summary>The batch behind a PRE-PREPARE does not hash to the digest that was signed.</summary>
    DigestMismatch,

    /// <summary>A request in the batch of a PRE-PREPARE is invalid.</summary>
    BadRequestInBatch,

    /// <summary>A VIEW-CHANGE in a NEW-VIEW is invalid, is for another view, or is its sender's second.</summary>
    BadViewChangeInNewView,

    /// <summary>A checkpoint certificate is not q signed CHECKPOINTs of distinct replicas for one state.</summary>
    BadCertificate,

    /// <summary>The client is not on the list of those allowed.</summary>
    ClientNotAllowed,

    /// <summary>
    /// The receiver does not know the session key of the MAC, or no longer. Both sides then tell each other their keys.
    /// </summary>
    UnknownSessionKey,

    /// <summary>The MAC does not fit the sender, this receiver and these bytes.</summary>
    BadMac,

    /// <summary>The session key is older than one already known from its sender: an old message was replayed.</summary>
    OldSessionKey,

    /// <summary>New session keys arrive faster than they are accepted.</summary>
    TooManySessionKeys,

    /// <summary>
    /// A replica passed on a message that only its author may send, such as a vote, a fetch or a session key.
    /// </summary>
    Repeated,
}

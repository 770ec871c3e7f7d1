namespace OrleansPbft.Core;

/// <summary>Why a received envelope was dropped before the protocol saw it. Rejections are counted by reason.</summary>
internal enum RejectReason : byte
{
    /// <summary>Not rejected.</summary>
    None = 0,

    /// <summary>The bytes end before the envelope does.</summary>
    Truncated,

    /// <summary>Bytes follow the envelope.</summary>
    TrailingBytes,

    /// <summary>This build does not know the envelope's format version.</summary>
    UnknownVersion,

    /// <summary>The envelope's kind is not in <see cref="MessageKind"/>.</summary>
    UnknownKind,

    /// <summary>This build does not know the type of the envelope's authentication tag.</summary>
    UnknownTag,

    /// <summary>A length or a count is above its limit (<see cref="WireLimits"/>).</summary>
    TooLarge,

    /// <summary>A field has an impossible value, or the encoding is not the canonical one.</summary>
    Malformed,

    /// <summary>The envelope names another cluster, or another epoch of this cluster.</summary>
    WrongCluster,

    /// <summary>A replica sent what only clients send, or a client what only replicas send.</summary>
    WrongSender,

    /// <summary>The envelope names a replica that the cluster does not have.</summary>
    SenderNotInCluster,

    /// <summary>The envelope has neither a signature nor a MAC.</summary>
    NoSignature,

    /// <summary>This kind of message may not have this type of tag, such as a batch signature on a VIEW-CHANGE.</summary>
    TagNotAllowed,

    /// <summary>The public key is not a point of the curve, or is not canonically encoded.</summary>
    BadKey,

    /// <summary>The signature is not the sender's, or not of these bytes.</summary>
    BadSignature,

    /// <summary>The batch behind a PRE-PREPARE does not hash to the digest that was signed.</summary>
    DigestMismatch,

    /// <summary>A request in the batch of a PRE-PREPARE is invalid.</summary>
    BadRequestInBatch,

    /// <summary>A VIEW-CHANGE in a NEW-VIEW is invalid, is for another view, or repeats a sender.</summary>
    BadViewChangeInNewView,

    /// <summary>A checkpoint certificate does not consist of a quorum's signed CHECKPOINTs for one state.</summary>
    BadCertificate,

    /// <summary>The client is not on the access list.</summary>
    ClientNotAllowed,

    /// <summary>
    /// The MAC's key was derived from a session key that the receiver does not have. Both sides then tell each other
    /// their keys.
    /// </summary>
    UnknownSessionKey,

    /// <summary>The MAC does not fit the sender, this receiver and these bytes.</summary>
    BadMac,

    /// <summary>The session key is older than one already known from its sender: an old message was replayed.</summary>
    OldSessionKey,

    /// <summary>New session keys arrive faster than they are accepted.</summary>
    TooManySessionKeys,

    /// <summary>A replica passed on a message that only its author may send, such as a vote, a fetch or a session key.</summary>
    Repeated,

    /// <summary>The endorsements of a proposed batch do not prove its outcome.</summary>
    UnprovenOutcome,
}

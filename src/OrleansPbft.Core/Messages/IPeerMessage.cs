namespace OrleansPbft.Core;

/// <summary>Encodes one of this replica's own messages as an envelope, with a signature.</summary>
internal delegate byte[] EnvelopeWriter(IPeerMessage message);

/// <summary>
/// A message from a replica to its peers. PREPARE and COMMIT do not implement this interface, because a
/// <see cref="Vote"/> is a struct that should not be boxed.
/// </summary>
internal interface IPeerMessage : IMessage
{
    /// <summary>The kind, as on the wire.</summary>
    MessageKind Kind { get; }

    /// <summary>The sender, as proved by the envelope's signature or MAC.</summary>
    ReplicaId Sender { get; }

    /// <summary>How many bytes <see cref="WriteBody"/> writes.</summary>
    int BodyBytes { get; }

    /// <summary>
    /// The encoded batch that follows the signature or MAC. A digest in the body authenticates it. Empty for most
    /// kinds.
    /// </summary>
    ReadOnlyMemory<byte> Payload => default;

    /// <summary>
    /// The signed bytes as received, for the kinds that are shown to third parties. Empty in a message that this
    /// replica has made.
    /// </summary>
    ReadOnlyMemory<byte> Envelope => default;

    /// <summary>
    /// Returns the message with an envelope for each nested message. This replica's own nested messages lack an
    /// envelope until then, because the state machine that made them has no signing key.
    /// </summary>
    IPeerMessage SignNested(EnvelopeWriter sign) => this;

    /// <summary>Writes the body (docs/reference/wire-format.md).</summary>
    void WriteBody(ref WireWriter writer);

    Input IMessage.AsInput() => Input.Of(this);
}

namespace OrleansPbft.Core;

/// <summary>Encodes one of this replica's own messages as an envelope.</summary>
internal delegate byte[] EnvelopeWriter(IPeerMessage message);

/// <summary>
/// A message of a replica to its peers. Votes are not among them: they are values, see <see cref="Vote"/>.
/// </summary>
internal interface IPeerMessage : IMessage
{
    /// <summary>The kind, as on the wire.</summary>
    MessageKind Kind { get; }

    /// <summary>The sender: the one identity that the tag proves.</summary>
    ReplicaId Sender { get; }

    /// <summary>How many bytes <see cref="WriteBody"/> writes.</summary>
    int BodyBytes { get; }

    /// <summary>The batch that travels behind the tag, bound by a digest in the body. Empty for most kinds.</summary>
    ReadOnlyMemory<byte> Payload => default;

    /// <summary>
    /// The signed bytes as received, for the kinds that are shown to third parties. Empty in one's own message.
    /// </summary>
    ReadOnlyMemory<byte> Envelope => default;

    /// <summary>
    /// Gives an envelope to each nested message that has none. The core signs nothing, so its own have none.
    /// </summary>
    IPeerMessage SignNested(EnvelopeWriter sign) => this;

    /// <summary>Writes the body (docs/reference/wire-format.md).</summary>
    void WriteBody(ref WireWriter writer);
}

namespace OrleansPbft.Core;

/// <summary>
/// ⟨STABLE-CHECKPOINT, C, i⟩: replica i sends the certificate of its stable checkpoint to a peer that is behind.
/// </summary>
/// <param name="Certificate">C.</param>
/// <param name="Sender">i.</param>
internal sealed record StableCheckpoint(CheckpointCertificate Certificate, ReplicaId Sender) : IPeerMessage
{
    /// <inheritdoc/>
    public MessageKind Kind => MessageKind.StableCheckpoint;

    /// <inheritdoc/>
    public int BodyBytes => CertificateEncoding.BytesOf(Certificate);

    /// <inheritdoc/>
    public Input AsInput() => Input.Of(this);

    /// <inheritdoc/>
    public void WriteBody(ref WireWriter writer) => CertificateEncoding.Write(ref writer, Certificate);

    /// <inheritdoc/>
    public IPeerMessage SignNested(EnvelopeWriter sign) => this with { Certificate = Certificate.SignNested(sign) };

    /// <inheritdoc/>
    public override string ToString() => $"STABLE-CHECKPOINT {Certificate} from {Sender}";
}

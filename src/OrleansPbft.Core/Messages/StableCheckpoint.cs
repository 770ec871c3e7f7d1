namespace OrleansPbft.Core;

/// <summary>A STABLE-CHECKPOINT message: the certificate of the sender's stable checkpoint, for a peer that is behind.</summary>
internal sealed record StableCheckpoint(CheckpointCertificate Certificate, ReplicaId Sender) : IPeerMessage
{
    public MessageKind Kind => MessageKind.StableCheckpoint;

    public int BodyBytes => CertificateEncoding.BytesOf(Certificate);

    public void WriteBody(ref WireWriter writer) => CertificateEncoding.Write(ref writer, Certificate);

    public IPeerMessage SignNested(EnvelopeWriter sign) => this with { Certificate = Certificate.SignNested(sign) };

    public override string ToString() => $"STABLE-CHECKPOINT {Certificate} from {Sender}";
}

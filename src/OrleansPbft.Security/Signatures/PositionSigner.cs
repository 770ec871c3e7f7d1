namespace OrleansPbft.Security;

/// <summary>Signs the positions of one replica's journal in one epoch, and recognizes those signatures.</summary>
internal sealed class PositionSigner(ClusterId epoch, ReplicaId replica, KeyPair votingKey)
{
    private static readonly SignatureVerifier Verifier = new(new(capacity: 1024), maxKeys: ClusterSize.MaxReplicas);

    public SignedPosition Sign(JournalPosition position)
    {
        var signature = new byte[EnvelopeEncoding.SignatureBytes];
        votingKey.Sign(SigningHash.OfPosition(epoch, replica, position), signature);
        return new(position, signature);
    }

    public bool HasSigned(SignedPosition signed) =>
        Verifier.Verify(SigningHash.OfPosition(epoch, replica, signed.Position), votingKey.PublicKey, signed.Signature)
        == RejectReason.None;
}

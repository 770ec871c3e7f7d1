namespace OrleansPbft.Core;

/// <summary>Identifies the state at a checkpoint.</summary>
/// <param name="Digest">
/// The digest of the state after <paramref name="Sequence"/>; zero for the empty state at sequence number 0.
/// </param>
internal readonly record struct CheckpointId(SequenceNumber Sequence, Digest Digest);

/// <summary>
/// The signed CHECKPOINTs of a quorum for one state. A checkpoint with such a certificate is <em>stable</em>, and
/// anybody can verify that.
/// </summary>
/// <remarks>
/// At least f + 1 of the signers are correct. Each correct signer holds that state, or knows of a later certificate.
/// </remarks>
/// <param name="checkpoints">The CHECKPOINTs, in ascending order of their senders.</param>
internal sealed class CheckpointCertificate(CheckpointId id, ImmutableArray<Checkpoint> checkpoints)
{
    /// <summary>The empty state at sequence number 0, which needs no signatures.</summary>
    public static CheckpointCertificate Genesis { get; } = new(default, []);

    /// <summary>
    /// Returns the certificate of the checkpoint at which an epoch starts. It needs no signatures, because every
    /// replica of the epoch is started with this checkpoint.
    /// </summary>
    public static CheckpointCertificate OfStart(CheckpointId start) => start == default ? Genesis : new(start, []);

    public CheckpointId Id => id;

    public SequenceNumber Sequence => id.Sequence;

    public Digest Digest => id.Digest;

    public ImmutableArray<Checkpoint> Checkpoints => checkpoints;

    /// <inheritdoc cref="IPeerMessage.SignNested"/>
    public CheckpointCertificate SignNested(EnvelopeWriter sign) =>
        new(id, [.. checkpoints.Select(vote => vote.Envelope.IsEmpty ? vote with { Envelope = sign(vote) } : vote)]);

    public override string ToString() =>
        $"{Sequence} d:{Digest} signed by {string.Join(",", checkpoints.Select(static vote => vote.Sender.Index))}";
}

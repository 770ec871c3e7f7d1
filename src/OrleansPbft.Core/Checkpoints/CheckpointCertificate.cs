using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>Names the state at a checkpoint.</summary>
/// <param name="Digest">The digest of the state after n; zero at n = 0, where every replica starts.</param>
internal readonly record struct CheckpointId(SequenceNumber Sequence, Digest Digest);

/// <summary>
/// Proves to anybody that a checkpoint is stable: the signed CHECKPOINTs of q replicas for one state.
/// </summary>
/// <remarks>So f + 1 correct replicas have that state, or know of a later certificate.</remarks>
/// <param name="checkpoints">The CHECKPOINTs, in ascending order of their senders.</param>
internal sealed class CheckpointCertificate(CheckpointId id, ImmutableArray<Checkpoint> checkpoints)
{
    /// <summary>The empty state at n = 0, which needs no signatures.</summary>
    public static CheckpointCertificate Genesis { get; } = new(default, []);

    /// <summary>The first checkpoint of an epoch. It needs no signatures, because all members know it.</summary>
    public static CheckpointCertificate OfStart(CheckpointId start) => start == default ? Genesis : new(start, []);

    public CheckpointId Id => id;

    public SequenceNumber Sequence => id.Sequence;

    public Digest Digest => id.Digest;

    public ImmutableArray<Checkpoint> Checkpoints => checkpoints;

    /// <inheritdoc cref="IPeerMessage.SignNested"/>
    public CheckpointCertificate SignNested(EnvelopeWriter sign) =>
        new(id, [.. checkpoints.Select(one => one.Envelope.IsEmpty ? one with { Envelope = sign(one) } : one)]);

    public override string ToString() =>
        $"{Sequence} d:{Digest} signed by {string.Join(",", checkpoints.Select(static one => one.Sender.Index))}";
}

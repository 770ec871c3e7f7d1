namespace OrleansPbft.Core;

/// <summary>The kinds of protocol violation that prove a replica faulty.</summary>
internal enum EvidenceKind : byte
{
    /// <summary>A primary signed two different digests for one view and sequence number.</summary>
    EquivocatingProposal = 1,

    /// <summary>A replica voted for two digests in one phase, view and sequence number.</summary>
    EquivocatingVote,

    /// <summary>A replica that is not the primary of the view proposed in it.</summary>
    ProposalByBackup,

    /// <summary>The primary of a view sent a PREPARE in it, although its PRE-PREPARE was its vote.</summary>
    PrepareByPrimary,

    /// <summary>A replica gave two digests for the state at one checkpoint.</summary>
    EquivocatingCheckpoint,

    /// <summary>A replica sent two different VIEW-CHANGEs for one view.</summary>
    EquivocatingViewChange,

    /// <summary>The primary of a view signed a NEW-VIEW that does not follow from its VIEW-CHANGEs.</summary>
    WrongNewView,

    /// <summary>During a state transfer, a peer sent a chunk that does not match the certified digest.</summary>
    WrongChunk,

    /// <summary>A primary proposed a request that its client did not sign. It must verify signatures before it proposes.</summary>
    UnverifiedRequest,
}

/// <summary>Shows that a replica sent something that no correct replica sends. Evidence is kept and shown, never thrown.</summary>
/// <param name="Second">The digest that contradicts it.</param>
/// <param name="FirstEnvelope">The first signed message, where it was kept; else empty.</param>
/// <param name="SecondEnvelope">The second signed message, where it was kept; else empty.</param>
internal sealed record Evidence(
    EvidenceKind Kind,
    ReplicaId Accused,
    View View,
    SequenceNumber Sequence = default,
    Digest First = default,
    Digest Second = default,
    ReadOnlyMemory<byte> FirstEnvelope = default,
    ReadOnlyMemory<byte> SecondEnvelope = default
)
{
    public override string ToString() => $"{Kind} by {Accused} at {View} {Sequence}: d:{First} and d:{Second}";
}

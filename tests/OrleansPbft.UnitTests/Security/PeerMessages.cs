using System.Collections.Immutable;
using OrleansPbft.Core;
using static OrleansPbft.Security.Tests.TestKeys;

namespace OrleansPbft.Security.Tests;

/// <summary>
/// The messages that replicas send when a view ends or a state is fetched. They are small, but no part of them is
/// empty.
/// </summary>
internal static class PeerMessages
{
    public static readonly Digest StateDigest = Digest.Of("state"u8);

    /// <summary>An encoded <see cref="CallOutcome"/> that has the result "r", and sets the row "k" to "v".</summary>
    public static readonly byte[] RealOutcome = Convert.FromHexString("000172" + "0000" + "00016b00020176");

    /// <summary>A CHECKPOINT with the envelope that its sender authenticates.</summary>
    public static Checkpoint Checkpoint(TestKeys cluster, int sender, long sequence = 128, Digest? digest = null)
    {
        var checkpoint = new Checkpoint(new(sequence), digest ?? StateDigest, new(sender));
        return checkpoint with { Envelope = cluster.Signer(checkpoint.Sender).Sign(checkpoint) };
    }

    /// <summary>The certificate of a checkpoint, signed by the first q replicas.</summary>
    public static CheckpointCertificate Certificate(TestKeys cluster, long sequence = 128) =>
        sequence == 0
            ? CheckpointCertificate.Genesis
            : new(
                new(new(sequence), StateDigest),
                [.. Enumerable.Range(0, Options.Cluster.Quorum).Select(i => Checkpoint(cluster, i, sequence))]
            );

    /// <summary>
    /// A VIEW-CHANGE, by default for view 2, at the stable checkpoint 128. Sequence number 129 is pre-prepared. Number
    /// 130 is prepared, and pre-prepared with two digests.
    /// </summary>
    public static ViewChange ViewChange(TestKeys cluster, ReplicaId sender, long view = 2)
    {
        var (low, high) = (Digest.Of("a"u8), Digest.Of("b"u8));
        if (low.CompareTo(high) > 0)
            (low, high) = (high, low);
        return new(
            new(view),
            Certificate(cluster),
            [new(new(130), high, new(1))],
            [new(new(129), high, new(0)), new(new(130), low, new(0)), new(new(130), high, new(1))],
            sender
        );
    }

    /// <summary>
    /// A NEW-VIEW for view 2, with a quorum of signed VIEW-CHANGEs and the decision that follows from them.
    /// </summary>
    public static NewView NewView(TestKeys cluster, ReplicaId sender)
    {
        ImmutableArray<ViewChange> set =
        [
            .. Enumerable.Range(0, Options.Cluster.Quorum).Select(i => Signed(cluster, ViewChange(cluster, new(i)))),
        ];
        return new(new(2), set, ViewChangeDecision.Decide(Options.Cluster, set)!, sender);
    }

    /// <summary>The same VIEW-CHANGE with the envelope that its sender authenticates.</summary>
    public static ViewChange Signed(TestKeys cluster, ViewChange viewChange) =>
        viewChange with
        {
            Envelope = cluster.Signer(viewChange.Sender).Sign(viewChange),
        };

    /// <summary>Stand-ins for the outcomes of requests: one for each letter. "-" gives none.</summary>
    public static ImmutableArray<ReadOnlyMemory<byte>> Outcomes(string letters) =>
        [.. letters.Trim('-').Select(static letter => Bytes($"{letter}"))];

    /// <summary>An ENDORSEMENT of such <see cref="Outcomes"/>, for sequence number 5 and a base of zero.</summary>
    public static Endorsement Endorsement(Batch draft, string letters, int sender)
    {
        var outcomes = Outcomes(letters);
        var chain = outcomes.Select((_, index) => BatchOutcome.ChainOf(Digest.Zero, outcomes[..(index + 1)]));
        return new(new(5), draft.Digest, Digest.Zero, [.. chain], new(sender));
    }

    /// <summary>Adds <see cref="Outcomes"/> and signed endorsements to a draft, valid as proof or not.</summary>
    /// <param name="endorsed">The letters that replicas 0, 1 and so on have endorsed, separated by spaces.</param>
    public static Batch Endorsed(TestKeys cluster, Batch draft, string accepted, bool failsNext, string endorsed)
    {
        var proof = endorsed
            .Split(' ')
            .Select((letters, sender) => cluster.Signer(new(sender)).Sign(Endorsement(draft, letters, sender)));
        return BatchEncoding.Encode(draft, new(Digest.Zero, Outcomes(accepted), failsNext, [.. proof]));
    }

    /// <summary>The message that an input has.</summary>
    public static IPeerMessage Of(Input input) =>
        input.PeerMessage
        ?? throw new InvalidOperationException($"{input.Kind} is no message of a replica to its peers.");

    /// <summary>The encoded id of a range, valid or not.</summary>
    public static byte[] IdBytes(long sequence, byte content = 0)
    {
        var bytes = new byte[ChunkId.EncodedBytes];
        var writer = new WireWriter(bytes);
        Id(sequence, content).Write(ref writer);
        return bytes;
    }

    public static ChunkId Id(long sequence, byte content) => new(ChunkKind.Range, sequence + ((long)content << 32));
}

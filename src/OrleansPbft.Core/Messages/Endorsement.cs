namespace OrleansPbft.Core;

/// <summary>
/// ⟨ENDORSEMENT, n, d, b, c*, i⟩: replica i has run the calls of the <see cref="Core.Draft"/> with digest d on the
/// state after n - 1, and vouches for their outcomes. The message is always signed.
/// </summary>
/// <remarks>The message names no view, because the state after n - 1 is the same in all views.</remarks>
/// <param name="Base">b: the <see cref="ReplicatedState.OutcomeChain"/> of that state.</param>
/// <param name="Chain">
/// c: for each call that the replica has finished, a digest of the outcomes up to that call. So two endorsements
/// show how far their replicas agree.
/// </param>
internal sealed record Endorsement(
    SequenceNumber Sequence,
    Digest Draft,
    Digest Base,
    ImmutableArray<Digest> Chain,
    ReplicaId Sender
) : IPeerMessage
{
    public ReadOnlyMemory<byte> Envelope { get; init; }

    public MessageKind Kind => MessageKind.Endorsement;

    public int BodyBytes => BodyBytesOf(Chain.Length);

    public static int BodyBytesOf(int calls) => sizeof(long) + ((2 + calls) * Digest.Bytes);

    public static Endorsement? TryRead(in EnvelopeFrame frame)
    {
        var reader = new WireReader(frame.Body);
        if (
            !reader.TryReadNumber(min: 1, out var sequence)
            || !reader.TryReadDigest(out var draft)
            || !reader.TryReadDigest(out var basis)
        )
            return null;
        var chain = ImmutableArray.CreateBuilder<Digest>(reader.Remaining / Digest.Bytes);
        while (reader.TryReadDigest(out var link))
            chain.Add(link);
        return reader.Remaining > 0
            ? null
            : new(new(sequence), draft, basis, chain.MoveToImmutable(), frame.Replica) { Envelope = frame.Envelope };
    }

    /// <summary>Extends a hash chain by the encoded outcome of one call.</summary>
    public static Digest Extend(Digest chain, ReadOnlySpan<byte> outcome)
    {
        Span<byte> previous = stackalloc byte[Digest.Bytes];
        chain.CopyTo(previous);
        using var hasher = Blake3.Hasher.NewKeyed(previous);
        hasher.Update(outcome);
        return new(hasher.Finalize().AsSpan());
    }

    /// <summary>The digest after the given number of calls; null if the replica has finished fewer.</summary>
    public Digest? After(int calls) =>
        calls == 0 ? Base
        : calls <= Chain.Length ? Chain[calls - 1]
        : null;

    /// <summary>Returns true if the call at an index has an empty outcome, because the trial did not run it.</summary>
    public bool HasSkipped(int index) => index < Chain.Length && Chain[index] == Extend(After(index)!.Value, []);

    public void WriteBody(ref WireWriter writer)
    {
        writer.WriteInt64(Sequence.Value);
        writer.WriteDigest(Draft);
        writer.WriteDigest(Base);
        foreach (var link in Chain)
            writer.WriteDigest(link);
    }

    public override string ToString() =>
        $"ENDORSEMENT {Sequence} d:{Draft} c:{After(Chain.Length)} from {Sender} ({Chain.Length} calls)";
}

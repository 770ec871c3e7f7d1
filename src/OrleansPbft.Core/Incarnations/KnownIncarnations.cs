using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <summary>What a replica knows of its own incarnation and of its peers' incarnations (ADR 0014).</summary>
/// <remarks>An incarnation is what one journal remembers. Its number is drawn at random when it begins.</remarks>
/// <param name="Own">The number of its own incarnation; 0 if none was drawn.</param>
/// <param name="Stage">What it knows of its own past.</param>
/// <param name="Known">For each replica, the first incarnation that this one heard of; 0 if it heard of none.</param>
internal sealed record KnownIncarnations(long Own, IncarnationStage Stage, ImmutableArray<long> Known)
{
    /// <summary>Bytes of its encoding: stage (u8) ‖ own (i64) ‖ one i64 for each replica.</summary>
    public int EncodedBytes => sizeof(byte) + ((1 + Known.Length) * sizeof(long));

    /// <summary>Writes it.</summary>
    public void Write(ref WireWriter writer)
    {
        writer.WriteByte((byte)Stage);
        writer.WriteInt64(Own);
        foreach (var incarnation in Known)
            writer.WriteInt64(incarnation);
    }

    /// <summary>
    /// Reads what <see cref="Write"/> wrote, to the end of <paramref name="encoded"/>. Null if the bytes are invalid.
    /// </summary>
    public static KnownIncarnations? Read(ReadOnlyMemory<byte> encoded)
    {
        var reader = new WireReader(encoded);
        if (
            !reader.TryReadByte(out var stage)
            || (IncarnationStage)stage > IncarnationStage.Returned
            || !reader.TryReadInt64(out var own)
            || own < 0
        )
            return null;
        var known = ImmutableArray.CreateBuilder<long>();
        while (reader.TryReadInt64(out var incarnation))
        {
            if (incarnation < 0)
                return null;
            known.Add(incarnation);
        }

        return reader.Remaining == 0 && known.Count <= ClusterSize.MaxReplicas
            ? new(own, (IncarnationStage)stage, known.ToImmutable())
            : null;
    }

    /// <inheritdoc/>
    public override string ToString() =>
        $"incarnation {Own}, {Stage}, {Known.Count(static incarnation => incarnation != 0)} others known";
}

/// <summary>What a replica knows of its own past (ADR 0014).</summary>
internal enum IncarnationStage : byte
{
    /// <summary>
    /// It takes part, but has no record of how it began: it keeps no journal, or the journal is older than such
    /// records. It vouches for nobody.
    /// </summary>
    Unrecorded = 0,

    /// <summary>
    /// It began without a memory, and must find out whether it ever spoke before. Until then it is silent.
    /// </summary>
    Recovering,

    /// <summary>It takes part in its first incarnation: q - 1 peers had heard of no other.</summary>
    Original,

    /// <summary>
    /// It lost an incarnation, and takes part beyond everything that it could have said in it. It does not know what
    /// else it lost, so it vouches for nobody.
    /// </summary>
    Returned,
}

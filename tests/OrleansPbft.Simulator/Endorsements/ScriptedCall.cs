using System.Buffers.Binary;

namespace OrleansPbft.Simulator.Endorsements;

/// <summary>How a call behaves each time that a replica tries it.</summary>
internal enum CallKind : byte
{
    Deterministic,

    /// <summary>Deterministic, but slower than the time-outs of a view.</summary>
    Slow,

    /// <summary>Has one of two outcomes, so that some replicas agree by chance.</summary>
    CoinToss,

    /// <summary>Has another outcome each time, like a call that reads its machine's clock.</summary>
    Random,

    /// <summary>Never ends, so the host abandons the call.</summary>
    Hangs,

    /// <summary>Hangs half of the time, and is a <see cref="CoinToss"/> otherwise.</summary>
    Flaky,
}

/// <summary>An operation of the <see cref="ScriptedService"/>.</summary>
/// <param name="Id">Unique within a run.</param>
internal readonly record struct ScriptedCall(long Id, CallKind Kind)
{
    public static ScriptedCall Read(ReadOnlySpan<byte> bytes) =>
        new(BinaryPrimitives.ReadInt64LittleEndian(bytes), (CallKind)bytes[sizeof(long)]);

    public byte[] Encode() => [.. Counter.Add(Id), (byte)Kind];

    public override string ToString() => $"call {Id} ({Kind})";
}

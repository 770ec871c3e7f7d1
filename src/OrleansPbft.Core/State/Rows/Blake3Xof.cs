using System.Diagnostics.CodeAnalysis;
using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;
using System.Runtime.Intrinsics.X86;

namespace OrleansPbft.Core;

/// <summary>Computes the extendable output (XOF) of BLAKE3 for a short input, several blocks at a time.</summary>
/// <remarks>
/// The output blocks differ only in a counter, so each lane of a vector computes one block. The Blake3 package computes
/// them one after the other, which is most of the time that an <see cref="LtHash"/> takes. The tests compare both for
/// every length. The names are those of the BLAKE3 specification, sections 2.2, 2.4 and 2.6. The code is for
/// little-endian machines.
/// </remarks>
internal static class Blake3Xof
{
    /// <summary>The size of one chunk. A longer input needs a tree of chunks.</summary>
    public const int MaxInputBytes = 1024;

    private const int BlockWords = 16;
    private const int BlockBytes = BlockWords * sizeof(uint);
    private const uint ChunkStart = 1;
    private const uint ChunkEnd = 2;
    private const uint Root = 8;

    /// <summary>For each of the seven rounds, the order in which the round takes the words of a block.</summary>
    private static readonly byte[] Schedule = CreateSchedule();

    private static ReadOnlySpan<uint> IV =>
        [0x6A09E667, 0xBB67AE85, 0x3C6EF372, 0xA54FF53A, 0x510E527F, 0x9B05688C, 0x1F83D9AB, 0x5BE0CD19];

    /// <summary>
    /// Fills <paramref name="output"/>, whose length must be a multiple of 1,024 bytes. The words of neighbouring
    /// blocks are interleaved, as the vectors have computed them. <see cref="Deinterleave"/> gives the standard order.
    /// </summary>
    public static void HashInterleaved(ReadOnlySpan<byte> input, Span<byte> output)
    {
        Invariant.RequireAtMost(input.Length, MaxInputBytes, "the input is one chunk");
        Span<Vector<uint>> chainingValue = stackalloc Vector<uint>[IV.Length];
        var state = MemoryMarshal.Cast<byte, Vector<uint>>(output);
        Span<uint> block = stackalloc uint[BlockWords];
        for (var i = 0; i < IV.Length; i++)
            chainingValue[i] = new(IV[i]);
        var flags = ChunkStart;
        for (; input.Length > BlockBytes; input = input[BlockBytes..])
        {
            input[..BlockBytes].CopyTo(MemoryMarshal.AsBytes(block));
            Compress(chainingValue, block, Vector<uint>.Zero, BlockBytes, flags, state);
            state[..IV.Length].CopyTo(chainingValue);
            flags = 0;
        }

        block.Clear();
        input.CopyTo(MemoryMarshal.AsBytes(block));
        var lanes = Vector<uint>.Count;
        for (var counters = Vector<uint>.Indices; !state.IsEmpty; counters += new Vector<uint>((uint)lanes))
        {
            Compress(chainingValue, block, counters, (uint)input.Length, flags | ChunkEnd | Root, state);
            state = state[BlockWords..];
        }
    }

    /// <summary>Turns one vector for each word into one block for each lane.</summary>
    public static void Deinterleave(ReadOnlySpan<byte> interleaved, Span<byte> output)
    {
        var from = MemoryMarshal.Cast<byte, uint>(interleaved);
        var to = MemoryMarshal.Cast<byte, uint>(output);
        var lanes = Vector<uint>.Count;
        for (var block = 0; block < to.Length / BlockWords; block++)
        {
            var first = (block / lanes * lanes * BlockWords) + (block % lanes);
            for (var word = 0; word < BlockWords; word++)
                to[(block * BlockWords) + word] = from[first + (word * lanes)];
        }
    }

    /// <summary>The compression function. The state is in local variables, so that it stays in registers.</summary>
    private static void Compress(
        ReadOnlySpan<Vector<uint>> h,
        ReadOnlySpan<uint> m,
        Vector<uint> counters,
        uint length,
        uint flags,
        Span<Vector<uint>> output
    )
    {
        var v0 = h[0];
        var v1 = h[1];
        var v2 = h[2];
        var v3 = h[3];
        var v4 = h[4];
        var v5 = h[5];
        var v6 = h[6];
        var v7 = h[7];
        var v8 = new Vector<uint>(IV[0]);
        var v9 = new Vector<uint>(IV[1]);
        var v10 = new Vector<uint>(IV[2]);
        var v11 = new Vector<uint>(IV[3]);
        var v12 = counters;
        var v13 = Vector<uint>.Zero;
        var v14 = new Vector<uint>(length);
        var v15 = new Vector<uint>(flags);
        for (ReadOnlySpan<byte> order = Schedule; order.Length >= BlockWords; order = order[BlockWords..])
        {
            G(ref v0, ref v4, ref v8, ref v12, m[order[0]], m[order[1]]);
            G(ref v1, ref v5, ref v9, ref v13, m[order[2]], m[order[3]]);
            G(ref v2, ref v6, ref v10, ref v14, m[order[4]], m[order[5]]);
            G(ref v3, ref v7, ref v11, ref v15, m[order[6]], m[order[7]]);
            G(ref v0, ref v5, ref v10, ref v15, m[order[8]], m[order[9]]);
            G(ref v1, ref v6, ref v11, ref v12, m[order[10]], m[order[11]]);
            G(ref v2, ref v7, ref v8, ref v13, m[order[12]], m[order[13]]);
            G(ref v3, ref v4, ref v9, ref v14, m[order[14]], m[order[15]]);
        }

        (output[0], output[8]) = (v0 ^ v8, v8 ^ h[0]);
        (output[1], output[9]) = (v1 ^ v9, v9 ^ h[1]);
        (output[2], output[10]) = (v2 ^ v10, v10 ^ h[2]);
        (output[3], output[11]) = (v3 ^ v11, v11 ^ h[3]);
        (output[4], output[12]) = (v4 ^ v12, v12 ^ h[4]);
        (output[5], output[13]) = (v5 ^ v13, v13 ^ h[5]);
        (output[6], output[14]) = (v6 ^ v14, v14 ^ h[6]);
        (output[7], output[15]) = (v7 ^ v15, v15 ^ h[7]);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static void G(
        ref Vector<uint> a,
        ref Vector<uint> b,
        ref Vector<uint> c,
        ref Vector<uint> d,
        uint x,
        uint y
    )
    {
        a += b + new Vector<uint>(x);
        d = RotateRight(d ^ a, 16);
        c += d;
        b = RotateRight(b ^ c, 12);
        a += b + new Vector<uint>(y);
        d = RotateRight(d ^ a, 8);
        c += d;
        b = RotateRight(b ^ c, 7);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector<uint> RotateRight(Vector<uint> value, [ConstantExpected] byte bits) =>
        Avx512F.VL.IsSupported && Vector<uint>.Count == Vector256<uint>.Count
            ? Avx512F.VL.RotateRight(value.AsVector256(), bits).AsVector()
            : (value >> bits) | (value << (32 - bits));

    private static byte[] CreateSchedule()
    {
        ReadOnlySpan<byte> permutation = [2, 6, 3, 10, 7, 0, 4, 13, 1, 11, 12, 5, 9, 14, 15, 8];
        var schedule = new byte[7 * BlockWords];
        for (var i = 0; i < schedule.Length; i++)
            schedule[i] = i < BlockWords ? (byte)i : permutation[schedule[i - BlockWords]];
        return schedule;
    }
}

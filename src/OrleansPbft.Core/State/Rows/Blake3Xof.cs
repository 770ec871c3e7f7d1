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
    /// <param name="isPortable">True to do without AVX-512, so that a test can check both ways on one machine.</param>
    public static void HashInterleaved(ReadOnlySpan<byte> input, Span<byte> output, bool isPortable = false)
    {
        if (IsWide(isPortable))
            Hash<Vector512<uint>, WideLanes>(input, output);
        else
            Hash<Vector<uint>, PortableLanes>(input, output);
    }

    /// <summary>Turns one vector for each word into one block for each lane.</summary>
    public static void Deinterleave(ReadOnlySpan<byte> interleaved, Span<byte> output, bool isPortable = false)
    {
        var from = MemoryMarshal.Cast<byte, uint>(interleaved);
        var to = MemoryMarshal.Cast<byte, uint>(output);
        var lanes = IsWide(isPortable) ? Vector512<uint>.Count : Vector<uint>.Count;
        for (var block = 0; block < to.Length / BlockWords; block++)
        {
            var first = (block / lanes * lanes * BlockWords) + (block % lanes);
            for (var word = 0; word < BlockWords; word++)
                to[(block * BlockWords) + word] = from[first + (word * lanes)];
        }
    }

    private static bool IsWide(bool isPortable) =>
        !isPortable && Vector512.IsHardwareAccelerated && Avx512F.IsSupported;

    private static void Hash<T, TLanes>(ReadOnlySpan<byte> input, Span<byte> output)
        where T : unmanaged
        where TLanes : struct, ILanes<T>
    {
        Invariant.RequireAtMost(input.Length, MaxInputBytes, "the input is one chunk");
        Span<T> chainingValue = stackalloc T[IV.Length];
        var state = MemoryMarshal.Cast<byte, T>(output);
        Span<uint> block = stackalloc uint[BlockWords];
        for (var i = 0; i < IV.Length; i++)
            chainingValue[i] = TLanes.Of(IV[i]);
        var flags = ChunkStart;
        for (; input.Length > BlockBytes; input = input[BlockBytes..])
        {
            input[..BlockBytes].CopyTo(MemoryMarshal.AsBytes(block));
            Compress<T, TLanes>(chainingValue, block, default(T), BlockBytes, flags, state);
            state[..IV.Length].CopyTo(chainingValue);
            flags = 0;
        }

        block.Clear();
        input.CopyTo(MemoryMarshal.AsBytes(block));
        var lanes = Unsafe.SizeOf<T>() / sizeof(uint);
        for (var counter = 0u; !state.IsEmpty; counter += (uint)lanes)
        {
            Compress<T, TLanes>(
                chainingValue,
                block,
                TLanes.CountFrom(counter),
                (uint)input.Length,
                flags | ChunkEnd | Root,
                state
            );
            state = state[BlockWords..];
        }
    }

    /// <summary>The compression function. The state is in local variables, so that it stays in registers.</summary>
    /// <remarks>Unoptimized, it is many times slower, and a young process has a long queue of methods to optimize.</remarks>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private static void Compress<T, TLanes>(
        ReadOnlySpan<T> h,
        ReadOnlySpan<uint> m,
        T counters,
        uint length,
        uint flags,
        Span<T> output
    )
        where T : unmanaged
        where TLanes : struct, ILanes<T>
    {
        var v0 = h[0];
        var v1 = h[1];
        var v2 = h[2];
        var v3 = h[3];
        var v4 = h[4];
        var v5 = h[5];
        var v6 = h[6];
        var v7 = h[7];
        var v8 = TLanes.Of(IV[0]);
        var v9 = TLanes.Of(IV[1]);
        var v10 = TLanes.Of(IV[2]);
        var v11 = TLanes.Of(IV[3]);
        var v12 = counters;
        var v13 = default(T);
        var v14 = TLanes.Of(length);
        var v15 = TLanes.Of(flags);
        for (ReadOnlySpan<byte> order = Schedule; order.Length >= BlockWords; order = order[BlockWords..])
        {
            TLanes.G(ref v0, ref v4, ref v8, ref v12, m[order[0]], m[order[1]]);
            TLanes.G(ref v1, ref v5, ref v9, ref v13, m[order[2]], m[order[3]]);
            TLanes.G(ref v2, ref v6, ref v10, ref v14, m[order[4]], m[order[5]]);
            TLanes.G(ref v3, ref v7, ref v11, ref v15, m[order[6]], m[order[7]]);
            TLanes.G(ref v0, ref v5, ref v10, ref v15, m[order[8]], m[order[9]]);
            TLanes.G(ref v1, ref v6, ref v11, ref v12, m[order[10]], m[order[11]]);
            TLanes.G(ref v2, ref v7, ref v8, ref v13, m[order[12]], m[order[13]]);
            TLanes.G(ref v3, ref v4, ref v9, ref v14, m[order[14]], m[order[15]]);
        }

        (output[0], output[8]) = (TLanes.Xor(v0, v8), TLanes.Xor(v8, h[0]));
        (output[1], output[9]) = (TLanes.Xor(v1, v9), TLanes.Xor(v9, h[1]));
        (output[2], output[10]) = (TLanes.Xor(v2, v10), TLanes.Xor(v10, h[2]));
        (output[3], output[11]) = (TLanes.Xor(v3, v11), TLanes.Xor(v11, h[3]));
        (output[4], output[12]) = (TLanes.Xor(v4, v12), TLanes.Xor(v12, h[4]));
        (output[5], output[13]) = (TLanes.Xor(v5, v13), TLanes.Xor(v13, h[5]));
        (output[6], output[14]) = (TLanes.Xor(v6, v14), TLanes.Xor(v14, h[6]));
        (output[7], output[15]) = (TLanes.Xor(v7, v15), TLanes.Xor(v15, h[7]));
    }

    private static byte[] CreateSchedule()
    {
        ReadOnlySpan<byte> permutation = [2, 6, 3, 10, 7, 0, 4, 13, 1, 11, 12, 5, 9, 14, 15, 8];
        var schedule = new byte[7 * BlockWords];
        for (var i = 0; i < schedule.Length; i++)
            schedule[i] = i < BlockWords ? (byte)i : permutation[schedule[i - BlockWords]];
        return schedule;
    }

    /// <summary>The operations on a vector that has one word of each block. .NET's vector types share no public interface.</summary>
    private interface ILanes<T>
    {
        static abstract T Of(uint word);

        static abstract T CountFrom(uint first);

        static abstract T Xor(T left, T right);

        static abstract void G(ref T a, ref T b, ref T c, ref T d, uint x, uint y);
    }

    /// <summary>Four or eight blocks at a time.</summary>
    private readonly struct PortableLanes : ILanes<Vector<uint>>
    {
        public static Vector<uint> Of(uint word) => Vector.Create(word);

        public static Vector<uint> CountFrom(uint first) => Vector.CreateSequence(first, step: 1u);

        public static Vector<uint> Xor(Vector<uint> left, Vector<uint> right) => left ^ right;

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public static void G(
            ref Vector<uint> a,
            ref Vector<uint> b,
            ref Vector<uint> c,
            ref Vector<uint> d,
            uint x,
            uint y
        )
        {
            a += b + Vector.Create(x);
            d = RotateRight(d ^ a, 16);
            c += d;
            b = RotateRight(b ^ c, 12);
            a += b + Vector.Create(y);
            d = RotateRight(d ^ a, 8);
            c += d;
            b = RotateRight(b ^ c, 7);
        }

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        private static Vector<uint> RotateRight(Vector<uint> value, [ConstantExpected] byte bits) =>
            Avx512F.VL.IsSupported && Vector<uint>.Count == Vector256<uint>.Count
                ? Avx512F.VL.RotateRight(value.AsVector256(), bits).AsVector()
            : Avx2.IsSupported && Vector<uint>.Count == Vector256<uint>.Count && bits == 8
                ? Avx2.Shuffle(value.AsVector256().AsByte(), RotatedBy8).AsUInt32().AsVector()
            : Avx2.IsSupported && Vector<uint>.Count == Vector256<uint>.Count && bits == 16
                ? Avx2.Shuffle(value.AsVector256().AsByte(), RotatedBy16).AsUInt32().AsVector()
            : (value >> bits) | (value << (32 - bits));

        // A rotation by whole bytes is one shuffle, in place of two shifts and an or. Without the attributes,
        // the JIT runs out of its budget for inlining, and each call spills all vectors.
        private static Vector256<byte> RotatedBy8
        {
            [MethodImpl(MethodImplOptions.AggressiveInlining)]
            get =>
                Vector256
                    .Create(0x0407060500030201, 0x0C0F0E0D080B0A09, 0x0407060500030201, 0x0C0F0E0D080B0A09)
                    .AsByte();
        }

        private static Vector256<byte> RotatedBy16
        {
            [MethodImpl(MethodImplOptions.AggressiveInlining)]
            get =>
                Vector256
                    .Create(0x0504070601000302, 0x0D0C0F0E09080B0A, 0x0504070601000302, 0x0D0C0F0E09080B0A)
                    .AsByte();
        }
    }

    /// <summary>16 blocks at a time, with AVX-512. The portable vector has only eight lanes there.</summary>
    private readonly struct WideLanes : ILanes<Vector512<uint>>
    {
        public static Vector512<uint> Of(uint word) => Vector512.Create(word);

        public static Vector512<uint> CountFrom(uint first) => Vector512.CreateSequence(first, step: 1u);

        public static Vector512<uint> Xor(Vector512<uint> left, Vector512<uint> right) => left ^ right;

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public static void G(
            ref Vector512<uint> a,
            ref Vector512<uint> b,
            ref Vector512<uint> c,
            ref Vector512<uint> d,
            uint x,
            uint y
        )
        {
            a += b + Vector512.Create(x);
            d = Avx512F.RotateRight(d ^ a, 16);
            c += d;
            b = Avx512F.RotateRight(b ^ c, 12);
            a += b + Vector512.Create(y);
            d = Avx512F.RotateRight(d ^ a, 8);
            c += d;
            b = Avx512F.RotateRight(b ^ c, 7);
        }
    }
}

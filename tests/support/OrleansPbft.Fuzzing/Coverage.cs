using System.Runtime.InteropServices;
using SharpFuzz;
using Trace = SharpFuzz.Common.Trace;

namespace OrleansPbft.Fuzzing;

/// <summary>The map in which instrumented code counts the edges of its control flow.</summary>
internal static unsafe class Coverage
{
    private const int MapBytes = 1 << 16;

    // The paths through caches depend on earlier inputs, and would look like new coverage.
    private static readonly string[] Caches = ["GenerationalMap", "KeyPool", "SignatureCache", "SignatureVerifier"];

    public static Span<byte> Map => new(Trace.SharedMem, MapBytes);

    /// <summary>Gives instrumented code a map, until afl-fuzz shares its own.</summary>
    public static void Allocate() => Trace.SharedMem = (byte*)NativeMemory.AllocZeroed(MapBytes);

    public static void Reset()
    {
        Map.Clear();
        Trace.PrevLocation = 0;
    }

    /// <summary>Rewrites an assembly, so that it counts its edges.</summary>
    public static void Instrument(string assembly) => Fuzzer.Instrument(assembly, IsCounted, Options.Value);

    private static bool IsCounted(string type) =>
        !Array.Exists(Caches, cache => type.Contains(cache, StringComparison.Ordinal));
}

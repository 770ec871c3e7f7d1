using System.Diagnostics;

namespace OrleansPbft.Core;

/// <summary>Checks what must be true in every schedule (docs/internals/protocol.md, "Four promises").</summary>
internal static class Invariant
{
    /// <summary>
    /// Throws unless <paramref name="holds"/>. The replica is no longer correct then, and its host stops it.
    /// </summary>
    public static void Require(bool holds, string invariant)
    {
        if (!holds)
            throw new UnreachableException($"A promise would be broken: {invariant}");
    }
}

using System.Runtime.InteropServices;
using OrleansPbft.Core;

namespace OrleansPbft.Server;

/// <summary>Selects calls of one grain method, for the <see cref="CallQuarantine"/>.</summary>
/// <param name="Method">The class and the method, such as <c>Account.Deposit</c>.</param>
/// <param name="KeyHash">A checksum of the grain's key, which may be long or personal; null for all grains.</param>
/// <param name="Caller">The value of the caller's <see cref="ClientId"/>; null for all callers.</param>
internal readonly record struct CallPattern(string Method, uint? KeyHash, UInt128? Caller)
{
    /// <summary>The <see cref="KeyHash"/> of a call whose grain was not noted. All real checksums are odd.</summary>
    public const uint UnknownKey = 0;

    public static CallPattern Of(in CallName call) =>
        new(call.Method, Crc32C.Of(MemoryMarshal.AsBytes(call.Key.AsSpan())) | 1, call.Caller.Value);

    /// <summary>Returns the narrowest pattern that also covers another call of the same method.</summary>
    public CallPattern Widen(CallPattern call) =>
        new(
            Method,
            KeyHash == call.KeyHash || KeyHash == UnknownKey ? call.KeyHash : null,
            Caller == call.Caller ? Caller : null
        );

    public bool Covers(CallPattern call) => Widen(call) == this;

    public override string ToString()
    {
        var caller =
            Caller is not { } id ? "any caller"
            : id == 0 ? "scheduled work"
            : $"the client {new ClientId(id)}";
        return $"{Method} of {(KeyHash is null ? "any" : "one")} grain for {caller}";
    }
}

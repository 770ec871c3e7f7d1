using System.Runtime.InteropServices;

namespace OrleansPbft.Server;

/// <summary>Selects calls of one grain method, for a <see cref="Quarantine"/>.</summary>
/// <param name="Method">The class and the method, such as <c>Account.Deposit</c>.</param>
/// <param name="KeyHash">A checksum of the grain's key, which may be long; null for all grains.</param>
/// <param name="Client">The value of the caller's <see cref="ClientId"/>; null for all clients.</param>
/// <param name="User">The user's name, empty for the client itself, or null for the client and all its users.</param>
internal readonly record struct CallPattern(string Method, uint? KeyHash, UInt128? Client, string? User)
{
    public static CallPattern Of(in CallName call) =>
        new(call.Method, Crc32C.Of(MemoryMarshal.AsBytes(call.Key.AsSpan())), call.Client.Value, call.User ?? "");

    public CallPattern ForAllGrains() => this with { KeyHash = null };

    /// <summary>Returns the narrowest pattern that also covers another call of the same method.</summary>
    public CallPattern Widen(CallPattern call) =>
        new(
            Method,
            KeyHash == call.KeyHash ? KeyHash : null,
            Client == call.Client ? Client : null,
            Client == call.Client && User == call.User ? User : null
        );

    public bool Covers(CallPattern call) => Method == call.Method && Widen(call) == this;

    public override string ToString()
    {
        var caller =
            Client is not { } id ? "any caller"
            : id == 0 ? "scheduled work"
            : User is null ? $"the client {new ClientId(id)} and all its users"
            : User.Length == 0 ? $"the client {new ClientId(id)}"
            : $"the user {CallProblem.Sanitize(User)} of the client {new ClientId(id)}";
        return $"{Method} of {(KeyHash is null ? "any" : "one")} grain for {caller}";
    }
}

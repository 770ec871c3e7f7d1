using OrleansPbft.Core;

namespace OrleansPbft.Links;

/// <summary>
/// Limits how often each client of a port may repeat a request or send one that is refused, over all its connections
/// together. Thread-safe.
/// </summary>
/// <remarks>
/// A refused request costs a verification and an answer, and a repeated one costs an answer. A client that waits as it
/// is told rarely does either. A client that does not wait would take processor time from the others.
/// </remarks>
/// <param name="refusalsPerSecond">How many requests per second may be refused or repeated.</param>
/// <param name="maxClients">The most clients that are remembered.</param>
/// <param name="time">The clock.</param>
internal sealed class ClientRateLimiter(int refusalsPerSecond, int maxClients, TimeProvider time)
{
    private const int MaxRecent = 65_536;

    private readonly KeyedRateLimit<ClientId> _refusals = new(refusalsPerSecond, maxClients, time);

    // Recent signatures, at the index given by their first bytes.
    private readonly ulong[] _recent = new ulong[MaxRecent];

    /// <summary>True if the client is over the limit, so that its request is ignored.</summary>
    public bool IsHeldBack(ClientId client) => _refusals.WaitOf(client) > TimeSpan.Zero;

    /// <summary>Notes that a request of the client was refused or repeated.</summary>
    public void Charge(ClientId client) => _refusals.Charge(client);

    /// <summary>Remembers a signature, and says whether it came lately.</summary>
    public bool IsRepeated(ReadOnlySpan<byte> signature)
    {
        if (signature.Length < sizeof(ulong))
            return false;
        var mark = BitConverter.ToUInt64(signature);
        return Interlocked.Exchange(ref _recent[mark % MaxRecent], mark) == mark;
    }
}

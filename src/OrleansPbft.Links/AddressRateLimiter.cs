namespace OrleansPbft.Links;

/// <summary>
/// Slows down addresses whose connections had to be closed: beyond a number of these per second, the address waits
/// before its next connection is served. Thread-safe.
/// </summary>
/// <remarks>
/// A new connection costs the silo a handshake, which is more work than the garbage that got the last one closed. Other
/// addresses never wait. Everybody behind one address shares the wait, but nobody is refused. As with
/// <see cref="ConnectionPlaces"/>, a listed client that has proven its key counts by itself, and a whole IPv6 network
/// counts as one address.
/// </remarks>
internal sealed class AddressRateLimiter(int perSecond, TimeProvider time)
{
    /// <summary>The most addresses that are remembered.</summary>
    public const int MaxAddresses = 4096;

    private readonly KeyedRateLimit<object> _limit = new(perSecond, MaxAddresses, time);

    /// <summary>Notes that a connection of this owner had to be closed.</summary>
    public void Charge(object owner) => _limit.Charge(owner);

    /// <summary>How long the owner's next connection has to wait. Zero for most.</summary>
    public TimeSpan WaitOf(object owner) => _limit.WaitOf(owner);
}

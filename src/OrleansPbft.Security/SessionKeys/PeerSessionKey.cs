namespace OrleansPbft.Security;

/// <summary>A session key that another replica or client has announced.</summary>
/// <param name="envelope">
/// The signed announcement as received. If the sender later announces a lower generation, this envelope is sent back to
/// it as proof of the higher generation.
/// </param>
internal sealed class PeerSessionKey(long generation, PublicKey publicKey, byte[] envelope)
{
    public long Generation { get; } = generation;

    public PublicKey PublicKey { get; } = publicKey;

    public byte[] Envelope { get; } = envelope;

    /// <summary>
    /// When the key expires, by the monotonic clock. The time is set when a newer key of the same party is accepted.
    /// </summary>
    public long EndsAt { get; set; } = long.MaxValue;

    /// <summary>
    /// Our session key under which this key's holder last sent a valid MAC, and which the holder therefore knows. Null
    /// if no MAC has arrived yet.
    /// </summary>
    public OwnSessionKey? Confirmed { get; set; }
}

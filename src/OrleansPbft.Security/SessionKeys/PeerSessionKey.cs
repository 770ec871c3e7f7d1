namespace OrleansPbft.Security;

/// <summary>A session key that another party has announced.</summary>
/// <param name="envelope">
/// The announcement as it came. It is shown to its sender if the sender has forgotten it.
/// </param>
internal sealed class PeerSessionKey(long generation, PublicKey publicKey, byte[] envelope)
{
    public long Generation { get; } = generation;

    public PublicKey PublicKey { get; } = publicKey;

    public byte[] Envelope { get; } = envelope;

    /// <summary>When the key ends, by the monotonic clock: a while after a newer one was accepted.</summary>
    public long EndsAt { get; set; } = long.MaxValue;

    /// <summary>The key of ours that its holder last proved to know, by a MAC; null if none.</summary>
    public OwnSessionKey? Confirmed { get; set; }
}

using System.Buffers.Binary;

namespace OrleansPbft.Node;

/// <summary>
/// Records the messages of one kind, such as PREPARE, for the diagram of one sequence number, view change or
/// checkpoint: what the replica itself sent, and what its peers sent.
/// </summary>
/// <param name="replicas">The number of replicas; 0 if no messages are recorded.</param>
internal sealed class MessageExchange(int replicas)
{
    /// <summary>What the replica itself sent to all others.</summary>
    public SentMessage Own;

    /// <summary>The message that this replica received from each replica, indexed by sender.</summary>
    public ReceivedMessage[] Peers { get; private init; } = new ReceivedMessage[replicas];

    public void Clear()
    {
        Own = default;
        Array.Clear(Peers);
    }

    public MessageExchange Copy() => new(0) { Own = Own, Peers = [.. Peers] };
}

/// <summary>A message that a replica sent to all others. Times are in microseconds since 1970; 0 means never.</summary>
internal struct SentMessage
{
    /// <summary>When the message was sent, or would have been sent without an injected fault.</summary>
    public long At;

    public long View;

    /// <summary>The first bytes of the digest in the message, or a hash of the message's content.</summary>
    public ulong Content;

    /// <summary>When the message was first broadcast again.</summary>
    public long ResentAt;

    /// <summary>
    /// Records a broadcast. The first broadcast sets <see cref="At"/>, until a message of a later view replaces the
    /// record.
    /// </summary>
    public void OnSent(long at, long view, ulong content)
    {
        if (At == 0 || view > View)
        {
            At = at;
            View = view;
            Content = content;
            ResentAt = 0;
        }
        else if (view == View && ResentAt == 0)
        {
            ResentAt = at;
        }
    }
}

/// <summary>A message of one peer, as its receiver saw it. Times are in microseconds since 1970; 0 means never.</summary>
internal struct ReceivedMessage
{
    /// <summary>When the message first arrived.</summary>
    public long At;

    public long View;

    /// <summary>The first bytes of the digest in the message, or a hash of the message's content.</summary>
    public ulong Content;

    /// <summary>
    /// When this replica first retransmitted a message of this kind to that peer: its own message, or a copy of the
    /// primary's PRE-PREPARE.
    /// </summary>
    public long ResentAt;

    /// <summary>The replica that delivered the message: its sender, or a replica that forwarded it.</summary>
    public int From;

    /// <summary>True if the peer also sent a different message in the same view.</summary>
    public bool Contradicts;

    /// <summary>
    /// Records an arrival. Only the first message of the latest view is kept. A Byzantine peer affects only its own
    /// entry.
    /// </summary>
    public void OnArrived(long at, long view, ulong content, int from)
    {
        if (At != 0 && View == view)
            Contradicts |= Content != content;
        if (At != 0 && View >= view)
            return;
        At = at;
        View = view;
        Content = content;
        From = from;
        Contradicts = false;
    }

    /// <summary>Records that this replica sent a message to the peer again.</summary>
    public void OnResent(long at)
    {
        if (ResentAt == 0)
            ResentAt = at;
    }
}

/// <summary>
/// The first eight bytes of a digest. They are enough for people to tell digests apart, and take a quarter of the
/// memory.
/// </summary>
internal static class DigestStart
{
    public static ulong Of(Digest digest)
    {
        Span<byte> bytes = stackalloc byte[Digest.Bytes];
        digest.CopyTo(bytes);
        return BinaryPrimitives.ReadUInt64BigEndian(bytes);
    }

    /// <summary>Eight hexadecimal digits, as <see cref="Digest.ToString"/> writes them; null if the digest is not known.</summary>
    public static string? Show(ulong start) => start == 0 ? null : $"{start >> 32:x8}";
}

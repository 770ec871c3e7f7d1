namespace OrleansPbft.Core;

/// <summary>The actions that a <see cref="ClientSession"/> can ask of its host.</summary>
internal enum ClientEffectKind : byte
{
    None = 0,

    /// <summary>Send the signed request with <see cref="ClientEffect.Number"/> to <see cref="ClientEffect.To"/>.</summary>
    Send,

    /// <summary>
    /// Take <see cref="ClientEffect.Accepted"/> as the final answer to the request with
    /// <see cref="ClientEffect.Number"/>.
    /// </summary>
    Complete,

    /// <summary>
    /// Call <see cref="ClientSession.Tick"/> at <see cref="ClientEffect.At"/> or soon after. This replaces any earlier
    /// wake-up request.
    /// </summary>
    WakeAt,
}

/// <summary>A reply that f + 1 distinct replicas sent. At least one is correct, so the reply is final.</summary>
internal sealed record AcceptedReply(Reply Reply, ReplicaSet Agreed);

/// <summary>One action that a client's host must perform.</summary>
internal readonly record struct ClientEffect(
    ClientEffectKind Kind,
    long Number,
    ReplicaSet To,
    AcceptedReply? Accepted,
    Instant At
)
{
    public static ClientEffect Send(long number, ReplicaSet to) =>
        new(ClientEffectKind.Send, number, to, null, default);

    public static ClientEffect Complete(long number, AcceptedReply accepted) =>
        new(ClientEffectKind.Complete, number, accepted.Agreed, accepted, default);

    public static ClientEffect WakeAt(Instant at) => new(ClientEffectKind.WakeAt, 0, default, null, at);
}

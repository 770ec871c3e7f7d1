using OrleansPbft.Core;
using OrleansPbft.Node;

namespace OrleansPbft.Server;

/// <summary>
/// An encoded message on its way between grains, with its origin and trace. Nothing here is verified yet, so
/// nothing here is trusted.
/// </summary>
/// <remarks>
/// Whoever makes one must not change <see cref="Bytes"/> afterwards: all destinations in a process share them.
/// </remarks>
[GenerateSerializer(IncludePrimaryConstructorParameters = false)]
[Immutable]
[Alias("OrleansPbft.Envelope")]
internal readonly struct Envelope(
    ReadOnlyMemory<byte> bytes,
    int origin,
    string? traceParent = null,
    IMessage? verified = null
)
{
    /// <summary>The <see cref="Origin"/> of envelopes that come from clients.</summary>
    public const int FromClients = -1;

    /// <summary>A whole envelope, as docs/reference/wire-format.md describes it.</summary>
    [Id(0)]
    public ReadOnlyMemory<byte> Bytes { get; init; } = bytes;

    /// <summary>
    /// Who delivered it, as the transport knows it: a replica's id, or <see cref="FromClients"/>. Each origin has a
    /// queue limit of its own. Who <em>authenticated</em> the envelope is in the bytes.
    /// </summary>
    [Id(1)]
    public int Origin { get; init; } = origin;

    /// <summary>
    /// The W3C trace context that it belongs to; null for none. It is not signed, so it is only a hint for tracing.
    /// </summary>
    [Id(2)]
    public string? TraceParent { get; init; } = traceParent;

    /// <summary>
    /// What the bytes say, if this process has verified them for the receiving replica; else null. It is never
    /// serialized, so no other process decides what a replica believes.
    /// </summary>
    [field: NonSerialized]
    public IMessage? Verified { get; } = verified;

    public IncomingEnvelope ToIncoming() => new(Bytes, Origin, TraceParent, Verified);
}

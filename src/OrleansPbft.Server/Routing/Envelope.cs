namespace OrleansPbft.Server;

/// <summary>
/// An encoded message on its way between grains, with its origin and trace context. The receiver must verify the bytes,
/// unless <see cref="Verified"/> is set.
/// </summary>
/// <remarks>
/// The sender must not modify <see cref="Bytes"/> afterwards, because all receivers in a process share the same memory.
/// </remarks>
[GenerateSerializer(IncludePrimaryConstructorParameters = false)]
[Immutable]
[Alias("OrleansPbft.Envelope")]
internal struct Envelope(
    ReadOnlyMemory<byte> bytes,
    int origin,
    ActivityContext trace = default,
    IMessage? verified = null
)
{
    public const int FromClients = -1;

    // Boxed, because Orleans allocates room for each envelope, and few have a context.
    [NonSerialized]
    private StrongBox<ActivityContext>? _trace = Box(trace);

    /// <summary>A whole envelope, as docs/reference/wire-format.md describes it.</summary>
    [Id(0)]
    public ReadOnlyMemory<byte> Bytes { get; init; } = bytes;

    /// <summary>
    /// Who delivered the envelope, according to the transport: a replica's id, or <see cref="FromClients"/>. Each
    /// origin has its own queue limit. The bytes name the party that <em>authenticated</em> the envelope, which may
    /// differ.
    /// </summary>
    [Id(1)]
    public int Origin { get; init; } = origin;

    /// <summary>The envelope's W3C trace context, if any. The context is not signed, so it is only a hint for tracing.</summary>
    public readonly ActivityContext Trace => _trace?.Value ?? default;

    /// <summary>Only Orleans' serializer uses this. As on a link, the <c>tracestate</c> does not leave the process.</summary>
    [Id(2)]
    public string? TraceParent
    {
        readonly get => Trace.ToTraceParent();
        set => _trace = Box(TraceContext.Parse(value));
    }

    /// <summary>
    /// The decoded message, if this process has verified the bytes for the receiving replica; otherwise null. This
    /// property is never serialized, so no other process can make a replica skip verification.
    /// </summary>
    [field: NonSerialized]
    public IMessage? Verified { get; } = verified;

    public readonly IncomingEnvelope ToIncoming() => new(Bytes, Origin, Trace, Verified);

    private static StrongBox<ActivityContext>? Box(ActivityContext trace) => trace == default ? null : new(trace);
}

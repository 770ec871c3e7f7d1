using OrleansPbft.Core;
using OrleansPbft.Cryptography;

namespace OrleansPbft.Client;

/// <summary>What the parts of one <see cref="PbftClient"/> share.</summary>
internal sealed class ClientContext(
    ClusterInfo cluster,
    PbftClientOptions options,
    IClusterTransport transport,
    ClientMailbox mailbox,
    ClientSigner signer,
    TimeProvider time
)
{
    private readonly long _startTimestamp = time.GetTimestamp();
    private readonly Instant _startTime = ToInstant(time.GetUtcNow());

    public ProtocolOptions Protocol => cluster.Options;

    public ClusterSize Cluster => cluster.Cluster;

    public PbftClientOptions Options => options;

    public IClusterTransport Transport => transport;

    /// <summary>Shared by all clients with the same key.</summary>
    public ClientMailbox Mailbox => mailbox;

    public ClientSigner Signer => signer;

    public TimeProvider Time => time;

    /// <summary>The clock for time-outs. It never goes back, whatever happens to the wall clock.</summary>
    public Instant Now => _startTime.Plus(time.GetElapsedTime(_startTimestamp));

    /// <summary>The clock for the expiry of sessions. It goes on while the machine sleeps.</summary>
    public Instant WallTime => ToInstant(time.GetUtcNow());

    /// <summary>The size of a request's envelope, with this many operations of this many bytes in all.</summary>
    public long RequestBytes(int operations, long operationBytes) =>
        MessageEncoding.RequestEnvelopeBytes(operations, operationBytes) + signer.AuthenticatorBytes;

    private static Instant ToInstant(DateTimeOffset time) =>
        new((time - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond);
}

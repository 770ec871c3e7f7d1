namespace OrleansPbft.Client;

/// <summary>The transport, signer, options and clock that the parts of a <see cref="PbftClient"/> share during one epoch.</summary>
internal sealed class ClientContext
{
    private readonly ClientSigner _withoutMacs;

    /// <summary>
    /// Rents the <see cref="ClientMailbox"/> that receives the replies for this key. The caller must return the mailbox
    /// to the mailboxes of <paramref name="route"/>.
    /// </summary>
    public ClientContext(EpochRoute route, KeyPair keyPair, PbftClientOptions options, ClientClock clock)
    {
        Info = route.Cluster;
        Transport = route.Transport;
        Options = options;
        Clock = clock;
        Mailbox = route.Mailboxes.Rent(keyPair, usesMacs: !options.SharesKey);
        Signer = new(
            Info.Membership.Id,
            keyPair,
            Mailbox.Limits,
            sessions: options.SharesKey ? null : Mailbox.Sessions
        );
        _withoutMacs = new(Info.Membership.Id, keyPair, Mailbox.Limits);
    }

    public ClusterInfo Info { get; }

    public ProtocolOptions Protocol => Info.Options;

    public ClusterSize Cluster => Info.Size;

    public PbftClientOptions Options { get; }

    public IClientTransport Transport { get; }

    /// <summary>Receives and verifies the replies. All clients with the same key and connection share the mailbox.</summary>
    public ClientMailbox Mailbox { get; }

    public ClientSigner Signer { get; }

    public ClientClock Clock { get; }

    public TimeProvider Time => Clock.Time;

    /// <inheritdoc cref="ClientClock.Now"/>
    public Instant Now => Clock.Now;

    /// <inheritdoc cref="ClientClock.WallTime"/>
    public Instant WallTime => Clock.WallTime;

    /// <summary>The size of an encoded and authenticated request, with this many operations of this many bytes in all.</summary>
    public long RequestBytes(int operations, long operationBytes) =>
        MessageEncoding.RequestEnvelopeBytes(operations, operationBytes) + Signer.AuthenticatorBytes;

    /// <summary>
    /// Chooses whether a request gets a MAC for each replica besides its signature. A request that was sized for an
    /// epoch with fewer replicas may have no room for all MACs, and then gets only the signature.
    /// </summary>
    public ClientSigner SignerOf(ReadOnlyMemory<byte>[] operations) =>
        RequestBytes(operations.Length, operations.Sum(static operation => (long)operation.Length))
        <= Protocol.MaxRequestBytes
            ? Signer
            : _withoutMacs;
}

/// <summary>A client's monotonic clock and wall clock.</summary>
internal sealed class ClientClock(TimeProvider time)
{
    private readonly long _startTimestamp = time.GetTimestamp();
    private readonly Instant _startTime = Instant.Of(time.GetUtcNow());

    public TimeProvider Time => time;

    /// <summary>The clock for time-outs. It never goes back, whatever happens to the wall clock.</summary>
    public Instant Now => _startTime.Plus(time.GetElapsedTime(_startTimestamp));

    /// <summary>
    /// The wall clock, which determines when a session expires. This clock keeps running while the machine is
    /// suspended.
    /// </summary>
    public Instant WallTime => Instant.Of(time.GetUtcNow());
}

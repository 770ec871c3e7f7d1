namespace OrleansPbft.Core;

/// <summary>
/// The limits for everything on the wire. A decoder refuses whatever exceeds them before it allocates.
/// </summary>
internal sealed class WireLimits
{
    /// <summary>
    /// The largest view, sequence, session and request number accepted. Adding any window to it stays far from
    /// overflow.
    /// </summary>
    public const long MaxNumber = long.MaxValue / 2;

    /// <summary>
    /// The latest timestamp accepted: the end of the year 9999. The difference of two timestamps always fits a
    /// <see cref="TimeSpan"/>.
    /// </summary>
    public const long MaxTimestamp = 253_402_300_799_999_999;

    public WireLimits(ProtocolOptions options)
    {
        Replicas = options.Cluster.Replicas;
        Quorum = MinCertificateSigners = options.Cluster.Quorum;
        Start = options.Start;
        LogWindow = options.LogWindow;
        CheckpointInterval = options.CheckpointInterval;
        MaxRequestBytes = options.MaxRequestBytes;
        MaxOperationsPerRequest = options.MaxOperationsPerRequest;
        MaxBatchRequests = options.MaxBatchSize;
        MaxBatchRequestBytes = options.MaxBatchBytes;
        MaxBatchEncodingBytes =
            BatchEncoding.HeaderBytes
            + (options.MaxBatchSize * BatchEncoding.RequestHeaderBytes)
            + options.MaxBatchBytes;

        // However small MaxResultBytes is, the result of every operation can at least say that it failed.
        MaxResultsBytes = options.MaxResultBytes + OperationResults.MinBytes(options.MaxOperationsPerRequest);

        var proposal =
            EnvelopeEncoding.SignedBytes(MessageKind.PrePrepare)
            + MessageEncoding.ProposalBodyBytes
            + sizeof(uint)
            + MaxBatchEncodingBytes;
        MaxReplyBytes =
            EnvelopeEncoding.SignedBytes(MessageKind.Reply)
            + MessageEncoding.MinReplyBodyBytes
            + MaxResultsBytes
            + Digest.Bytes
            + EnvelopeEncoding.MaxBatchTagBytes;
        MaxCertificateBytes = CertificateEncoding.MaxCertificateBytes(options.Cluster);
        MaxViewChangeBodyBytes = CertificateEncoding.MaxViewChangeBytes(options.Cluster, LogWindow);
        MaxNewViewBodyBytes = CertificateEncoding.MaxNewViewBytes(options.Cluster, LogWindow);
        var newView = EnvelopeEncoding.SignedBytes(MessageKind.NewView) + MaxNewViewBodyBytes;
        var chunks = EnvelopeEncoding.SignedBytes(MessageKind.Chunks) + ChunkEncoding.MaxChunksBytes;
        MaxEnvelopeBytes = Math.Max(
            Math.Max(Math.Max(proposal, MaxReplyBytes), chunks),
            Math.Max(newView, MaxRequestBytes)
        );
    }

    /// <summary>n: replicas are 0 .. n - 1.</summary>
    public int Replicas { get; }

    /// <summary>q: how many CHECKPOINTs a certificate has.</summary>
    public int Quorum { get; }

    /// <summary>q as well, except for the journal, which does not know n.</summary>
    public int MinCertificateSigners { get; init; }

    /// <summary>The one checkpoint that needs no signatures; null for the journal, which accepts any.</summary>
    public CheckpointId? Start { get; init; }

    public int MaxCertificateBytes { get; }

    /// <summary>L: how far P and Q of a VIEW-CHANGE reach beyond h.</summary>
    public int LogWindow { get; }

    /// <summary>K: checkpoints are multiples of it.</summary>
    public int CheckpointInterval { get; }

    public int MaxViewChangeBodyBytes { get; }

    public int MaxNewViewBodyBytes { get; }

    /// <summary>The most bytes that the envelope of a REQUEST takes.</summary>
    public int MaxRequestBytes { get; }

    public int MaxOperationsPerRequest { get; }

    public int MaxBatchRequests { get; }

    /// <summary>The most bytes that the envelopes of all requests of one batch take.</summary>
    public int MaxBatchRequestBytes { get; }

    public int MaxBatchEncodingBytes { get; }

    /// <summary>The most bytes that the encoded results in a REPLY take.</summary>
    public int MaxResultsBytes { get; }

    /// <summary>The most bytes that the envelope of a REPLY takes.</summary>
    public int MaxReplyBytes { get; }

    /// <summary>The most bytes that any envelope takes. A frame that announces more is refused unread.</summary>
    public int MaxEnvelopeBytes { get; }
}

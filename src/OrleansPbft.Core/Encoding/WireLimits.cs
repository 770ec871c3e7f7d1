namespace OrleansPbft.Core;

/// <summary>The limits for everything on the wire. A decoder refuses whatever exceeds them before it allocates.</summary>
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
        MaxDraftCalls = options.MaxDraftCalls;
        MaxBatchRequestBytes = options.MaxBatchBytes;
        var endorsement =
            sizeof(uint)
            + EnvelopeEncoding.SignedBytes(MessageKind.Endorsement)
            + Endorsement.BodyBytesOf(MaxDraftCalls);
        var endorsed =
            options.MaxDraftBytes
            + BatchOutcome.MinBytes
            + options.MaxBatchOutcomeBytes
            + (MaxDraftCalls * sizeof(uint))
            + (Verdict.NeededToFail(options.Cluster) * endorsement);
        MaxBatchEncodingBytes =
            BatchEncoding.HeaderBytes
            + (options.MaxBatchSize * BatchEncoding.RequestHeaderBytes)
            + Math.Max(options.MaxBatchBytes, endorsed);

        MaxResultsBytes = options.MaxReplyResultBytes;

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

    /// <summary>The number of replicas, n. Their indexes are 0 to n - 1.</summary>
    public int Replicas { get; }

    /// <summary>The size of a quorum, which is the number of CHECKPOINTs in a certificate.</summary>
    public int Quorum { get; }

    /// <summary>
    /// The fewest CHECKPOINTs that a certificate may have. It equals <see cref="Quorum"/>, except for the journal's
    /// reader, which does not know the cluster's size.
    /// </summary>
    public int MinCertificateSigners { get; init; }

    /// <summary>
    /// The checkpoint from which the current epoch started. All replicas know it, so it is the only checkpoint that
    /// needs no signatures. Null for the journal's reader, which accepts any unsigned checkpoint.
    /// </summary>
    public CheckpointId? Start { get; init; }

    public int MaxCertificateBytes { get; }

    /// <summary>How far the entries of a VIEW-CHANGE may reach beyond its stable checkpoint.</summary>
    public int LogWindow { get; }

    /// <summary>The sequence number of every checkpoint is a multiple of this interval.</summary>
    public int CheckpointInterval { get; }

    public int MaxViewChangeBodyBytes { get; }

    public int MaxNewViewBodyBytes { get; }

    public int MaxRequestBytes { get; }

    public int MaxOperationsPerRequest { get; }

    public int MaxBatchRequests { get; }

    /// <inheritdoc cref="ProtocolOptions.MaxDraftCalls"/>
    public int MaxDraftCalls { get; }

    /// <summary>The most bytes that the envelopes of all requests of one batch take.</summary>
    public int MaxBatchRequestBytes { get; }

    public int MaxBatchEncodingBytes { get; }

    /// <summary>The most bytes that the encoded results in a REPLY take.</summary>
    public int MaxResultsBytes { get; }

    public int MaxReplyBytes { get; }

    /// <summary>The most bytes that any envelope takes. A frame that announces more is refused unread.</summary>
    public int MaxEnvelopeBytes { get; }
}

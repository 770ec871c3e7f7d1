namespace OrleansPbft.Core;

/// <summary>The limits for everything on the wire. A decoder refuses whatever exceeds them before it allocates.</summary>
internal sealed class WireLimits
{
    /// <summary>The largest view, sequence, session and request number accepted. Adding any window to it stays far from overflow.</summary>
    public const long NumberMax = long.MaxValue / 2;

    /// <summary>The latest timestamp accepted: the end of the year 9999. The difference of two timestamps always fits a <see cref="TimeSpan"/>.</summary>
    public const long TimestampMax = 253_402_300_799_999_999;

    /// <summary>Takes the limits from a cluster's options.</summary>
    public WireLimits(ProtocolOptions options)
    {
        Replicas = options.Cluster.Replicas;
        Quorum = MinCertificateSigners = options.Cluster.Quorum;
        LogWindow = options.LogWindow;
        CheckpointInterval = options.CheckpointInterval;
        RequestBytesMax = options.RequestBytesMax;
        OperationsMax = options.OperationsMax;
        BatchRequestsMax = options.BatchMax;
        BatchRequestBytesMax = options.BatchBytesMax;
        BatchEncodingBytesMax = BatchEncoding.HeaderBytes + (options.BatchMax * BatchEncoding.RequestHeaderBytes) + options.BatchBytesMax;

        // However small ResultBytesMax is, the result of every operation can at least say that it failed.
        ResultsBytesMax = options.ResultBytesMax + OperationResults.BytesMin(options.OperationsMax);

        var proposal = EnvelopeEncoding.SignedBytes(MessageKind.PrePrepare) + MessageEncoding.ProposalBodyBytes + sizeof(uint) + BatchEncodingBytesMax;
        ReplyBytesMax = EnvelopeEncoding.SignedBytes(MessageKind.Reply) + MessageEncoding.ReplyBodyBytesMin + ResultsBytesMax + Digest.Bytes
            + EnvelopeEncoding.BatchSealBytesMax;
        CertificateBytesMax = ProofEncoding.MaxCertificateBytes(options.Cluster);
        ViewChangeBodyBytesMax = ProofEncoding.MaxViewChangeBytes(options.Cluster, LogWindow);
        NewViewBodyBytesMax = ProofEncoding.MaxNewViewBytes(options.Cluster, LogWindow);
        var newView = EnvelopeEncoding.SignedBytes(MessageKind.NewView) + NewViewBodyBytesMax;
        ChunkBytesMax = StateSnapshot.ChunkBytesMax(options);
        ChunksBodyBytesMax = ChunkEncoding.ChunksBytesMax(ChunkBytesMax);
        var chunks = EnvelopeEncoding.SignedBytes(MessageKind.Chunks) + ChunksBodyBytesMax;
        EnvelopeBytesMax = Math.Max(Math.Max(Math.Max(proposal, ReplyBytesMax), chunks), Math.Max(newView, RequestBytesMax));
    }

    /// <summary>n: replicas are 0 .. n - 1.</summary>
    public int Replicas { get; }

    /// <summary>q: how many CHECKPOINTs a certificate has.</summary>
    public int Quorum { get; }

    /// <summary>q as well, except for a reader of trusted bytes that does not know n.</summary>
    public int MinCertificateSigners { get; init; }

    /// <summary>The most bytes that a checkpoint certificate takes.</summary>
    public int CertificateBytesMax { get; }

    /// <summary>L: how far P and Q of a VIEW-CHANGE reach beyond h.</summary>
    public int LogWindow { get; }

    /// <summary>K: checkpoints are multiples of it.</summary>
    public int CheckpointInterval { get; }

    /// <summary>The most bytes that a VIEW-CHANGE body takes.</summary>
    public int ViewChangeBodyBytesMax { get; }

    /// <summary>The most bytes that a NEW-VIEW body takes.</summary>
    public int NewViewBodyBytesMax { get; }

    /// <summary>The most bytes that one chunk of the state takes.</summary>
    public int ChunkBytesMax { get; }

    /// <summary>The most bytes that a CHUNKS body takes.</summary>
    public int ChunksBodyBytesMax { get; }

    /// <summary>The most bytes that the envelope of a REQUEST takes.</summary>
    public int RequestBytesMax { get; }

    /// <summary>The most operations a REQUEST bundles.</summary>
    public int OperationsMax { get; }

    /// <summary>The most requests a batch holds.</summary>
    public int BatchRequestsMax { get; }

    /// <summary>The most bytes that the envelopes of all requests of one batch take.</summary>
    public int BatchRequestBytesMax { get; }

    /// <summary>The most bytes that the encoding of a batch takes.</summary>
    public int BatchEncodingBytesMax { get; }

    /// <summary>The most bytes that the encoded results in a REPLY take.</summary>
    public int ResultsBytesMax { get; }

    /// <summary>The most bytes that the envelope of a REPLY takes.</summary>
    public int ReplyBytesMax { get; }

    /// <summary>The most bytes that any envelope takes. A frame that announces more is refused unread.</summary>
    public int EnvelopeBytesMax { get; }
}

namespace OrleansPbft;

/// <summary>Everything about the protocol that can be configured. All replicas of a cluster must have the same options.</summary>
/// <remarks>Setting a property never throws. The limits are checked together before a replica starts.</remarks>
/// <example>
/// <code>
/// var options = new ProtocolOptions { Cluster = new ClusterSize(4) };
/// var forSlowLinks = options with { RequestTimeout = TimeSpan.FromSeconds(5) };
/// </code>
/// </example>
internal sealed record ProtocolOptions
{
    internal const int DefaultCallIdRetentionSeconds = 86_400;
    internal const int DefaultRangeBytes = 4 << 20;
    internal const int DefaultMinHistoryBytes = 1 << 20;

    /// <summary>The number of replicas, and the quorum sizes that follow from it.</summary>
    public required ClusterSize Cluster { get; init; }

    /// <summary>The number of batches between two checkpoints (the paper's K).</summary>
    /// <value>128 by default; 1 to 65,536, and at most half of <see cref="LogWindow"/>.</value>
    public int CheckpointInterval { get; set; } = 128;

    /// <summary>For how many sequence numbers beyond the last stable checkpoint a replica votes (the paper's L).</summary>
    /// <value>
    /// 256 by default; at most 16,384. It is at least twice <see cref="CheckpointInterval"/>, so that the primary need
    /// not pause while a checkpoint becomes stable.
    /// </value>
    public int LogWindow { get; set; } = 256;

    /// <summary>The most requests in one batch.</summary>
    /// <value>512 by default; 1 to 65,535.</value>
    public int MaxBatchSize { get; set; } = 512;

    /// <summary>
    /// The most bytes in one batch. On slow links the primary makes smaller batches. The changes of a grain call may
    /// take three quarters of this size.
    /// </summary>
    /// <remarks>A single request always fits.</remarks>
    /// <value>1 MiB by default; <see cref="MaxRequestBytes"/> to 128 MiB.</value>
    public int MaxBatchBytes { get; set; } = 1 << 20;

    /// <summary>The longest wait for a batch to fill. Grain calls also wait for the batch before theirs.</summary>
    /// <remarks>The primary waits that long only while the requests of many clients stream in.</remarks>
    /// <value>25 ms by default; 0 to 1 s.</value>
    public TimeSpan MaxBatchDelay { get; set; } = TimeSpan.FromMilliseconds(25);

    /// <summary>How many proposals may be outstanding (proposed and not yet executed) before the primary waits.</summary>
    /// <value>4 by default; 1 to <see cref="LogWindow"/>.</value>
    public int Pipeline { get; set; } = 4;

    /// <summary>The most concurrent sessions. One client may use a quarter of them, or of its share.</summary>
    /// <remarks>
    /// A session is a numbered series of one client's requests, by which replicas detect duplicates. It lasts two
    /// minutes, and is remembered for five more. One client may have a quarter of the sessions. If the cluster admits
    /// only listed clients, the sessions are first divided equally among the clients that its configuration file names,
    /// and one client may have a quarter of such a share. Beyond these limits, a request that needs a new session waits
    /// until an old session is forgotten.
    /// </remarks>
    /// <value>262,144 by default; 1 to 1,000,000.</value>
    public int MaxSessions { get; set; } = 262_144;

    /// <summary>How many requests of one session may be in flight, and how many of its results are kept.</summary>
    /// <value>64 by default; 1 to 1,024.</value>
    public int SessionWindow { get; set; } = 64;

    /// <summary>
    /// The most bytes of results kept for one session; all sessions together keep at most 32 times as much. A client
    /// has at most this value / (2 × <c>MaxResultBytes</c>) shared requests in flight.
    /// </summary>
    /// <remarks>Beyond a session's limit, its oldest results are dropped.</remarks>
    /// <value>8 MiB by default; twice <see cref="MaxResultBytes"/> to 256 MiB.</value>
    public int MaxSessionReplyBytes { get; set; } = 8 << 20;

    /// <summary>The most operations in one request.</summary>
    /// <value>1,024 by default; 1 to 65,535.</value>
    public int MaxOperationsPerRequest { get; set; } = 1024;

    /// <summary>The most bytes of one request, including its header and signature.</summary>
    /// <value>256 KiB by default; 1 KiB to 64 MiB.</value>
    public int MaxRequestBytes { get; set; } = 256 << 10;

    /// <summary>
    /// The most bytes of one result, with its header. A reply can have twice as much. Replicated grains need at least
    /// the default.
    /// </summary>
    /// <remarks>
    /// A request begins no further operation once its results together exceed this size, so a reply can have twice as
    /// much.
    /// </remarks>
    /// <value>
    /// 128 KiB by default; 1 KiB to 64 MiB. It must leave 5 bytes for each of <see cref="MaxOperationsPerRequest"/>
    /// results, plus 4 bytes, or 12 with a ledger.
    /// </value>
    public int MaxResultBytes { get; set; } = 128 << 10;

    /// <summary>
    /// The quota of the state, in MiB of keys and values, plus 14 bytes for each key. Once all services together have
    /// this size, the key-value store refuses to grow, and grains take only reads and calls of <c>[AllowWhenFull]</c>
    /// methods. The quota is checked when a batch begins, so one batch may exceed it.
    /// </summary>
    /// <value>8,192 by default; 1 or more.</value>
    public int MaxStateMiB { get; set; } = 8192;

    /// <summary>
    /// What each member of a federation may add to the state; 0 for equal shares of the quota (see
    /// <c>pbft docs storage</c>).
    /// </summary>
    /// <remarks>All keys that a member names or lists count. A member at this limit finds the state full.</remarks>
    /// <value>
    /// 0 by default, for equal shares of <see cref="MaxStateMiB"/>. With a larger limit than that, some members
    /// together can use up the others' quota.
    /// </value>
    public int MaxMemberMiB { get; set; }

    /// <summary>
    /// How many MiB of the ledger each replica retains (see <c>pbft docs receipts</c>). The ledger is a tamper-evident log
    /// with an entry for each recorded operation. The oldest entries beyond that size are dropped. The ledger cannot be
    /// turned on or off after the cluster was founded.
    /// </summary>
    /// <value>0 by default, for no ledger; or 1 or more.</value>
    public int LedgerMiB { get; set; }

    /// <summary>
    /// For how many seconds a grain call with an id can be repeated without running again. The stored ids
    /// count against <see cref="MaxStateMiB"/>. A change applies to later calls. Signed calls always keep their ids for a day.
    /// </summary>
    /// <value>86,400 (a day) by default; 60 or more.</value>
    public int CallIdRetentionSeconds { get; set; } = DefaultCallIdRetentionSeconds;

    /// <summary>The version of the messages, records and results that the cluster uses (see <c>pbft docs compatibility</c>).</summary>
    /// <remarks>
    /// Until this version is raised, a newer release of OrleansPbft behaves like the older release, so an upgrade can
    /// be rolled back.
    /// </remarks>
    /// <value>By default the newest that this build has.</value>
    public int FormatVersion { get; set; } = FormatVersions.Newest;

    /// <summary>How many requests may wait at one replica before it answers Busy.</summary>
    /// <value>4,096 by default; 1 to 1,000,000.</value>
    public int MaxPendingRequests { get; set; } = 4096;

    /// <summary>The most bytes of requests that may wait at one replica before it answers Busy.</summary>
    /// <value>16 MiB by default; at least <see cref="MaxRequestBytes"/>.</value>
    public int MaxPendingBytes { get; set; } = 16 << 20;

    /// <summary>How long a Busy answer tells the client to wait.</summary>
    /// <value>50 ms by default; above 0, and at most 1 min.</value>
    public TimeSpan BusyRetryAfter { get; set; } = TimeSpan.FromMilliseconds(50);

    /// <summary>How long a replica lets a request wait, with nothing at all being executed, before it suspects the primary.</summary>
    /// <value>2 s by default; above <see cref="MaxBatchDelay"/>, and at most 1 h.</value>
    public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How long a replica without progress waits before it asks its peers to resend lost messages. The wait grows up to
    /// 16 times this value while batches are slow or nothing is executed.
    /// </summary>
    /// <value>250 ms by default; above 0, and at most 1 min.</value>
    public TimeSpan StatusInterval { get; set; } = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// How soon an idle replica broadcasts its progress, so that a replica that missed the last messages notices. The
    /// interval doubles while the replica stays idle, up to 16 times this value.
    /// </summary>
    /// <value>1 s by default; <see cref="StatusInterval"/> to 1 h.</value>
    public TimeSpan HeartbeatInterval { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long the primary may be silent while a request waits. Raise it at all replicas if your network or machines
    /// stall for longer than half a second.
    /// </summary>
    /// <remarks>
    /// A primary sends a heartbeat after a third of that time, or after two thirds while it is idle. The time-out
    /// doubles with every view without progress.
    /// </remarks>
    /// <value>750 ms by default; 30 ms to 1 h.</value>
    public TimeSpan SilenceTimeout { get; set; } = TimeSpan.FromMilliseconds(750);

    /// <summary>How long a new view may take to begin and make progress. It doubles with each view without progress.</summary>
    /// <remarks>The time counts once a quorum has left the old view. Progress resets the time-out.</remarks>
    /// <value>2 s by default; above 0, and at most <see cref="MaxViewChangeTimeout"/>.</value>
    public TimeSpan ViewChangeTimeout { get; set; } = TimeSpan.FromSeconds(2);

    /// <summary>The limit up to which <see cref="ViewChangeTimeout"/> doubles.</summary>
    /// <remarks>After any outage, the cluster commits again within twice this time once the network works.</remarks>
    /// <value>30 s by default; <see cref="ViewChangeTimeout"/> to 1 h.</value>
    public TimeSpan MaxViewChangeTimeout { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// How long a primary leads a busy cluster before the next replica takes over. Use at least 50 one-way delays (see
    /// <c>pbft docs sizing</c>). Faulty primaries can censor a request for f terms, so keep f terms below the
    /// clients' time-out.
    /// </summary>
    /// <remarks>
    /// A slow or censoring primary does harm for at most one term at a time. After a whole term without requests the
    /// term begins again, so an idle cluster keeps its primary. A grain call that is running at the end of a term is
    /// finished first.
    /// </remarks>
    /// <value>5 s by default; 100 ms to 1 day.</value>
    public TimeSpan PrimaryTerm { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>How far a proposed timestamp may be from a backup's clock, in either direction.</summary>
    /// <value>30 s by default; above 0, at most 1 h.</value>
    public TimeSpan MaxTimestampSkew { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// A <see cref="StateRange"/> is split when its <see cref="StateRange.Weight"/> (bytes plus a fixed cost for each
    /// key) exceeds this limit. All replicas must use the same value, so only tests lower it.
    /// </summary>
    internal int RangeBytes { get; init; } = DefaultRangeBytes;

    /// <summary>How many bytes the <see cref="ChangeSetLog"/> may take, however small the state is. Only tests lower it.</summary>
    internal int MinHistoryBytes { get; init; } = DefaultMinHistoryBytes;

    /// <summary>How many look-ups make a job of the <see cref="Prefetcher"/> worth its start. Only tests lower it.</summary>
    internal int MinPrefetchedRows { get; init; } = 64;

    /// <summary>A draft with this many grain calls is first sent to only f + 1 replicas. Only tests lower it.</summary>
    internal int LargeDraftCalls { get; init; } = 8;

    /// <summary>How many bytes a replica puts into one answer of a state transfer. Only tests lower it.</summary>
    internal int ChunkBytes { get; init; } = Chunks.MaxBytes;

    /// <summary>
    /// The limit on the state's changes since the last checkpoint, in bytes plus a fixed cost for each key. Once it is
    /// reached, requests are deferred until after the next checkpoint. That bounds the memory of the changes. All
    /// replicas must use the same value, so only tests lower it.
    /// </summary>
    internal int MaxChangedWeight { get; init; } = 24 << 20;

    /// <summary>
    /// <see cref="MaxChangedWeight"/> is checked only when a batch begins. This higher limit is checked before each
    /// request, and defers the rest of the batch.
    /// </summary>
    internal long MaxChangedWeightInBatch => MaxChangedWeight + (MaxChangedWeight / 4L);

    /// <summary>
    /// A client can request a checkpoint, which an idle primary reaches by proposing empty batches. The primary then
    /// waits this long before it does so again, to limit the cost of such requests.
    /// </summary>
    internal TimeSpan CheckpointRequestPause => 2 * RequestTimeout;

    /// <summary>The time in which each replica of a busy cluster has one term.</summary>
    internal TimeSpan Rotation => Cluster.Replicas * PrimaryTerm;

    /// <summary>The <see cref="MaxBatchBytes"/> that the manual and the doctor advise for distant members.</summary>
    internal const int DistantBatchBytes = 8 << 20;

    /// <summary>The <see cref="MaxBatchSize"/> that goes with <see cref="DistantBatchBytes"/>.</summary>
    internal const int DistantBatchSize = 5120;

    internal long MaxStateBytes => (long)MaxStateMiB << 20;

    /// <summary>The most bytes of the requests in a batch with grain calls. A single request always fits.</summary>
    internal int MaxDraftBytes => Math.Max(MaxRequestBytes, MaxBatchBytes / 4);

    /// <summary>The most calls that are tried in one batch, and so the most digests in an endorsement.</summary>
    internal int MaxDraftCalls => Math.Max(MaxOperationsPerRequest, MaxBatchSize);

    /// <summary>The steps after which a trial skips a client's further calls. They grow with the calls of a draft.</summary>
    internal long MaxClientSteps => (long)MaxClientWork * Math.Max(MaxDraftCalls, 1024) / 1024;

    /// <summary>The most bytes of one <see cref="CallOutcome"/>. The largest result always fits.</summary>
    internal int MaxOutcomeBytes => Math.Max(MaxBatchBytes / 4 * 3, 2 * MaxResultBytes);

    /// <summary>The most bytes of a batch's outcomes. A call begins only while the largest outcome would still fit.</summary>
    internal int MaxBatchOutcomeBytes => MaxOutcomeBytes + (MaxBatchBytes / 4);

    /// <summary>The most bytes of one result without the headers that its reply needs.</summary>
    internal int MaxResultDataBytes =>
        MaxResultBytes - OperationResults.MinBytes(1) - (LedgerMiB > 0 ? OperationResults.LedgerIndexBytes : 0);

    /// <summary>The most bytes of a reply's results: see <see cref="OperationResultsBuilder"/>.</summary>
    internal int MaxReplyResultBytes => 2 * MaxResultBytes;

    /// <summary>
    /// Limits the memory of a <see cref="Trial"/>. Once its changed rows occupy this many bytes, including a fixed cost
    /// for each key, the trial skips its remaining calls.
    /// </summary>
    internal long MaxTrialWeight => MaxChangedWeightInBatch - MaxChangedWeight;

    internal long LedgerBytes => (long)LedgerMiB << 20;

    /// <summary>
    /// The checkpoint at which the current epoch starts, which in a new cluster is the empty state. Users do not
    /// configure it.
    /// </summary>
    internal CheckpointId Start { get; init; }

    /// <summary>
    /// How much <see cref="Work"/> one client's requests may cause in a batch before the rest are deferred. It is part
    /// of the protocol. Only the simulator lowers it, so that small requests reach the limit.
    /// </summary>
    internal int MaxClientWork { get; init; } = Work.OfClientInBatch;

    /// <summary>
    /// How far ahead of the agreed time a session may expire. It is part of the protocol. Only the simulator lowers it.
    /// </summary>
    internal TimeSpan MaxSessionLifetime { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>
    /// Lists every contradiction in these options, as sentences for the person who set them. Empty if there is none.
    /// </summary>
    internal IReadOnlyList<string> Problems()
    {
        var problems = ErrorsOfAgreedOptions().ConvertAll(static error => error.ToString());
        Require(
            MaxBatchDelay >= TimeSpan.Zero && MaxBatchDelay <= TimeSpan.FromSeconds(1),
            $"MaxBatchDelay ({MaxBatchDelay}) must be 0 to 1 s."
        );
        Require(MaxMemberMiB >= 0, $"MaxMemberMiB ({MaxMemberMiB}) must be 0, for equal shares, or more.");
        Require(LedgerMiB >= 0, $"LedgerMiB ({LedgerMiB}) must be 0, for no ledger, or more.");
        Require(
            MaxPendingRequests is >= 1 and <= 1_000_000,
            $"MaxPendingRequests ({MaxPendingRequests}) must be 1 to 1000000."
        );
        Require(
            BusyRetryAfter > TimeSpan.Zero && BusyRetryAfter <= TimeSpan.FromMinutes(1),
            $"BusyRetryAfter ({BusyRetryAfter}) must be above 0 and at most 1 min."
        );
        Require(
            RequestTimeout > MaxBatchDelay && RequestTimeout <= TimeSpan.FromHours(1),
            $"RequestTimeout ({RequestTimeout}) must be above MaxBatchDelay ({MaxBatchDelay}), and at most 1 h."
        );
        Require(
            StatusInterval > TimeSpan.Zero && StatusInterval <= TimeSpan.FromMinutes(1),
            $"StatusInterval ({StatusInterval}) must be above 0 and at most 1 min."
        );
        Require(
            HeartbeatInterval >= StatusInterval && HeartbeatInterval <= TimeSpan.FromHours(1),
            $"HeartbeatInterval ({HeartbeatInterval}) must be at least StatusInterval ({StatusInterval}), and at most 1 h."
        );
        Require(
            ViewChangeTimeout > TimeSpan.Zero && ViewChangeTimeout <= MaxViewChangeTimeout,
            $"ViewChangeTimeout ({ViewChangeTimeout}) must be above 0, and at most MaxViewChangeTimeout ({MaxViewChangeTimeout})."
        );
        Require(
            SilenceTimeout >= TimeSpan.FromMilliseconds(30) && SilenceTimeout <= TimeSpan.FromHours(1),
            $"SilenceTimeout ({SilenceTimeout}) must be 30 ms to 1 h."
        );
        Require(
            MaxViewChangeTimeout <= TimeSpan.FromHours(1),
            $"MaxViewChangeTimeout ({MaxViewChangeTimeout}) must be at most 1 h."
        );
        Require(
            PrimaryTerm >= TimeSpan.FromMilliseconds(100) && PrimaryTerm <= TimeSpan.FromDays(1),
            $"PrimaryTerm ({PrimaryTerm}) must be 100 ms to 1 day."
        );
        Require(
            MaxTimestampSkew > TimeSpan.Zero && MaxTimestampSkew <= TimeSpan.FromHours(1),
            $"MaxTimestampSkew ({MaxTimestampSkew}) must be above 0, and at most 1 h."
        );
        return problems;

        void Require(bool holds, string problem)
        {
            if (!holds)
                problems.Add(problem);
        }
    }

    /// <summary>Lists the <see cref="Problems"/> that a proposal can cause, as codes for a replicated result.</summary>
    internal List<BuiltInError> ErrorsOfAgreedOptions()
    {
        var errors = new List<BuiltInError>();
        RequireRange(nameof(CheckpointInterval), CheckpointInterval, 1, 65_536);
        if (LogWindow < 2L * CheckpointInterval || LogWindow > 16_384)
            errors.Add(new("log-window-invalid", LogWindow, CheckpointInterval, 16_384));
        RequireRange(nameof(MaxBatchSize), MaxBatchSize, 1, 65_535);
        if (Pipeline < 1 || Pipeline > LogWindow)
            errors.Add(new("pipeline-invalid", Pipeline, LogWindow));
        RequireRange(nameof(MaxSessions), MaxSessions, 1, 1_000_000);
        RequireAtLeast(nameof(MaxStateMiB), MaxStateMiB, 1);
        RequireAtLeast(nameof(CallIdRetentionSeconds), CallIdRetentionSeconds, 60);
        RequireAtLeast(nameof(FormatVersion), FormatVersion, FormatVersions.Oldest);
        RequireRange(nameof(SessionWindow), SessionWindow, 1, 1024);
        RequireRange(nameof(MaxOperationsPerRequest), MaxOperationsPerRequest, 1, 65_535);
        RequireRange(nameof(MaxRequestBytes), MaxRequestBytes, 1024, 64 << 20);
        RequireRange(nameof(MaxResultBytes), MaxResultBytes, 1024, 64 << 20);
        if (MaxBatchBytes < MaxRequestBytes || MaxBatchBytes > (128 << 20))
            errors.Add(new("batch-bytes-invalid", MaxBatchBytes, MaxRequestBytes, 128 << 20));
        var minResultBytes =
            OperationResults.MinBytes(Math.Clamp(MaxOperationsPerRequest, 1, 65_535))
            + (LedgerMiB > 0 ? OperationResults.LedgerIndexBytes : 0);
        if (MaxResultBytes < minResultBytes)
            errors.Add(new("result-bytes-invalid", MaxResultBytes, minResultBytes, MaxOperationsPerRequest));
        if (MaxSessionReplyBytes < 2L * MaxResultBytes || MaxSessionReplyBytes > (256 << 20))
            errors.Add(new("reply-bytes-invalid", MaxSessionReplyBytes, MaxResultBytes, 256 << 20));
        if (MaxPendingBytes < MaxRequestBytes)
            errors.Add(new("pending-bytes-invalid", MaxPendingBytes, MaxRequestBytes));
        return errors;

        void RequireRange(string name, int value, int least, int most)
        {
            if (value < least || value > most)
                errors.Add(new("option-out-of-range", name, value, least, most));
        }

        void RequireAtLeast(string name, int value, int least)
        {
            if (value < least)
                errors.Add(new("option-too-small", name, value, least));
        }
    }
}

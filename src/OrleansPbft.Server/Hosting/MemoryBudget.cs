namespace OrleansPbft.Server;

/// <summary>
/// Adds up all memory that clients and peers can make a silo with one replica use
/// (docs/guides/storage.md#the-memory-budget).
/// </summary>
/// <remarks>
/// Each part enforces its own limit, and this class reads those limits. A new queue, cache or buffer that others can fill
/// needs a term here. <c>MemoryBudgetTests</c> compares the sum with the files in <c>deploy</c> and with the guide.
/// </remarks>
internal sealed class MemoryBudget(ProtocolOptions protocol, HttpOptions http, long stateCacheBytes)
{
    /// <summary>The memory of one session, including its entries in the indexes of <see cref="SessionTable"/>.</summary>
    public const int SessionBytes = 640;

    private const long KiB = 1 << 10;
    private const long MiB = 1 << 20;

    // What decoding adds to the bytes of a request: an object for the request, and a slice for each operation.
    private const int RequestBytes = 128;
    private const int OperationBytes = 16;

    // The replicated state has six tables of rows: sessions, key-value store, grains, ledger, list of clients and
    // configuration.
    private const int Tables = 6;

    // Estimates of the memory that .NET, Kestrel and OpenSSL use.
    private const long ConnectionHeapBytes = 64 * KiB;
    private const long TlsConnectionBytes = 64 * KiB;
    private const long RuntimeBytes = 160 * MiB;

    // The heap needed regardless of the settings: the garbage collector's youngest generation, Orleans, telemetry, long
    // polls, and the tables of clients' keys and signatures.
    private const long BaseHeapBytes = 160 * MiB;

    /// <summary>The parts, each with the most that it can hold.</summary>
    public IReadOnlyList<Part> Parts =>
        [
            new("the message log, and records on their way to the journal", MessageLog),
            new("drafts, and the outcomes of trials", Drafts),
            new("changed rows that are not stored yet, or a state transfer", Changes, Native: 3 * UnsavedBytes),
            new(
                "cached rows and gaps, and RocksDB's buffers and cache",
                Tables
                    * (
                        stateCacheBytes
                        + (2 * EmptyRanges.MaxBytes)
                        + KeyUpperBounds.MaxBytes
                        + (2 * QueueHeads.MaxBytes)
                    ),
                RocksDatabase.MemoryBytes
            ),
            new("the indexes of a state that fills the quota", StateBytes / 64, Native: StateBytes / 128),
            new("sessions", (long)protocol.MaxSessions * SessionBytes),
            new("waiting requests and reads", 2 * (protocol.MaxPendingBytes + DecodedBytes)),
            new("messages from and to peers, and from clients", Messages),
            new("results that are not sent yet", EffectBuffer.MaxResultBytes + EffectSender.MaxWaitingBytes),
            new("connections", Connections, (http.MaxConnections + ConnectionGuard.MaxHandshakes) * TlsConnectionBytes),
            new(
                "operations of the HTTP API",
                http.MaxOperationsInFlight * HttpApi.MaxBodyBytes(protocol.MaxRequestBytes)
            ),
            new(
                "the program, its decoded states of grains, and the call that it runs",
                BaseHeapBytes + (IGrainsModule.Deployed?.HeapBytes ?? 0),
                RuntimeBytes + GrainStack.ThreadBytes
            ),
        ];

    public long HeapBytes => Parts.Sum(static part => part.Heap);

    public long NativeBytes => Parts.Sum(static part => part.Native);

    /// <summary>The smallest memory limit for the process at which all parts fit.</summary>
    /// <remarks>
    /// Under a memory limit, .NET lets the heap grow to three quarters of the limit, even if much of the heap is
    /// garbage. So native memory must fit into the remaining quarter.
    /// </remarks>
    public long LimitBytes => Math.Max(HeapBytes * 4 / 3, NativeBytes * 4);

    private int Peers => protocol.Cluster.Replicas - 1;

    private long StateBytes => protocol.MaxStateBytes + protocol.LedgerBytes;

    /// <summary>The largest batch, with the outcomes of its grain calls and their endorsements.</summary>
    private long BatchBytes => new WireLimits(protocol).MaxBatchEncodingBytes + (protocol.MaxBatchSize * RequestBytes);

    /// <summary>
    /// The drafts that wait, and the leader's draft. Also the draft and the outcomes of three trials: the running
    /// trial, the previous trial, and the last trial on which the replicas differed. Each trial also keeps its changed
    /// rows.
    /// </summary>
    private long Drafts =>
        ((protocol.Pipeline + 2) * BatchBytes)
        + (3 * (BatchBytes + protocol.MaxBatchOutcomeBytes + protocol.MaxTrialWeight));

    private long MessageLog
    {
        get
        {
            var committed = 2L * protocol.LogWindow;
            // MaxUncommittedBatches counts five times: twice for this view, once for earlier views, and twice for
            // batches that have prepared at other replicas.
            var uncommitted = (5L * Agreement.MaxUncommittedBatches) + (ViewChange.MaxPrePrepared * protocol.Pipeline);
            var inJournalBuffers = 4L * Agreement.MaxUncommittedBatches;
            return (committed + uncommitted + inJournalBuffers) * BatchBytes;
        }
    }

    /// <summary>
    /// The state changes of all checkpoints that the message log can span. RocksDB holds them three times at worst: in
    /// a write batch, in a memtable, and in the next memtable as retained change sets, which are kept so that lagging
    /// peers can catch up.
    /// </summary>
    private long UnsavedBytes =>
        2L * protocol.LogWindow / protocol.CheckpointInterval * protocol.MaxChangedWeightInBatch;

    /// <summary>
    /// The heap for changed rows. An executing replica holds each change as a row and, briefly, in a retained
    /// change set. A replica in a state transfer instead downloads one checkpoint's changed rows from each peer, into a
    /// buffer that grows by doubling.
    /// </summary>
    private long Changes =>
        (2 * protocol.MaxChangedWeightInBatch) + (2 * Math.Max(UnsavedBytes, Peers * protocol.MaxChangedWeightInBatch));

    /// <summary>What decoding adds to a full queue of requests. An empty operation takes four bytes on the wire.</summary>
    private long DecodedBytes =>
        ((long)protocol.MaxPendingBytes / sizeof(uint) * OperationBytes) + (protocol.MaxPendingRequests * RequestBytes);

    /// <summary>
    /// The memory for queued messages: the replica's inbox and, for each peer, its
    /// connection's send queue and the piece of the state that the peer is fetching.
    /// </summary>
    private long Messages =>
        Inbox.MaxBytes(protocol)
        + DecodedBytes
        + (Peers * (new ReplicaLinkOptions().MaxQueueBytes + (2L * protocol.RangeBytes)));

    /// <summary>
    /// The heap for the connections at one address, their buffered requests and replies, and the routes of replies. A
    /// federation's silo also has connections at a second address, for its operator. A silo of an Orleans cluster
    /// instead has the client grains' queues, and routes to other silos.
    /// </summary>
    private long Connections
    {
        get
        {
            const long Routes = RequestRoutes<object>.MaxBytes;
            var oneAddress = http.MaxConnections * ConnectionHeapBytes;
            var ofKind = Math.Max(oneAddress, RelayLimits.MaxWaitingBytes + Routes);
            return oneAddress + ConnectionGuard.MaxHeldBytes + Routes + ofKind;
        }
    }

    /// <summary>Logs a warning if the heap may not grow as far as the parts allow.</summary>
    /// <param name="availableBytes">The limit of the heap, or the machine's memory if there is none.</param>
    public void WarnIfAbove(long availableBytes, ILogger log)
    {
        if (HeapBytes > availableBytes)
            log.LittleMemory(availableBytes / MiB, HeapBytes / MiB, (LimitBytes / MiB) + 1);
    }

    /// <param name="Heap">Bytes of the managed heap.</param>
    /// <param name="Native">Bytes outside the managed heap.</param>
    internal sealed record Part(string Name, long Heap, long Native = 0);
}

namespace OrleansPbft.Admin;

/// <summary>A replica's message log: the proposals and votes that it keeps above its stable checkpoint.</summary>
/// <param name="View">The view that the replica is in, or changes to.</param>
/// <param name="StableCheckpoint">The low watermark. The log has dropped all slots up to this number.</param>
/// <param name="Slots">The log's slots, sorted by sequence number.</param>
internal sealed record MessageLogDocument(int Replica, long View, long StableCheckpoint, SlotDocument[] Slots)
{
    /// <summary>Asks a silo for the log of one of the replicas that it reaches.</summary>
    /// <exception cref="PbftRefusedException">The replica does not answer there, or the caller is not the silo's operator.</exception>
    /// <exception cref="PbftConnectionException">
    /// The silo cannot be reached within 10 s, or its response is not the expected JSON document.
    /// </exception>
    public static Task<MessageLogDocument> FetchAsync(Uri endpoint, int replica, CancellationToken cancellationToken) =>
        SiloHttp.GetAsync(
            endpoint,
            $"/v1/replicas/{replica}/log",
            StatusJson.Default.MessageLogDocument,
            cancellationToken
        );
}

/// <summary>
/// The state of one sequence number in a replica's log. Only the votes of the current view are listed, by replica id.
/// </summary>
/// <param name="Phase">How far the slot has come: waiting (for a proposal), pre-prepared, prepared, committed or executed.</param>
/// <param name="Prepares">
/// The replicas that have sent a PREPARE for the batch, or for any batch while the slot is waiting.
/// </param>
/// <param name="Commits">The replicas that have sent a COMMIT for the batch, or for any batch while the slot is waiting.</param>
/// <param name="Dissenters">The replicas that have voted for a different batch.</param>
/// <param name="View">The last view in which the replica has accepted a proposal of the batch; null if it never has.</param>
/// <param name="Digest">The digest of the batch, in hexadecimal digits; null while the slot is waiting.</param>
internal sealed record SlotDocument(
    long Sequence,
    string Phase,
    int[] Prepares,
    int[] Commits,
    int[] Dissenters,
    long? View = null,
    string? Digest = null
);

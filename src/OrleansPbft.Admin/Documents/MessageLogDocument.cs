using OrleansPbft.Client;

namespace OrleansPbft.Admin;

/// <summary>A replica's message log: the proposals and votes that it keeps above its stable checkpoint.</summary>
/// <param name="View">The view that the replica is in, or changes to.</param>
/// <param name="StableCheckpoint">The low watermark. The log has dropped all slots up to this number.</param>
/// <param name="Slots">In the order of their sequence numbers.</param>
internal sealed record MessageLogDocument(int Replica, long View, long StableCheckpoint, SlotDocument[] Slots)
{
    /// <summary>Asks a silo for the log of one of the replicas that it reaches.</summary>
    /// <exception cref="PbftRefusedException">The replica does not answer there, or the caller is not the silo's operator.</exception>
    /// <exception cref="PbftConnectionException">Nobody answers there, or the answer is not this document.</exception>
    public static Task<MessageLogDocument> FetchAsync(Uri endpoint, int replica, CancellationToken cancellationToken) =>
        SiloHttp.GetAsync(
            endpoint,
            $"/v1/replicas/{replica}/log",
            StatusJson.Default.MessageLogDocument,
            cancellationToken
        );
}

/// <summary>What a replica knows of one sequence number. Votes are those of its current view, as ids of replicas.</summary>
/// <param name="Phase">How far the slot has come: waiting (for a proposal), pre-prepared, prepared, committed or executed.</param>
/// <param name="Prepares">Who has sent a PREPARE for the batch, or for any batch while the slot is waiting.</param>
/// <param name="Commits">Who has sent a COMMIT, likewise.</param>
/// <param name="Dissenters">Who has voted for another batch.</param>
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

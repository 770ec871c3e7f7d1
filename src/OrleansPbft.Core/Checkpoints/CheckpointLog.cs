namespace OrleansPbft.Core;

/// <summary>
/// The latest CHECKPOINT messages of each replica. The log holds the checkpoints of twice
/// <see cref="ProtocolOptions.LogWindow"/> sequence numbers, which is the span of the message log.
/// </summary>
/// <remarks>
/// A replica's newer CHECKPOINTs replace its older ones. So memory is bounded, and a certificate is found however far
/// ahead the other replicas are.
/// </remarks>
internal sealed class CheckpointLog(ProtocolOptions options)
{
    private readonly Checkpoint?[][] _ring =
    [
        .. Enumerable
            .Range(0, (2 * options.LogWindow / options.CheckpointInterval) + 1)
            .Select(_ => new Checkpoint?[options.Cluster.Replicas]),
    ];

    /// <summary>Returns the latest CHECKPOINT of <paramref name="sender"/> for <paramref name="sequence"/>, or null.</summary>
    public Checkpoint? Find(SequenceNumber sequence, ReplicaId sender) =>
        Row(sequence)[sender.Index] is { } checkpoint && checkpoint.Sequence == sequence ? checkpoint : null;

    /// <summary>
    /// Adds a CHECKPOINT. It replaces the sender's earlier CHECKPOINT for the same sequence number, because a replica
    /// whose state was repaired corrects its digest.
    /// </summary>
    public void Add(Checkpoint checkpoint)
    {
        ref var known = ref Row(checkpoint.Sequence)[checkpoint.Sender.Index];
        if (!(known?.Sequence > checkpoint.Sequence))
            known = checkpoint;
    }

    public void Remove(ReplicaId sender)
    {
        foreach (var row in _ring)
            row[sender.Index] = null;
    }

    /// <summary>Returns the certificate at <paramref name="sequence"/>, or null if no quorum agrees on a digest there yet.</summary>
    public CheckpointCertificate? FindCertificate(SequenceNumber sequence) =>
        ByDigest(sequence).FirstOrDefault(equal => equal.Count() >= options.Cluster.Quorum) is { } quorum
            ? new(new(sequence, quorum.Key), [.. quorum.Take(options.Cluster.Quorum)])
            : null;

    /// <summary>Returns true when so many replicas disagree at <paramref name="sequence"/> that there can be no certificate.</summary>
    /// <remarks>
    /// That takes more than n - q senders outside the largest group, and n - q is at least f. If the correct replicas
    /// agree, at most f senders are outside their group, and so outside the largest. So f liars cannot feign a split.
    /// </remarks>
    public bool IsSplit(SequenceNumber sequence)
    {
        var dissenting = ByDigest(sequence).Select(static equal => equal.Count()).OrderDescending().Skip(1).Sum();
        return options.Cluster.Replicas - dissenting < options.Cluster.Quorum;
    }

    private IEnumerable<IGrouping<Digest, Checkpoint>> ByDigest(SequenceNumber sequence) =>
        Row(sequence)
            .OfType<Checkpoint>()
            .Where(checkpoint => checkpoint.Sequence == sequence)
            .GroupBy(static checkpoint => checkpoint.Digest);

    private Checkpoint?[] Row(SequenceNumber sequence) =>
        _ring[sequence.Value / options.CheckpointInterval % _ring.Length];
}

namespace OrleansPbft.Security;

/// <summary>The public keys of the n replicas of one epoch, in the order of their ids. The epoch's id is computed from them.</summary>
internal sealed class Membership
{
    /// <summary>Describes a cluster.</summary>
    /// <param name="parameters">
    /// A digest of everything else that all replicas must agree on, such as the service. Zero for nothing.
    /// </param>
    /// <exception cref="ArgumentException">A cluster cannot have this number of keys, a key is not on
    /// the curve, or two replicas have the same key.</exception>
    public Membership(ImmutableArray<PublicKey> replicas, Digest parameters = default)
    {
        if (FindProblem(replicas.AsSpan()) is { } problem)
            throw new ArgumentException(problem, nameof(replicas));
        Cluster = new(replicas.Length);
        Replicas = Identities = replicas;
        Parameters = parameters;
        Id = ClusterId = IdOf(replicas.AsSpan(), parameters);
    }

    /// <summary>The epoch's id. It is part of every signature and MAC, so no message counts in another epoch.</summary>
    public ClusterId Id { get; }

    /// <summary>The cluster's id, which is that of its first epoch.</summary>
    public ClusterId ClusterId { get; init; }

    /// <summary>The epoch's number, from 0.</summary>
    public long Epoch { get; init; }

    /// <summary>
    /// The replicas' identity keys, with which they authenticate in TLS; by default the same as <see cref="Replicas"/>.
    /// </summary>
    public ImmutableArray<PublicKey> Identities { get; init; }

    /// <summary>The number of replicas, and the quorum sizes that follow from it.</summary>
    public ClusterSize Cluster { get; }

    /// <summary>The public keys that verify the replicas' protocol messages, in the order of their ids.</summary>
    public ImmutableArray<PublicKey> Replicas { get; }

    /// <summary>The digest of everything else that all replicas agree on.</summary>
    public Digest Parameters { get; }

    private static ReadOnlySpan<byte> Domain => "OrleansPbft/1 membership\0"u8;

    /// <summary>Finds the key of a replica. False if the cluster has no such replica.</summary>
    public bool TryGetKey(ReplicaId replica, out PublicKey key)
    {
        var found = Cluster.Contains(replica);
        key = found ? Replicas[replica.Index] : default;
        return found;
    }

    /// <summary>Finds the replica with this identity key. False if there is none.</summary>
    public bool TryFind(in PublicKey key, out ReplicaId replica)
    {
        var index = Identities.IndexOf(key);
        replica = new(Math.Max(index, 0));
        return index >= 0;
    }

    /// <summary>
    /// Explains why these keys cannot be those of a cluster, as a sentence for the person who gave them. Null if they
    /// can.
    /// </summary>
    public static string? FindProblem(ReadOnlySpan<PublicKey> replicas)
    {
        if (replicas.Length != 1 && replicas.Length is < 4 or > ClusterSize.MaxReplicas)
        {
            return $"A cluster has 4 to {ClusterSize.MaxReplicas} replicas, or 1 for development, but there are {replicas.Length} keys.";
        }

        for (var i = 0; i < replicas.Length; i++)
        {
            // Keys must be distinct. Otherwise one faulty key holder would have two votes.
            if (replicas[..i].Contains(replicas[i]))
                return $"Replica {i} has the same key as another: each must hold its own.";
            if (!replicas[i].IsValid())
                return $"The key of replica {i} is not a P-256 public key.";
        }

        return null;
    }

    private static ClusterId IdOf(ReadOnlySpan<PublicKey> replicas, Digest parameters)
    {
        var bytes = new byte[Domain.Length + sizeof(uint) + (replicas.Length * PublicKey.Bytes) + Digest.Bytes];
        var writer = new WireWriter(bytes);
        writer.WriteBytes(Domain);
        writer.WriteLength(replicas.Length);
        Span<byte> key = stackalloc byte[PublicKey.Bytes];
        foreach (var replica in replicas)
        {
            replica.CopyTo(key);
            writer.WriteBytes(key);
        }

        writer.WriteDigest(parameters);
        return ClusterId.From(Digest.Of(bytes));
    }
}

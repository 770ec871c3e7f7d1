namespace OrleansPbft;

/// <summary>Identifies one of a cluster's n replicas.</summary>
public readonly record struct ReplicaId : IComparable<ReplicaId>
{
    /// <summary>Creates the id of the replica with this index.</summary>
    [JsonConstructor]
    public ReplicaId(int index) => Index = index;

    /// <summary>The replica's index, from 0 to n - 1.</summary>
    public int Index { get; }

    /// <inheritdoc/>
    public int CompareTo(ReplicaId other) => Index.CompareTo(other.Index);

    /// <summary>Formats the id for display.</summary>
    /// <returns>A name such as <c>r2</c>.</returns>
    public override string ToString() => $"r{Index}";
}

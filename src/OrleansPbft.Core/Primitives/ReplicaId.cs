namespace OrleansPbft;

/// <summary>Identifies one of a cluster's n replicas.</summary>
/// <param name="Index">The replica's index, from 0 to n - 1. A cluster has at most 64 replicas.</param>
public readonly record struct ReplicaId(int Index) : IComparable<ReplicaId>
{
    /// <inheritdoc/>
    public int CompareTo(ReplicaId other) => Index.CompareTo(other.Index);

    /// <summary>Formats the id for display.</summary>
    /// <returns>A name such as <c>r2</c>.</returns>
    public override string ToString() => $"r{Index}";
}

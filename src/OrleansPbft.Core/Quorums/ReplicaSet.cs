using System.Collections;

namespace OrleansPbft;

/// <summary>An immutable set of replicas. Votes are counted with it, because a replica that is added twice counts once.</summary>
public readonly record struct ReplicaSet : IReadOnlyCollection<ReplicaId>
{
    internal ReplicaSet(ulong bits) => Bits = bits;

    /// <summary>Bit i is replica i.</summary>
    internal ulong Bits { get; }

    /// <summary>The empty set.</summary>
    public static ReplicaSet Empty => default;

    /// <summary>The number of replicas in the set.</summary>
    public int Count => BitOperations.PopCount(Bits);

    /// <summary>Replicas 0 .. <paramref name="count"/> - 1.</summary>
    internal static ReplicaSet FirstN(int count) => new(count == 64 ? ulong.MaxValue : (1UL << count) - 1);

    internal ReplicaSet With(ReplicaId replica) => new(Bits | (1UL << replica.Index));

    internal ReplicaSet Without(ReplicaId replica) => new(Bits & ~(1UL << replica.Index));

    internal ReplicaSet Except(ReplicaSet others) => new(Bits & ~others.Bits);

    /// <summary>Tests whether the set contains a replica.</summary>
    /// <returns>True if <paramref name="replica"/> is in the set.</returns>
    public bool Contains(ReplicaId replica) => (Bits & (1UL << replica.Index)) != 0;

    /// <summary>Enumerates the replicas in the set.</summary>
    /// <returns>An enumerator that yields them in ascending order.</returns>
    public Enumerator GetEnumerator() => new(Bits);

    IEnumerator<ReplicaId> IEnumerable<ReplicaId>.GetEnumerator()
    {
        foreach (var replica in this)
            yield return replica;
    }

    IEnumerator IEnumerable.GetEnumerator() => this.AsEnumerable().GetEnumerator();

    /// <summary>Lists the replicas in the set.</summary>
    /// <returns>A new array of their indexes, in ascending order.</returns>
    internal int[] ToIndexes()
    {
        var indexes = new int[Count];
        var next = 0;
        foreach (var replica in this)
            indexes[next++] = replica.Index;
        return indexes;
    }

    /// <inheritdoc/>
    public override string ToString() => $"{{{string.Join(",", ToIndexes())}}}";

    /// <summary>Enumerates a set without allocating.</summary>
    public struct Enumerator
    {
        private ulong _rest;

        internal Enumerator(ulong bits) => _rest = bits;

        /// <summary>The replica at the enumerator's position.</summary>
        public ReplicaId Current { get; private set; }

        /// <summary>Moves to the next replica.</summary>
        /// <returns>False if the set has no more replicas.</returns>
        public bool MoveNext()
        {
            if (_rest == 0)
                return false;
            Current = new(BitOperations.TrailingZeroCount(_rest));
            _rest &= _rest - 1;
            return true;
        }
    }
}

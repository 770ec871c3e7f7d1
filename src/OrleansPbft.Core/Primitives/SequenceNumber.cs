namespace OrleansPbft;

/// <summary>The position of a batch in the order that all correct replicas execute. The first batch has the number 1.</summary>
[JsonConverter(typeof(SequenceNumberJson))]
public readonly record struct SequenceNumber : IComparable<SequenceNumber>
{
    /// <summary>Creates a sequence number.</summary>
    public SequenceNumber(long value) => Value = value;

    /// <summary>The number: 0 before the first batch, otherwise positive.</summary>
    public long Value { get; }

    /// <summary>Before the first batch.</summary>
    internal static SequenceNumber Zero => new(0);

    internal SequenceNumber Next => new(Value + 1);

    /// <summary>The first multiple of <paramref name="interval"/> from this number on.</summary>
    internal SequenceNumber RoundUp(int interval) => new((Value + interval - 1) / interval * interval);

    /// <inheritdoc/>
    public int CompareTo(SequenceNumber other) => Value.CompareTo(other.Value);

    internal SequenceNumber Plus(long distance) => new(Value + distance);

    internal static SequenceNumber Max(SequenceNumber left, SequenceNumber right) => left > right ? left : right;

    /// <summary>Compares two sequence numbers.</summary>
    /// <returns>True if <paramref name="left"/> is lower.</returns>
    public static bool operator <(SequenceNumber left, SequenceNumber right) => left.Value < right.Value;

    /// <summary>Compares two sequence numbers.</summary>
    /// <returns>True if <paramref name="left"/> is higher.</returns>
    public static bool operator >(SequenceNumber left, SequenceNumber right) => left.Value > right.Value;

    /// <summary>Compares two sequence numbers.</summary>
    /// <returns>True if <paramref name="left"/> is lower or equal.</returns>
    public static bool operator <=(SequenceNumber left, SequenceNumber right) => left.Value <= right.Value;

    /// <summary>Compares two sequence numbers.</summary>
    /// <returns>True if <paramref name="left"/> is higher or equal.</returns>
    public static bool operator >=(SequenceNumber left, SequenceNumber right) => left.Value >= right.Value;

    /// <summary>Formats the number for display.</summary>
    /// <returns>A text such as <c>n128</c>.</returns>
    public override string ToString() => $"n{Value}";
}

namespace OrleansPbft;

/// <summary>
/// A period in which one replica is the primary: the replica whose index is the view's number modulo n. The number
/// starts at 0, and only grows until the cluster's configuration changes. It then starts at 0 again.
/// </summary>
public readonly record struct View : IComparable<View>
{
    /// <summary>Creates the view with this number.</summary>
    [JsonConstructor]
    public View(long number) => Number = number;

    /// <summary>The view number, from 0. At one view change a second, it lasts 292 billion years.</summary>
    public long Number { get; }

    internal static View Initial => new(0);

    internal View Next => new(Number + 1);

    /// <inheritdoc/>
    public int CompareTo(View other) => Number.CompareTo(other.Number);

    /// <summary>Compares two views.</summary>
    /// <returns>True if <paramref name="left"/> is older.</returns>
    public static bool operator <(View left, View right) => left.Number < right.Number;

    /// <summary>Compares two views.</summary>
    /// <returns>True if <paramref name="left"/> is newer.</returns>
    public static bool operator >(View left, View right) => left.Number > right.Number;

    /// <summary>Compares two views.</summary>
    /// <returns>True if <paramref name="left"/> is older or equal.</returns>
    public static bool operator <=(View left, View right) => left.Number <= right.Number;

    /// <summary>Compares two views.</summary>
    /// <returns>True if <paramref name="left"/> is newer or equal.</returns>
    public static bool operator >=(View left, View right) => left.Number >= right.Number;

    /// <summary>Formats the view for display.</summary>
    /// <returns>A text such as <c>v3</c>.</returns>
    public override string ToString() => $"v{Number}";
}

using System.ComponentModel;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Measures the arguments of a .NET method, for the methods of <see cref="Costs"/> that charge a grain call's work
/// budget by size.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class Sizes
{
    private static readonly ConcurrentDictionary<Type, PropertyInfo?> CountProperties = new();

    /// <summary>The number of elements.</summary>
    public static long Of<T>(ReadOnlySpan<T> span) => span.Length;

    /// <summary>The number of elements.</summary>
    public static long Of<T>(Span<T> span) => span.Length;

    /// <summary>The number of elements.</summary>
    public static long Of<T>(ImmutableArray<T> array) => array.IsDefault ? 0 : array.Length;

    /// <summary>The number of bytes.</summary>
    public static long Of(BigInteger number) => number.GetByteCount();

    /// <summary>
    /// The number of characters or elements; 0 for a lazy query, and for a custom collection of the application, whose
    /// code is charged as it runs.
    /// </summary>
    public static long Of(object? value) =>
        value switch
        {
            string text => text.Length,
            _ when value is null || CallBudget.Current is null => 0,
            StringBuilder text => text.Length,
            ICollection collection => collection.Count,
            _ => CountProperties.GetOrAdd(value.GetType(), FindCount)?.GetValue(value) as int? ?? 0,
        };

    // HashSet does not implement the non-generic ICollection, so its Count is found by reflection.
    private static PropertyInfo? FindCount(Type? type) =>
        type is null ? null
        : type.Namespace?.StartsWith("System.Collections", StringComparison.Ordinal) == true
            ? type.GetProperty("Count", typeof(int))
        : FindCount(type.BaseType);
}

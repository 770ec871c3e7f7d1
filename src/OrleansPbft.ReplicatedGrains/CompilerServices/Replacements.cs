using System.ComponentModel;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Stands in for methods of .NET whose result would differ between replicas. The build redirects the calls in grain
/// code to this class. For an instance method, the first parameter is the instance. Unless a replica is executing a
/// grain call, each method does what the original does.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static partial class Replacements
{
    /// <summary>Replaces <see cref="Environment.NewLine"/>.</summary>
    public static string NewLine() => GrainMeter.IsReplicated ? "\n" : Environment.NewLine;

    /// <summary>Replaces <see cref="StringBuilder.AppendLine()"/>.</summary>
    public static StringBuilder AppendLine(StringBuilder builder) => builder.Append(NewLine());

    /// <summary>Replaces <see cref="StringBuilder.AppendLine(string)"/>.</summary>
    public static StringBuilder AppendLine(StringBuilder builder, string? value) => AppendLine(builder.Append(value));

    /// <summary>Ends the line after an interpolated string, which its handler has appended already.</summary>
    public static StringBuilder AppendLine(
        StringBuilder builder,
        ref StringBuilder.AppendInterpolatedStringHandler handler
    ) => AppendLine(builder);

    /// <summary>Ends the line after an interpolated string, which its handler has appended already.</summary>
    public static StringBuilder AppendLine(
        StringBuilder builder,
        IFormatProvider? provider,
        ref StringBuilder.AppendInterpolatedStringHandler handler
    ) => AppendLine(builder);

    /// <summary>Replaces <see cref="MemberInfo.Name"/>, which for a grain reference differs between processes.</summary>
    public static string TypeName(MemberInfo member) =>
        (member is Type type && GrainMeter.IsReplicated ? TypeNames.Visible(type) : member).Name;

    /// <summary>
    /// Replaces <see cref="Exception.Message"/>. The messages of .NET have the line ends of the operating system, and
    /// may name the generated class of a grain reference.
    /// </summary>
    public static string Message(Exception exception)
    {
        var message = exception.Message;
        if (!GrainMeter.IsReplicated || message is null)
            return message!;
        message = WithoutProxyNames(message).Replace("\r\n", "\n", StringComparison.Ordinal);
        Costs.Scan(message.Length);
        return message;
    }

    /// <summary>Replaces <see cref="DateTime.ToUniversalTime"/>.</summary>
    public static DateTime ToUniversalTime(DateTime time) => ArgumentFilters.Utc(time).ToUniversalTime();

    /// <summary>Replaces <see cref="Comparer{T}.Default"/>.</summary>
    public static Comparer<T> Default<T>() =>
        GrainMeter.IsReplicated && OrdinalComparer<T>.Simplest != Comparer<T>.Default
            ? OrdinalComparer<T>.Instance
            : Comparer<T>.Default;

    /// <summary>Replaces <see cref="string.Compare(string, string)"/>.</summary>
    public static int Compare(string? left, string? right) => Compare(left, right, StringComparison.CurrentCulture);

    /// <summary>Replaces <see cref="string.Compare(string, string, StringComparison)"/>.</summary>
    public static int Compare(string? left, string? right, StringComparison comparison) =>
        InRangeOf(comparison, string.Compare(left, right, ArgumentFilters.Ordinal(comparison)));

    /// <summary>Replaces <see cref="string.Compare(string, int, string, int, int)"/>.</summary>
    public static int Compare(string? left, int leftStart, string? right, int rightStart, int length) =>
        Compare(left, leftStart, right, rightStart, length, StringComparison.CurrentCulture);

    /// <summary>Replaces <see cref="string.Compare(string, int, string, int, int, StringComparison)"/>.</summary>
    public static int Compare(
        string? left,
        int leftStart,
        string? right,
        int rightStart,
        int length,
        StringComparison comparison
    ) =>
        InRangeOf(
            comparison,
            string.Compare(left, leftStart, right, rightStart, length, ArgumentFilters.Ordinal(comparison))
        );

    /// <summary>Replaces <see cref="string.CompareTo(string)"/>.</summary>
    public static int CompareTo(string left, string? right) => CompareTo<string?>(left, right);

    /// <summary>Replaces <see cref="IComparable{T}.CompareTo"/>.</summary>
    public static int CompareTo<T>(IComparable<T> left, T right) =>
        left is string or ITuple && GrainMeter.IsReplicated
            ? OrdinalComparer<object>.Instance.Compare(left, right)
            : left.CompareTo(right);

    /// <summary>Replaces <see cref="IComparable.CompareTo"/>.</summary>
    public static int CompareTo(IComparable left, object? right) =>
        left is string or ITuple && GrainMeter.IsReplicated
            ? OrdinalComparer<object>.Instance.Compare(left, right)
            : left.CompareTo(right);

    /// <summary>Replaces Enumerable.Min with a selector, which has no overload that accepts an ordinal comparer.</summary>
    public static TResult? Min<TSource, TResult>(IEnumerable<TSource> source, Func<TSource, TResult> selector) =>
        source.Select(selector).Min(ArgumentFilters.Ordinal<TResult>(null));

    /// <summary>Replaces Enumerable.Max with a selector, which has no overload that accepts an ordinal comparer.</summary>
    public static TResult? Max<TSource, TResult>(IEnumerable<TSource> source, Func<TSource, TResult> selector) =>
        source.Select(selector).Max(ArgumentFilters.Ordinal<TResult>(null));

    /// <summary>
    /// Replaces <see cref="IOptions{T}.Value"/>. Only the first use in a process computes the value, so that work is
    /// not charged to the grain call's budget, which must be used up equally at all replicas.
    /// </summary>
    public static T Value<T>(IOptions<T> options)
        where T : class => GrainMeter.Paused(() => options.Value);

    /// <summary>Replaces the field <c>Empty</c> of a sorted set, whose order of strings would be the machine's.</summary>
    public static ImmutableSortedSet<T> EmptySortedSet<T>() =>
        ImmutableSortedSet.Create(ArgumentFilters.Ordinal<T>(null));

    /// <summary>Replaces the field <c>Empty</c> of a sorted dictionary.</summary>
    public static ImmutableSortedDictionary<TKey, TValue> EmptySortedDictionary<TKey, TValue>()
        where TKey : notnull => ImmutableSortedDictionary.Create<TKey, TValue>(ArgumentFilters.Ordinal<TKey>(null));

    internal static string WithoutProxyNames(string message) => ProxyClass().Replace(message, "GrainReference");

    /// <summary>
    /// A culture compares strings as -1, 0 or 1, and application code often tests for exactly those values. The ordinal
    /// comparison that replaces the culture's returns any integer, so its result is reduced to the sign.
    /// </summary>
    private static int InRangeOf(StringComparison requested, int order) =>
        ArgumentFilters.Ordinal(requested) == requested ? order : Math.Sign(order);

    [GeneratedRegex("generatedProxy_[0-9]+")] // as DispatchProxy names its classes
    private static partial Regex ProxyClass();
}

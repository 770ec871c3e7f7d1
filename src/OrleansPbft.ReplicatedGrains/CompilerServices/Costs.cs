using System.Collections;
using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Numerics;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Charges for a call of .NET before it is made. AllowList.txt names these methods, and the build adds the calls.
/// </summary>
/// <remarks>
/// The build takes the first overload that fits. A <see langword="long"/> receives the size of an argument
/// (<see cref="Sizes"/>). A result replaces the first argument. A last parameter <c>elementBytes</c> receives the bytes
/// of all type arguments of the call, or those of a character if it has none.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class Costs
{
    private const int BytesPerChar = 4; // with the copy that a builder has, or as UTF-8
    private const int BytesPerSplitChar = 24; // every second one may become a string
    private const int ElementsPerStep = 4;
    private const int PairsPerStep = 256;
    private const int StepsPerNestedQuery = 1000;

    /// <summary>Charges for wrapping a read-only wrapper again, which slows every use and takes stack.</summary>
    public static void Wrap(object? collection) =>
        GrainMeter.Charge(
            collection?.GetType().Namespace == "System.Collections.ObjectModel" ? GrainMeter.MaxSteps / 200 : 0
        );

    /// <summary>Reads a sequence. If its size is unknown, each element is a step.</summary>
    public static IEnumerable<T>? Scan<T>(IEnumerable<T>? source)
    {
        var size = Sizes.Of(source);
        Scan(size);
        return size > 0 ? source : Sequences.Walk(source);
    }

    /// <summary>Reads or moves elements.</summary>
    public static void Scan(long size) => GrainMeter.Charge(size / ElementsPerStep);

    /// <summary>Copies a sequence into an array. If its size is unknown, each element is a step.</summary>
    public static IEnumerable<T>? Copy<T>(IEnumerable<T>? source, long elementBytes) =>
        Keep(source, elementBytes, MemorySize.InList(elementBytes));

    /// <summary>Copies elements into an array or a string.</summary>
    public static void Copy(long size, long elementBytes) => GrainMeter.Allocate((double)size * elementBytes);

    /// <summary>Adds a sequence to a list, a queue or a stack.</summary>
    public static IEnumerable<T>? Append<T>(IEnumerable<T>? source, long elementBytes) =>
        Keep(source, MemorySize.InList(elementBytes), MemorySize.InList(elementBytes));

    /// <summary>Adds elements to a list, a queue or a stack, or makes room for them.</summary>
    public static void Append(long size, long elementBytes) => Copy(size, MemorySize.InList(elementBytes));

    /// <summary>Adds one element to a list, a queue or a stack.</summary>
    public static void Append(long elementBytes) => Append(1, elementBytes);

    /// <summary>Adds a sequence to a collection of any other kind.</summary>
    public static IEnumerable<T>? Insert<T>(IEnumerable<T>? source, long elementBytes) =>
        Keep(source, MemorySize.InNode(elementBytes), MemorySize.InNode(elementBytes));

    /// <summary>Adds elements to a collection of any other kind, or makes room for them.</summary>
    public static void Insert(long size, long elementBytes) => Copy(size, MemorySize.InNode(elementBytes));

    /// <summary>Adds one element to a collection of any other kind.</summary>
    public static void Insert(long elementBytes) => Insert(1, elementBytes);

    /// <summary>Changes an immutable tree, which copies the path to its root.</summary>
    public static void CopyPath(long size, long elementBytes) =>
        Insert(1 + BitOperations.Log2((ulong)size), elementBytes);

    /// <summary>Makes a query that keeps the elements that it reads, each time that it runs.</summary>
    public static IEnumerable<T>? Buffer<T>(IEnumerable<T>? source, long elementBytes) =>
        Sequences.Count(source, MemorySize.InNode(elementBytes));

    /// <summary>Makes a query that keeps a key for each element.</summary>
    public static Func<TSource, TKey>? BufferKeys<TSource, TKey>(Func<TSource, TKey>? selector) =>
        selector is null || GrainMeter.Current is null
            ? selector
            : element =>
            {
                GrainMeter.Allocate(Allocations.ElementBytes<TKey>());
                return selector(element);
            };

    /// <summary>Takes memory for characters, or for the bytes of a number.</summary>
    public static void Text(long size) => Copy(size, BytesPerChar);

    /// <summary>Splits a string.</summary>
    public static void Split(long size) => Copy(size, BytesPerSplitChar);

    /// <summary>Takes memory for a width or a shift, whose sign is only a direction.</summary>
    public static void Pad(long width) => Text(Math.Abs(width));

    /// <summary>Takes memory for several copies of a text.</summary>
    public static void Repeat(long size, long times) => Text(size * times);

    /// <summary>Copies a part of an array.</summary>
    public static void Slice(long size, Range range, long elementBytes) =>
        Copy((long)range.End.GetOffset((int)size) - range.Start.GetOffset((int)size), elementBytes);

    /// <summary>Sorts elements.</summary>
    public static void Sort(long size) => Scan(size * BitOperations.Log2((ulong)size));

    /// <summary>Combines each element with each of another value, as a product or a search for a string does.</summary>
    public static void Pairs(long size, long otherSize) => GrainMeter.Charge(size * otherSize / PairsPerStep);

    /// <summary>Looks for an element in a collection of any kind. Sets and dictionaries find it at once.</summary>
    public static void Search(object? collection)
    {
        if (GrainMeter.Current is null || collection is null or IDictionary)
            return;
        if (collection.GetType().Name is not ("HashSet`1" or "SortedSet`1" or "KeyCollection"))
            Scan(Sizes.Of(collection));
    }

    /// <summary>An operand of generic math. For a big integer it charges as much as a product with itself.</summary>
    public static void Operand<T>(T value)
    {
        if (value is not BigInteger number)
            return;
        Text(Sizes.Of(number));
        Pairs(Sizes.Of(number), Sizes.Of(number));
    }

    /// <summary>Does something that takes a few microseconds, whatever its arguments.</summary>
    public static void Slow() => GrainMeter.Charge(StepsPerNestedQuery);

    /// <summary>Raises a number to a power.</summary>
    public static void Power(BigInteger value, long exponent)
    {
        if (GrainMeter.Current is null || BigInteger.Abs(value) <= 1)
            return;
        var size = Math.Clamp(BigInteger.Abs(value).GetBitLength() * exponent / 8, 0, int.MaxValue);
        Text(size);
        Pairs(size, size);
    }

    /// <summary>Raises a number to a power, modulo another: one product for each bit of the exponent.</summary>
    public static void ModularPower(long modulusSize, long exponentSize) =>
        GrainMeter.Charge(8.0 * exponentSize * (1 + ((double)modulusSize * modulusSize / PairsPerStep)));

    /// <summary>
    /// Makes a query that calls another one without <see cref="Sequences"/> in between. The charge keeps a loop from
    /// nesting more of them than the stack can hold.
    /// </summary>
    public static void Nest() => GrainMeter.Charge(StepsPerNestedQuery);

    /// <summary>Charges each element of a collection now, and each element of a query when .NET takes it.</summary>
    private static IEnumerable<T>? Keep<T>(IEnumerable<T>? source, long bytesInCollection, long bytesInQuery)
    {
        var size = Sizes.Of(source);
        Copy(size, bytesInCollection);
        return size > 0 ? source : Sequences.Count(source, bytesInQuery);
    }
}

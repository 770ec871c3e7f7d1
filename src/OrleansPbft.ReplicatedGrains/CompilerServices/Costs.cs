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
/// (<see cref="Sizes"/>). A result replaces the first argument.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class Costs
{
    private const int ElementsPerStep = 4;
    private const int PairsPerStep = 256;
    private const int StepsPerNestedQuery = 1000;

    /// <summary>Before a read-only wrapper is made. Each wrapper around a wrapper slows down every use, and takes stack.</summary>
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

    /// <summary>Copies a sequence. If its size is unknown, each element is a step.</summary>
    public static IEnumerable<T>? Copy<T>(IEnumerable<T>? source)
    {
        var size = Sizes.Of(source);
        Copy(size);
        return size > 0 ? source : Sequences.Walk(source);
    }

    /// <summary>Takes memory for elements.</summary>
    public static void Copy(long size) => GrainMeter.Allocate((nint)Math.Clamp(size, 0, int.MaxValue));

    /// <summary>Takes memory for a width or a shift, whose sign is only a direction.</summary>
    public static void Pad(long width) => Copy(Math.Abs(width));

    /// <summary>Takes memory for several copies of something.</summary>
    public static void Repeat(long size, long times) => Copy(size * times);

    /// <summary>Copies a part of an array.</summary>
    public static void Slice(long size, Range range) =>
        Copy((long)range.End.GetOffset((int)size) - range.Start.GetOffset((int)size));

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

    /// <summary>Raises a number to a power.</summary>
    public static void Power(BigInteger value, long exponent)
    {
        if (GrainMeter.Current is null || BigInteger.Abs(value) <= 1)
            return;
        var size = Math.Clamp(BigInteger.Abs(value).GetBitLength() * exponent / 8, 0, int.MaxValue);
        Copy(size);
        Pairs(size, size);
    }

    /// <summary>Raises a number to a power, modulo another: one product for each bit of the exponent.</summary>
    public static void ModularPower(long modulusSize, long exponentSize) =>
        GrainMeter.Charge(8.0 * exponentSize * (1 + ((double)modulusSize * modulusSize / PairsPerStep)));

    /// <summary>
    /// Makes a query that calls another one without <see cref="Sequences"/> in between. The price keeps a loop from
    /// nesting more of them than the stack can hold.
    /// </summary>
    public static void Nest() => GrainMeter.Charge(StepsPerNestedQuery);
}

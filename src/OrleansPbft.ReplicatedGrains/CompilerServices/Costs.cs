using System.ComponentModel;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Charges a grain call's budget of steps and memory for a .NET method, before that method runs. AllowList.txt assigns
/// these costs to .NET methods, and the weaver inserts the calls into grain code.
/// </summary>
/// <remarks>
/// The weaver chooses the first overload that fits. A <see langword="long"/> parameter receives the size of an argument
/// (<see cref="Sizes"/>). A return value replaces the argument that was passed first. A last parameter
/// <c>elementBytes</c> receives the total size of the call's type arguments, or the size of a character if there are no
/// type arguments.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class Costs
{
    /// <summary>
    /// Charges for putting a read-only wrapper around a collection that is already such a wrapper. Each layer slows
    /// every access and deepens the stack, so the high charge limits a call to about 200 layers.
    /// </summary>
    public static void Wrap(object? collection) =>
        GrainMeter.Charge(
            collection?.GetType().Namespace == "System.Collections.ObjectModel" ? GrainPrices.StepsPerNestedWrapper : 0
        );

    /// <summary>
    /// Charges for reading a sequence. If its size is unknown, returns a wrapper that charges one step for each
    /// element.
    /// </summary>
    public static IEnumerable<T>? Scan<T>(IEnumerable<T>? source)
    {
        var size = Sizes.Of(source);
        Scan(size);
        return size > 0 ? source : Sequences.Walk(source);
    }

    /// <summary>Charges for reading or moving elements.</summary>
    public static void Scan(long size) => GrainMeter.Charge(size / GrainPrices.ElementsPerStep);

    /// <summary>
    /// Charges for copying a sequence into an array. If its size is unknown, returns a wrapper that charges for each
    /// element.
    /// </summary>
    public static IEnumerable<T>? Copy<T>(IEnumerable<T>? source, long elementBytes) =>
        Keep(source, elementBytes, MemorySize.InList(elementBytes));

    /// <summary>Charges for copying elements into an array or a string.</summary>
    public static void Copy(long size, long elementBytes) => GrainMeter.Allocate((double)size * elementBytes);

    /// <summary>Charges for adding a sequence to a list, a queue or a stack.</summary>
    public static IEnumerable<T>? Append<T>(IEnumerable<T>? source, long elementBytes) =>
        Keep(source, MemorySize.InList(elementBytes), MemorySize.InList(elementBytes));

    /// <summary>Charges for adding elements to a list, a queue or a stack, or for reserving capacity.</summary>
    public static void Append(long size, long elementBytes) => Copy(size, MemorySize.InList(elementBytes));

    /// <summary>Charges for adding one element to a list, a queue or a stack.</summary>
    public static void Append(long elementBytes) => Append(1, elementBytes);

    /// <summary>Charges for adding a sequence to a hash table, a tree or a linked list.</summary>
    public static IEnumerable<T>? Insert<T>(IEnumerable<T>? source, long elementBytes) =>
        Keep(source, MemorySize.InNode(elementBytes), MemorySize.InNode(elementBytes));

    /// <summary>Charges for adding elements to a hash table, a tree or a linked list, or for reserving capacity.</summary>
    public static void Insert(long size, long elementBytes) => Copy(size, MemorySize.InNode(elementBytes));

    /// <summary>Charges for adding one element to a hash table, a tree or a linked list.</summary>
    public static void Insert(long elementBytes) => Insert(1, elementBytes);

    /// <summary>Charges for changing an immutable tree, which copies the path to its root.</summary>
    public static void CopyPath(long size, long elementBytes) =>
        Insert(1 + BitOperations.Log2((ulong)size), elementBytes);

    /// <summary>
    /// Wraps the source of a LINQ operator that buffers its input, so that every enumeration is charged for the buffer.
    /// </summary>
    public static IEnumerable<T>? Buffer<T>(IEnumerable<T>? source, long elementBytes) =>
        Sequences.Count(source, MemorySize.InNode(elementBytes));

    /// <summary>Wraps the key selector of a LINQ operator that buffers keys, so that each key is charged.</summary>
    public static Func<TSource, TKey>? BufferKeys<TSource, TKey>(Func<TSource, TKey>? selector) =>
        selector is null || CallBudget.Current is null
            ? selector
            : element =>
            {
                GrainMeter.Allocate(Allocations.ElementBytes<TKey>());
                return selector(element);
            };

    /// <summary>Charges for the memory of characters, or of the bytes of a big integer.</summary>
    public static void Text(long size) => Copy(size, GrainPrices.BytesPerChar);

    /// <summary>Charges for splitting a string.</summary>
    public static void Split(long size) => Copy(size, GrainPrices.BytesPerSplitChar);

    /// <summary>Charges for the memory of a padding width or a bit shift. The sign is only a direction, and is ignored.</summary>
    public static void Pad(long width) => Text(Math.Abs(width));

    /// <summary>Charges for the memory of several copies of a text.</summary>
    public static void Repeat(long size, long times) => Text(size * times);

    /// <summary>Charges for copying a part of an array.</summary>
    public static void Slice(long size, Range range, long elementBytes) =>
        Copy((long)range.End.GetOffset((int)size) - range.Start.GetOffset((int)size), elementBytes);

    /// <summary>Charges for sorting elements.</summary>
    public static void Sort(long size) => Scan(size * BitOperations.Log2((ulong)size));

    /// <summary>
    /// Charges for work that grows with the product of two sizes, such as a big multiplication or a substring search.
    /// </summary>
    public static void Pairs(long size, long otherSize) =>
        GrainMeter.Charge(size * otherSize / GrainPrices.PairsPerStep);

    /// <summary>Charges for a linear search in a collection. Look-ups in sets and dictionaries are not charged.</summary>
    public static void Search(object? collection)
    {
        if (CallBudget.Current is null || collection is null or IDictionary)
            return;
        if (collection.GetType().Name is not ("HashSet`1" or "SortedSet`1" or "KeyCollection"))
            Scan(Sizes.Of(collection));
    }

    /// <summary>
    /// Charges for an operand of generic math. A big integer costs as much as squaring it, and other types are free.
    /// </summary>
    public static void Operand<T>(T value)
    {
        if (value is not BigInteger number)
            return;
        Text(Sizes.Of(number));
        Pairs(Sizes.Of(number), Sizes.Of(number));
    }

    /// <summary>Charges for a method that takes a few microseconds, whatever its arguments.</summary>
    public static void Slow() => GrainMeter.Charge(GrainPrices.StepsPerSlowMethod);

    /// <summary>Charges for rounding a binary fraction. Beyond 15 digits, .NET may compute with big integers.</summary>
    public static void Round(long digits) => GrainMeter.Charge(digits > 15 ? GrainPrices.StepsPerExactRounding : 0);

    /// <summary>Charges for raising a big integer to a power.</summary>
    public static void Power(BigInteger value, long exponent)
    {
        if (CallBudget.Current is null || BigInteger.Abs(value) <= 1)
            return;
        var size = Math.Clamp(BigInteger.Abs(value).GetBitLength() * exponent / 8, 0, int.MaxValue);
        Text(size);
        Pairs(size, size);
    }

    /// <summary>Charges for modular exponentiation: one multiplication for each bit of the exponent.</summary>
    public static void ModularPower(long modulusSize, long exponentSize) =>
        GrainMeter.Charge(8.0 * exponentSize * (1 + ((double)modulusSize * modulusSize / GrainPrices.PairsPerStep)));

    /// <summary>
    /// Charges for a LINQ operator that wraps another query directly, so that the nesting depth is not checked during
    /// enumeration. The charge keeps a loop from nesting enough such queries to overflow the stack.
    /// </summary>
    public static void Nest() => GrainMeter.Charge(GrainPrices.StepsPerNestedQuery);

    /// <summary>
    /// Charges for all elements at once if their number is known, and otherwise for each element as it is enumerated.
    /// </summary>
    private static IEnumerable<T>? Keep<T>(IEnumerable<T>? source, long bytesInCollection, long bytesInQuery)
    {
        var size = Sizes.Of(source);
        Copy(size, bytesInCollection);
        return size > 0 ? source : Sequences.Count(source, bytesInQuery);
    }
}

using System.ComponentModel;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Charges a grain call's memory budget for new arrays and objects. The build rewrites grain code to call these methods
/// for each allocation.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class Allocations
{
    /// <summary>The bytes of one element of an array.</summary>
    public static long ElementBytes<T>()
        where T : allows ref struct => SizeOf<T>.Value;

    /// <summary>The bytes of one character. It is a method, so that the price is not compiled into grain code.</summary>
    public static long CharBytes() => GrainPrices.BytesPerChar;

    /// <summary>Charges for a new object.</summary>
    public static void NewObject<T>()
        where T : allows ref struct
    {
        if (CallBudget.Current is not null)
            GrainMeter.Allocate(SizeOf<T>.Object);
    }

    /// <summary>Charges for boxing a value.</summary>
    public static void NewBox<T>()
        where T : allows ref struct
    {
        if (typeof(T).IsValueType)
            NewObject<T>();
    }

    /// <summary>Charges for a new array, and returns its length.</summary>
    public static nint NewArray<T>(nint length)
    {
        NewElements<T>(length);
        return length;
    }

    /// <summary>Charges for a new array with this many elements in all dimensions.</summary>
    public static void NewElements<T>(double count)
    {
        if (CallBudget.Current is not null)
            GrainMeter.Allocate(SizeOf<T[]>.Object + (Math.Max(count, 0) * SizeOf<T>.Value));
    }

    /// <summary>
    /// Multiplies the running element count of a multidimensional array by the length of one more dimension. A length
    /// of 0 counts as 1, because .NET still checks the size of the other dimensions.
    /// </summary>
    public static double TimesLength(double product, int length) => product * Math.Max(length, 1);

    /// <summary>Charges for cloning an array or another object.</summary>
    public static void Clone(object? original)
    {
        if (original is null || CallBudget.Current is null)
            return;
        GrainMeter.Allocate(
            original is Array array
                ? array.Length * MemorySize.OfValue(array.GetType().GetElementType()!)
                : MemorySize.OfObject(original.GetType())
        );
    }

    private static class SizeOf<T>
        where T : allows ref struct
    {
        public static readonly long Value = MemorySize.OfValue(typeof(T));
        public static readonly long Object = MemorySize.OfObject(typeof(T));
    }
}

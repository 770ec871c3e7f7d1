namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Estimates how many bytes a type occupies, generously and for a 64-bit process. It reads only declarations, and no
/// private field of .NET, so all machines compute the same numbers.
/// </summary>
/// <remarks>
/// Unlike <see cref="GrainPrices"/>, these estimates are part of the stored format, because they decide which states
/// are within <see cref="GrainPrices.MaxStateMemory"/>.
/// </remarks>
internal static class MemorySize
{
    private const int Word = 8;
    private const int Header = 16;
    private const int PlatformObject = 64;
    private const int Growth = 3; // a full array, plus its replacement of twice the size
    private const int FirstCapacity = 4;

    private static readonly ConcurrentDictionary<Type, long> Values = new();
    private static readonly ConcurrentDictionary<Type, long> Objects = new();

    /// <summary>The bytes of an array element of this type: a struct, or a reference.</summary>
    public static long OfValue(Type type) => Values.GetOrAdd(type, MeasureValue);

    /// <summary>The bytes of an object on the heap, without the objects that it refers to. A struct is measured as boxed.</summary>
    public static long OfObject(Type type) => Objects.GetOrAdd(type, MeasureObject);

    /// <summary>The bytes of an element in a list, a queue or a stack, including spare capacity.</summary>
    public static long InList(long valueBytes) => Growth * valueBytes;

    /// <summary>The bytes of an element in a hash table, a tree or a linked list.</summary>
    public static long InNode(long valueBytes) => PlatformObject + InList(valueBytes);

    private static long MeasureValue(Type type) =>
        Type.GetTypeCode(type) switch
        {
            _ when !type.IsValueType => Word,
            TypeCode.Boolean or TypeCode.Byte or TypeCode.SByte => 1,
            TypeCode.Char or TypeCode.Int16 or TypeCode.UInt16 => 2,
            TypeCode.Int32 or TypeCode.UInt32 or TypeCode.Single => 4,
            TypeCode.Int64 or TypeCode.UInt64 or TypeCode.Double or TypeCode.DateTime => 8,
            _ when !TypeNames.IsOfPlatform(type) => Math.Max(
                Math.Max(Word, type.StructLayoutAttribute?.Size ?? 0),
                OfFields(type) * (type.GetCustomAttribute<InlineArrayAttribute>()?.Length ?? 1)
            ),
            _ when Is(type, typeof(Nullable<>)) => Word + OfTypeArguments(type),
            _ when Is(type, typeof(KeyValuePair<,>)) || type.IsAssignableTo(typeof(ITuple)) => OfTypeArguments(type),
            _ => 2 * Word, // decimal, Guid, DateTimeOffset and their like
        };

    private static long MeasureObject(Type type) =>
        type switch
        {
            _ when type == typeof(object) => Header,
            _ when type == typeof(string) || type.IsArray => 2 * Header,
            _ when type == typeof(Random) => 5 * PlatformObject,
            { IsValueType: true } when !Is(type, typeof(ImmutableArray<>)) => Header + Align(OfValue(type)),
            { BaseType: { } parent } when !TypeNames.IsOfPlatform(type) => OfObject(parent) + OfFields(type),
            _ => PlatformObject + (FirstCapacity * OfTypeArguments(type)),
        };

    private static long OfFields(Type type) =>
        type.GetFields(TypeMember.Own).Sum(static field => Align(OfValue(field.FieldType)));

    private static long OfTypeArguments(Type type) =>
        type.GenericTypeArguments.Sum(static argument => Align(OfValue(argument)));

    private static long Align(long bytes) => (bytes + Word - 1) / Word * Word;

    private static bool Is(Type type, Type generic) => type.IsGenericType && type.GetGenericTypeDefinition() == generic;
}

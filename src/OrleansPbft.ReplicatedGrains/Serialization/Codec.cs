using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Writes and reads the values of one declared type as JSON (ADR 0040). Equal contents have equal bytes at every
/// replica, and a value is kept or refused, never changed.
/// </summary>
internal abstract class Codec(Type type)
{
    /// <summary>What reading any value is charged, as bytes of memory.</summary>
    public const int TokenBytes = 16;

    public Type Type { get; } = type;

    /// <summary>The memory that reading a value takes, without its members, elements and characters.</summary>
    public long Bytes { get; } = type.IsValueType || type.ContainsGenericParameters ? 0 : MemorySize.OfObject(type);

    /// <summary>Why its values cannot be kept, as the predicate of a sentence; null if they can.</summary>
    public virtual string? Problem => null;

    /// <summary>The codecs of its members or elements, each with the step of the path that leads there.</summary>
    public virtual IEnumerable<(string Step, Codec Codec)> Children => [];

    /// <summary>Describes its JSON layout in one line; null if the name of the type implies it.</summary>
    public virtual string? Shape => null;

    /// <summary>String or Number if every value is one, and so can be a property name; otherwise Undefined.</summary>
    public virtual JsonValueKind Token => JsonValueKind.Undefined;

    /// <summary>Writes a value that is not null.</summary>
    /// <exception cref="CodecException">It would be read back as something else.</exception>
    public abstract void Write(ValueWriter writer, object value);

    /// <summary>True if a value cannot change, and would be read back as it is. It then needs no copy.</summary>
    public virtual bool CanShare(object value) => false;

    /// <summary>Reads a value that is not null.</summary>
    /// <param name="json">It begins at the value's first token, and ends at its last.</param>
    /// <exception cref="CodecException">It is not a value of this type.</exception>
    public abstract object Read(ValueReader reader, ref Utf8JsonReader json);

    protected CodecException Mismatch() => new($"is not a valid {TypeNames.Describe(Type)}.");

    protected void Require(bool isValid)
    {
        if (!isValid)
            throw Mismatch();
    }
}

/// <summary>Stands for a type whose values cannot be kept.</summary>
internal sealed class UnsupportedCodec(Type type, string remedy) : Codec(type)
{
    public override string Problem => $"is of the type {TypeNames.Describe(Type)}, which cannot be kept. {remedy}";

    public override void Write(ValueWriter writer, object value) => throw new CodecException(Problem);

    public override object Read(ValueReader reader, ref Utf8JsonReader json) => throw new CodecException(Problem);
}

/// <summary>A value cannot be written or read. The text is the same at every replica.</summary>
/// <param name="problem">The predicate of a sentence whose subject is <see cref="Path"/>.</param>
internal sealed class CodecException(string problem) : Exception(problem)
{
    /// <summary>Leads from the whole value to the part, such as <c>.orders[].price</c>.</summary>
    public string Path { get; private set; } = "";

    /// <summary>Prepends a step to the path. It returns false, so that it can be an exception filter.</summary>
    public bool Prepend(string step)
    {
        Path = step + Path;
        return false;
    }
}

/// <summary>Begins the message of a refusal, such as "The result". Only a refusal formats it.</summary>
/// <param name="Grain">The grain that the value belongs to, if any.</param>
internal readonly record struct ValueName(string Text, GrainPath? Grain = null)
{
    public static implicit operator ValueName(string text) => new(text);

    public override string ToString() => Grain is { } grain ? $"{Text} of {grain}" : Text;
}

/// <summary>Names types for people and for other programs.</summary>
internal static class TypeNames
{
    private static readonly ConditionalWeakTable<Assembly, object> PlatformAssemblies = [];

    /// <summary>The name as in C#, without namespaces.</summary>
    public static string Describe(Type type)
    {
        if (Nullable.GetUnderlyingType(type) is { } value)
            return Describe(value) + "?";
        if (type.IsArray)
            return $"{Describe(type.GetElementType()!)}[{new string(',', type.GetArrayRank() - 1)}]";
        var name = Visible(type).Name.Split('`')[0];
        return type.IsGenericType ? $"{name}<{string.Join(", ", type.GetGenericArguments().Select(Describe))}>" : name;
    }

    /// <summary>The type, or for the class of a grain reference its interface.</summary>
    public static Type Visible(Type type) =>
        type.IsSubclassOf(typeof(GrainProxy)) ? GrainInterface.LeavesOf(type)[0]
        : type.IsSubclassOf(typeof(ObserverProxy)) ? typeof(IGrainObserver)
        : type;

    /// <summary>The <c>[Alias]</c> of a type or method; null if it has none.</summary>
    public static string? AliasOf(MemberInfo member) =>
        member.GetCustomAttributes(typeof(AliasAttribute), inherit: false) is [AliasAttribute alias, ..]
            ? alias.Alias
            : null;

    /// <summary>True for a type that is part of .NET or Orleans.</summary>
    public static bool IsOfPlatform(Type type) => IsOfPlatform(type.Assembly);

    /// <inheritdoc cref="IsOfPlatform(Type)"/>
    public static bool IsOfPlatform(Assembly assembly) =>
        (bool)PlatformAssemblies.GetValue(assembly, static one => HasPlatformName(one));

    private static bool HasPlatformName(Assembly assembly) =>
        assembly.GetName().Name!.Split('.')[0] is "System" or "Orleans"
        && assembly.GetCustomAttributes(typeof(AssemblyCompanyAttribute), inherit: false)
            is [AssemblyCompanyAttribute { Company: "Microsoft" or "Microsoft Corporation" }];
}

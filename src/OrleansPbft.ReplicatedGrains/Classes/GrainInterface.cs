using System.Globalization;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The interface of a replicated grain: its name, and the format of its keys.</summary>
internal sealed class GrainInterface
{
    private const int MaxKeyChars = 1024;

    private static readonly ConditionalWeakTable<Type, GrainInterface> Known = [];

    private static readonly ConditionalWeakTable<Type, GrainInterface[]> OfReferences = [];

    private static readonly (Type Marker, string Name)[] KeyTypes =
    [
        (typeof(IGrainWithStringKey), nameof(String)),
        (typeof(IGrainWithIntegerKey), nameof(Int64)),
        (typeof(IGrainWithGuidKey), nameof(Guid)),
        (typeof(IGrainWithIntegerCompoundKey), "Int64+String"),
        (typeof(IGrainWithGuidCompoundKey), "Guid+String"),
    ];

    private GrainInterface(Type type)
    {
        Type = type;
        Name = TypeNames.AliasOf(type) ?? (type.Name is ['I', >= 'A' and <= 'Z', ..] ? type.Name[1..] : type.Name);
        var keys = Array.FindAll(KeyTypes, one => type.IsAssignableTo(one.Marker));
        KeyType = keys is [var first, ..] ? first.Name : nameof(String);
        Problem =
            keys.Length > 1
                ? $"{type.Name} has {keys.Length} kinds of keys. Let it extend only one of {string.Join(" and ", keys.Select(static one => one.Marker.Name))}."
            : Name.Length == 0 || Name.AsSpan().ContainsAny("/~")
                ? $"The grain '{Name}' must have a name without / and ~. Give {type.Name} another [Alias]."
            : type.IsGenericType
                ? $"{TypeNames.Describe(type)} is generic, which the interface of a replicated grain cannot be. Derive an interface for each type argument."
            : null;
    }

    public Type Type { get; }

    /// <summary>Its alias, or its name without the I.</summary>
    public string Name { get; }

    /// <summary>String, Int64 or Guid, and <c>+String</c> after it for a compound key.</summary>
    public string KeyType { get; }

    /// <summary>Why it cannot be the interface of a class; null if it can.</summary>
    public string? Problem { get; }

    private bool IsInteger => KeyType.StartsWith(nameof(Int64), StringComparison.Ordinal);

    /// <exception cref="OperationRejectedException">It is not the interface of a replicated grain.</exception>
    public static GrainInterface Of(Type type) =>
        Known.GetValue(type, static type =>
            type.IsInterface && type.IsAssignableTo(typeof(IReplicatedGrain))
                ? new(type)
                : throw new OperationRejectedException(
                    $"{type.Name} is not a replicated grain. Use an interface that extends {nameof(IReplicatedGrain)}."
                )
        );

    /// <summary>The interface of a reference of Orleans; null if it is not one of a replicated grain.</summary>
    public static GrainInterface? OfReference(Type type) =>
        OfReferences.GetValue(type, static type => Array.ConvertAll(LeavesOf(type), Of)) is [var only] ? only : null;

    /// <summary>The interface that names a class: of several, the one with the class's own name, or else the first.</summary>
    public static GrainInterface OfClass(Type type)
    {
        var leaves = Array.ConvertAll(LeavesOf(type), Of);
        return Array.Find(leaves, one => one.Type.Name == $"I{type.Name}") ?? leaves[0];
    }

    /// <summary>The interfaces of a class that extend <see cref="IReplicatedGrain"/>, and the ordinary ones that those extend.</summary>
    public static Type[] AllOf(Type type)
    {
        var replicated = Array.FindAll(type.GetInterfaces(), static one =>
            one.IsAssignableTo(typeof(IReplicatedGrain))
        );
        return Array.FindAll(type.GetInterfaces(), one =>
            one != typeof(IReplicatedGrain) && !TypeNames.IsOfPlatform(one) && replicated.Any(one.IsAssignableFrom)
        );
    }

    /// <summary>Gets or makes an interface that extends all of a class, because a proxy implements only one.</summary>
    public static Type UnionOf(Type type)
    {
        var leaves = LeavesOf(type);
        if (leaves is [var only])
            return only;
        var name = OfClass(type).Type.Name;
        var union = AssemblyBuilder
            .DefineDynamicAssembly(new($"{type.FullName}.Interfaces"), AssemblyBuilderAccess.Run)
            .DefineDynamicModule(name)
            .DefineType(name, TypeAttributes.Public | TypeAttributes.Interface | TypeAttributes.Abstract);
        Array.ForEach(leaves, union.AddInterfaceImplementation);
        return union.CreateType();
    }

    /// <summary>Those of <see cref="AllOf"/> that no other one extends.</summary>
    public static Type[] LeavesOf(Type type)
    {
        var all = AllOf(type);
        return Array.FindAll(all, one => !all.Any(other => other != one && one.IsAssignableFrom(other)));
    }

    /// <summary>Joins the parts of a key. As in Orleans, a blank extension is none.</summary>
    public static string FormatKey(object key, string? extension = null) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{key}{(string.IsNullOrWhiteSpace(extension) ? "" : "+" + extension)}"
        );

    /// <summary>Returns the canonical form of a key, so that all callers reach the same grain.</summary>
    /// <exception cref="OperationRejectedException">It is not a valid key of this grain.</exception>
    public string Normalize(string key)
    {
        if (key.Length > MaxKeyChars)
            throw new OperationRejectedException(
                $"The key of a grain has at most {MaxKeyChars} characters, not {key.Length}."
            );
        ServiceState.RequireUnicode(key, "The key of a grain");
        if (KeyType == nameof(String) || (IsInteger && IsPlainNumber(key)))
            return key;
        var (primary, extension) = Split(key);
        return FormatKey(primary, extension);
    }

    /// <summary>Converts a key to Orleans' format.</summary>
    public IdSpan ToIdSpan(string key) =>
        KeyType == nameof(String)
            ? IdSpan.Create(key)
            : Split(key) switch
            {
                (long number, var extension) => GrainIdKeyExtensions.CreateIntegerKey(number, extension),
                var (guid, extension) => GrainIdKeyExtensions.CreateGuidKey((Guid)guid, extension),
            };

    /// <summary>The grain with a key in Orleans' format.</summary>
    public GrainPath PathOf(IdSpan key)
    {
        if (KeyType == nameof(String))
            return new(Name, key.ToString() ?? "");
        var id = GrainId.Create(GrainType.Create(Name), key);
        string? extension;
        object primary = IsInteger ? id.GetIntegerKey(out extension) : id.GetGuidKey(out extension);
        return new(Name, FormatKey(primary, extension));
    }

    private static bool IsPlainNumber(string key) =>
        key is [not '0', ..] and { Length: <= 18 } && !key.AsSpan().ContainsAnyExceptInRange('0', '9');

    private (object Primary, string? Extension) Split(string key)
    {
        var parts = KeyType.Contains('+', StringComparison.Ordinal) ? key.Split('+', 2) : [key];
        var (primary, extension) = (parts[0], parts.ElementAtOrDefault(1));
        if (IsInteger && long.TryParse(primary, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var n))
            return (n, extension);
        if (!IsInteger && Guid.TryParse(primary, out var guid))
            return (guid, extension);
        throw new OperationRejectedException(
            $"The key of a grain {Name} is of the type {KeyType}, which '{key}' is not."
        );
    }
}

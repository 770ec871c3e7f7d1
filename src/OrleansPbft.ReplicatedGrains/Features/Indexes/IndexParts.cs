using System.Reflection;
using System.Runtime.CompilerServices;
using OrleansPbft.Client;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>What the parts of an index mean. A query gives its values by position, so an upgrade must keep that.</summary>
/// <param name="Names">For each part, its path in lower case. It is empty for an element of a tuple without names.</param>
/// <param name="Types">For each part, a name that all types share whose values a query writes and sorts alike.</param>
internal sealed record IndexParts(string[] Names, string[] Types)
{
    public static IndexParts Of(PropertyInfo property, KeyLayout layout) =>
        new(
            layout.Parts is [_]
                ? [property.Name.ToLowerInvariant()]
                :
                [
                    .. NamesIn(
                        Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType,
                        "",
                        TupleNamesOf(property)
                    ),
                ],
            Array.ConvertAll(layout.Parts, static part => KindOf(part.Codec.Type))
        );

    public static IndexParts Parse(SchemaLine line) =>
        new((line.TupleNames ?? "").Split(','), (line.Type ?? "").Split(','));

    public SchemaLine ToLine(string index) =>
        new(SchemaKind.Index, index) { Type = string.Join(',', Types), TupleNames = string.Join(',', Names) };

    public bool Matches(IndexParts? other) =>
        other is not null && Names.SequenceEqual(other.Names) && Types.SequenceEqual(other.Types);

    /// <summary>Describes how an unchanged query would misread an index that had these parts; null if it would not.</summary>
    /// <param name="hasOtherCode">True if the getter has changed, so that another name may be more than a rename.</param>
    public string? FindConflict(GrainIndex index, bool hasOtherCode)
    {
        var now = index.Parts;
        var changed = Names
            .Zip(Types, now.Names.Zip(now.Types))
            .Where(part =>
                part is var (name, type, (newName, newType))
                && (
                    type != newType
                    || (name is "" && hasOtherCode && Types.Count(other => other == type) > 1) // they may have swapped
                    || (
                        name != newName
                        && name is not ""
                        && (now.Names.Contains(name) || (hasOtherCode && newName is not ""))
                    )
                )
            );
        return changed.Any()
            ? $"The index {index} had the parts {this}, and now has {now}. An unchanged query would find other grains. Keep the parts, or give the index another name."
            : null;
    }

    public override string ToString() =>
        $"({string.Join(", ", Types.Zip(Names, static (type, name) => $"{type} {name}".TrimEnd()))})";

    private static Queue<string?> TupleNamesOf(MemberInfo member) =>
        new(member.GetCustomAttribute<TupleElementNamesAttribute>()?.TransformNames ?? []);

    /// <param name="tupleNames">The compiler lists the names of a tuple's elements before those of the tuples in it.</param>
    private static List<string> NamesIn(Type type, string path, Queue<string?> tupleNames)
    {
        if (OrderedKey.FieldsOf(type) is not [_, ..] fields)
            return [path.TrimStart('.').ToLowerInvariant()];
        var isTuple = type.IsAssignableTo(typeof(ITuple));
        var names = Array.ConvertAll(fields, part => !isTuple ? TypeMember.Normalize(part.Name)
            : type.IsValueType && tupleNames.TryDequeue(out var name) ? name
            : null);
        return
        [
            .. fields
                .Zip(names)
                .SelectMany(part =>
                    NamesIn(
                        part.First.FieldType,
                        part.Second is null ? path : $"{path}.{part.Second}",
                        isTuple ? tupleNames : TupleNamesOf(part.First)
                    )
                ),
        ];
    }

    private static string KindOf(Type type) =>
        type.IsEnum ? "enum"
        : type.IsInterface ? "grain"
        : Type.GetTypeCode(type) is >= TypeCode.SByte and <= TypeCode.Decimal ? "number"
        : type.Name.ToLowerInvariant();
}

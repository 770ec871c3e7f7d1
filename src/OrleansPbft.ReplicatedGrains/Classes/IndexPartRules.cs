namespace OrleansPbft.ReplicatedGrains;

/// <summary>Derives the <see cref="IndexParts"/> of a property, and compares them with stored ones.</summary>
internal static class IndexPartRules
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

    /// <summary>Describes how an unchanged query would misread an index that had these parts; null if it would not.</summary>
    /// <param name="hasOtherCode">True if the getter has changed, so that another name may be more than a rename.</param>
    public static string? FindConflict(this IndexParts stored, GrainIndex index, bool hasOtherCode)
    {
        var now = index.Parts;
        var changed = stored
            .Names.Zip(stored.Types, now.Names.Zip(now.Types))
            .Where(part =>
                part is var (name, type, (newName, newType))
                && (
                    type != newType
                    || (name is "" && hasOtherCode && stored.Types.Count(other => other == type) > 1) // they may have swapped
                    || (
                        name != newName
                        && name is not ""
                        && (now.Names.Contains(name) || (hasOtherCode && newName is not ""))
                    )
                )
            );
        return changed.Any()
            ? $"The index {index} had the parts {stored}, and now has {now}. An unchanged query would find other grains. Keep the parts, or give the index another name."
            : null;
    }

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

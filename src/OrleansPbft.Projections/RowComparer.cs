using System.Collections;
using System.Reflection;
using System.Text.Json;

namespace OrleansPbft.Projections;

/// <summary>Compares a row that was written with what a query of the table returns.</summary>
/// <remarks>
/// Columns round, pad, cut and convert values without an error, by rules that depend on the database, the driver, the
/// model and the actual table. Only reading the row back knows them all.
/// </remarks>
internal static class RowComparer
{
    private const int MaxDepth = 32;

    /// <summary>Names the first property whose value has changed; null if none has.</summary>
    public static string? FindDifference(ITypeBase type, object written, object stored)
    {
        foreach (var property in type.GetProperties())
        {
            if (
                !property.IsShadowProperty()
                && property.ValueGenerated != ValueGenerated.OnAddOrUpdate
                && !AreEqual(property, ValueOf(property, written), ValueOf(property, stored))
            )
                return property.Name;
        }

        foreach (var part in type.GetComplexProperties())
        {
            if (FindDifference(part, part.ComplexType, written, stored) is { } name)
                return name;
        }

        foreach (var owned in (type as IEntityType)?.GetNavigations() ?? [])
        {
            if (
                owned is { ForeignKey.IsOwnership: true, IsOnDependent: false }
                && FindDifference(owned, owned.TargetEntityType, written, stored) is { } name
            )
                return name;
        }

        return null;
    }

    private static object? ValueOf(IPropertyBase property, object owner) => property.GetGetter().GetClrValue(owner);

    /// <remarks>The rows of an owned collection have no order.</remarks>
    private static string? FindDifference(IPropertyBase part, ITypeBase type, object written, object stored)
    {
        var (left, right) = (ValueOf(part, written), ValueOf(part, stored));
        if (part.IsCollection)
            return HaveSameItems(left as IEnumerable, right as IEnumerable, (a, b) =>
                FindDifference(type, a!, b!) is null
            )
                ? null
                : part.Name;
        if (left is null || right is null)
            return left == right ? null : part.Name;
        return FindDifference(type, left, right) is { } name ? $"{part.Name}.{name}" : null;
    }

    /// <remarks>PostgreSQL keeps the meaning of JSON, and not its spelling.</remarks>
    private static bool AreEqual(IProperty property, object? written, object? stored) =>
        AreEqual(written, stored, depth: 0)
        || (
            (written, stored) is (string left, string right)
            && property.GetColumnType() == "jsonb"
            && JsonElement.DeepEquals(JsonElement.Parse(left), JsonElement.Parse(right))
        );

    /// <remarks>The model's comparers would not do: some ignore case or padding, and a converted class often has none.</remarks>
    private static bool AreEqual(object? left, object? right, int depth) =>
        (left, right) switch
        {
            (null, _) or (_, null) or (string, _) => Equals(left, right),
            (JsonDocument a, JsonDocument b) => JsonElement.DeepEquals(a.RootElement, b.RootElement),
            (JsonElement a, JsonElement b) => JsonElement.DeepEquals(a, b),
            (byte[] a, byte[] b) => a.AsSpan().SequenceEqual(b),
            _ when left.Equals(right) => true,
            _ when depth == MaxDepth => false,
            (IEnumerable a, IEnumerable b) when IsUnordered(a) => HaveSameItems(a, b, (x, y) =>
                AreEqual(x, y, depth + 1)
            ),
            (IEnumerable a, IEnumerable b) => a.Cast<object?>()
                .SequenceEqual(
                    b.Cast<object?>(),
                    EqualityComparer<object?>.Create((x, y) => AreEqual(x, y, depth + 1))
                ),
            _ => left.GetType() is var type
                && type == right.GetType()
                && (type.IsGenericType || !TypeNames.IsOfPlatform(type))
                && HaveSameMembers(type, left, right, depth),
        };

    private static bool IsUnordered(IEnumerable items) =>
        items is IDictionary || items.GetType().GetInterface(typeof(ISet<>).Name) is not null;

    /// <summary>Compares what a serializer in a converter is expected to keep.</summary>
    private static bool HaveSameMembers(Type type, object left, object right, int depth) =>
        !type.IsEnum
        && type.GetProperties(BindingFlags.Instance | BindingFlags.Public)
            .Where(static property => property.CanRead && property.GetIndexParameters() is [])
            .Select(property => (Left: property.GetValue(left), Right: property.GetValue(right)))
            .Concat(
                type.GetFields(BindingFlags.Instance | BindingFlags.Public)
                    .Select(member => (Left: member.GetValue(left), Right: member.GetValue(right)))
            )
            .ToArray()
            is [_, ..] members
        && Array.TrueForAll(members, pair => AreEqual(pair.Left, pair.Right, depth + 1));

    private static bool HaveSameItems(IEnumerable? left, IEnumerable? right, Func<object?, object?, bool> areEqual)
    {
        // Items mostly keep their order, so searching from the end finds each one at once.
        List<object?> unmatched = [.. right?.Cast<object?>().Reverse() ?? []];
        foreach (var item in left ?? Array.Empty<object>())
        {
            if (unmatched.FindLastIndex(other => areEqual(item, other)) is not (>= 0 and var index))
                return false;
            unmatched.RemoveAt(index);
        }

        return unmatched is [];
    }
}

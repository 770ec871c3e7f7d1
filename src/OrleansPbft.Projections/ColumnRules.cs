using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;

namespace OrleansPbft.Projections;

/// <summary>
/// Predicts from the model which rows a database will reject. Finding a refused row by trial takes several
/// transactions, so a client that keeps writing such values could otherwise starve the rows of all other clients.
/// </summary>
internal static class ColumnRules
{
    public const string PostgreSql = "Npgsql.EntityFrameworkCore.PostgreSQL";
    public const string Sqlite = "Microsoft.EntityFrameworkCore.Sqlite";

    /// <summary>Returns why the database will refuse a row; null if no reason is known.</summary>
    public static string? FindViolation(DbContext database, Type rowType, ProjectedRow row)
    {
        var provider = database.Database.ProviderName;
        foreach (var property in database.Model.FindEntityType(rowType)!.GetProperties())
        {
            if (
                !property.IsShadowProperty()
                && property.ValueGenerated == ValueGenerated.Never
                && property.GetTypeMapping().Converter is null
                && FindViolation(provider, property, property.GetGetter().GetClrValue(row)) is { } violation
            )
                return $"The database cannot store the row: {property.Name} {violation}.";
        }

        return null;
    }

    /// <summary>Lists the properties whose columns have fixed decimal places. SQLite keeps all places.</summary>
    public static (IProperty Property, int Scale)[] ListScales(DbContext database, IEntityType entity) =>
        [
            .. from property in entity.GetProperties()
            let type = property.GetRelationalTypeMapping()
            where database.Database.ProviderName != Sqlite && !property.IsShadowProperty()
            where type.ClrType == typeof(decimal) && type.Converter is null && type.Precision is not null
            select (property, Math.Max(0, type.Scale ?? 0)),
        ];

    /// <summary>Returns why the database would silently change a row; null if it would not.</summary>
    public static string? FindRounding((IProperty Property, int Scale)[] scales, ProjectedRow row)
    {
        foreach (var (property, scale) in scales)
        {
            if (
                property.GetGetter().GetClrValue(row) is decimal number
                && number.Scale > scale
                && decimal.Round(number, scale) != number
            )
                return $"The database would round {property.Name} to {scale} decimal places. Widen the column, or round the number in the mapping.";
        }

        return null;
    }

    private static string? FindViolation(string? provider, IProperty property, object? value) =>
        (provider, value) switch
        {
            (_, null) when !property.IsNullable => "is null",
            (Sqlite, double.NaN or float.NaN) => "is NaN",
            (PostgreSql, string text) when text.Contains('\0') => "contains the character U+0000",
            (PostgreSql, string text)
                when property.GetMaxLength() is > 0 and var limit && text.EnumerateRunes().Count() > limit =>
                $"has more than {limit} characters",
            (PostgreSql, DateTimeOffset { Offset.Ticks: not 0 } or DateTime { Kind: not DateTimeKind.Utc })
                when NeedsUtc(property) => "is not in UTC",
            _ => null,
        };

    private static bool NeedsUtc(IProperty property) =>
        property.GetColumnType() == "timestamp with time zone"
        && !(AppContext.TryGetSwitch("Npgsql.EnableLegacyTimestampBehavior", out var isLegacy) && isLegacy);
}

using Microsoft.EntityFrameworkCore.Storage.ValueConversion;

namespace OrleansPbft.Projections;

/// <summary>Lays out the numbers and times that SQLite has no type for, so that plain SQL compares them by value.</summary>
/// <remarks>
/// The property keeps its exact form, in a column such as <c>FeeExact</c>. Its own name goes to a column that SQLite
/// computes from that. Only built-in functions and collations are used, because any program may open the file.
/// </remarks>
internal static class SqliteColumns
{
    /// <summary>Follows a property's name in the name of the shadow property that has the computed column.</summary>
    public const string ByValue = "ByValue";

    private const string TimeFormat = "yyyy-MM-dd HH:mm:ss.FFFFFFF";

    private static readonly DateTimeKind[] KindsBySpaces =
    [
        DateTimeKind.Utc,
        DateTimeKind.Unspecified,
        DateTimeKind.Local,
    ];

    // A suffix such as Z would spoil comparisons. Trailing spaces do not, with the collation RTRIM.
    private static readonly ValueConverter<DateTime, string> WithKind = new(
        static time => Format(time),
        static text => Parse(text)
    );

    private static readonly ValueConverter<DateTimeOffset, DateTime> InUtc = new(
        static time => time.UtcDateTime,
        static time => new DateTimeOffset(time.Ticks, TimeSpan.Zero)
    );

    private static readonly Dictionary<Type, (string StoreType, Func<string, string> Sql)> Computed = new()
    {
        [typeof(decimal)] = ("REAL", static exact => $"CAST({exact} AS REAL)"),
        [typeof(ulong)] = ("NUMERIC", static exact => $"{exact} + ({exact} < 0) * 65536 * 65536 * 4294967296"),
        // SQLite's functions keep only milliseconds, so the fraction is copied.
        [typeof(DateTimeOffset)] = ("TEXT", static exact =>
            $"datetime(substr({exact}, 1, 19) || substr({exact}, -6)) || substr({exact}, 20, length({exact}) - 25)"
        ),
        [typeof(TimeSpan)] = ("REAL", SecondsOf),
    };

    /// <summary>Changes the properties whose storage the application has not chosen itself.</summary>
    public static void Add(List<IMutableProperty> properties)
    {
        var taken = properties.Select(ColumnOf).ToHashSet(StringComparer.OrdinalIgnoreCase);
        Dictionary<IMutablePropertyBase, IMutablePropertyBase> computed = [];
        foreach (var property in properties.Where(HasDefaultStorage))
        {
            var type = Nullable.GetUnderlyingType(property.ClrType) ?? property.ClrType;
            if (type == typeof(DateTime))
            {
                property.SetValueConverter(WithKind);
                property.SetCollation("RTRIM");
            }
            else if (Computed.ContainsKey(type) && ColumnOf(property) is { } column)
            {
                var exact = $"{column}Exact";
                while (taken.Contains(exact))
                    exact += '_';
                computed[property] = AddComputed(property, type, column, exact);
            }
        }

        // LINQ goes on using the application's index, and plain SQL gets one like it.
        foreach (var index in properties.SelectMany(static property => property.GetContainingIndexes()).ToList())
        {
            var parts = index.Properties.Select(part => computed.GetValueOrDefault(part, part)).ToList();
            if (!parts.SequenceEqual(index.Properties) && index.DeclaringEntityType.FindIndex(parts) is null)
                index.DeclaringEntityType.AddIndex(parts);
        }
    }

    private static bool HasDefaultStorage(IMutableProperty property) =>
        property.GetValueConverter() is null
        && property.GetProviderClrType() is null
        && property.GetComputedColumnSql() is null
        && !property.IsKey()
        && !property.IsForeignKey()
        && (property[RelationalAnnotationNames.ColumnType] is not string type || HasTextAffinity(type));

    private static bool HasTextAffinity(string type) =>
        type.Contains("TEXT", StringComparison.OrdinalIgnoreCase)
        || type.Contains("CHAR", StringComparison.OrdinalIgnoreCase);

    private static string? ColumnOf(IMutableProperty property) =>
        StoreObjectIdentifier.Create(property.DeclaringType, StoreObjectType.Table) is { } table
            ? property.GetColumnName(table)
            : property.GetColumnName();

    private static IMutableProperty AddComputed(IMutableProperty property, Type type, string column, string exact)
    {
        var (entity, isInstant) = (property.DeclaringType.ContainingEntityType, type == typeof(DateTimeOffset));
        var computed = entity.AddProperty(
            (property.DeclaringType == entity ? property.Name : column) + ByValue,
            isInstant ? typeof(DateTimeOffset?) : typeof(double?)
        );
        property.SetColumnName(exact);
        computed.SetColumnName(column);
        computed.SetColumnType(Computed[type].StoreType);
        computed.SetComputedColumnSql(
            Computed[type].Sql($"\"{exact.Replace("\"", "\"\"", StringComparison.Ordinal)}\"")
        );
        computed.SetValueConverter(isInstant ? InUtc : null);
        computed.ValueGenerated = ValueGenerated.OnAddOrUpdate;
        return computed;
    }

    /// <summary>Reads the form <c>-1.02:03:04.5</c>, in which the sign, the days and the fraction are optional.</summary>
    private static string SecondsOf(string exact)
    {
        var colon = $"instr({exact}, ':')";
        return $"(1 - 2 * (substr({exact}, 1, 1) = '-')) * (abs(substr({exact}, 1, max({colon} - 4, 0))) * 86400"
            + $" + substr({exact}, {colon} - 2, 2) * 3600 + substr({exact}, {colon} + 1, 2) * 60 + substr({exact}, {colon} + 4))";
    }

    private static string Format(DateTime time) =>
        time.ToString(TimeFormat, CultureInfo.InvariantCulture) + new string(' ', KindsBySpaces.IndexOf(time.Kind));

    private static DateTime Parse(string text) =>
        DateTime.SpecifyKind(
            DateTime.Parse(text, CultureInfo.InvariantCulture, DateTimeStyles.AdjustToUniversal),
            KindsBySpaces[text.Length - text.AsSpan().TrimEnd(' ').Length]
        );
}

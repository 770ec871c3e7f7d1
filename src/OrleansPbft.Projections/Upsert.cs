namespace OrleansPbft.Projections;

/// <summary>
/// Writes rows with <c>INSERT ... ON CONFLICT DO UPDATE</c>, which SQLite and PostgreSQL share. Entity
/// Framework has no such command, and tracking a row takes longer than storing it. Names, types and value converters
/// still come from the context's model. A library for bulk writes would add a second object mapper.
/// </summary>
/// <param name="arrayTypes">For PostgreSQL, the type of an array of each column's values; null for SQLite.</param>
internal sealed class Upsert(
    DbContext database,
    ITable table,
    IColumnMapping[] columns,
    RelationalTypeMapping[]? arrayTypes
)
{
    public const string PostgreSql = "Npgsql.EntityFrameworkCore.PostgreSQL";

    private const string Sqlite = "Microsoft.EntityFrameworkCore.Sqlite";
    private const int MaxRowsInArrays = 4096;

    // SQLite searches all parameters of a statement for each name, so its statements must be short.
    private const int MaxParametersInTuples = 24;

    private static readonly Type[] ArrayElements =
    [
        typeof(string),
        typeof(bool),
        typeof(short),
        typeof(int),
        typeof(long),
        typeof(float),
        typeof(double),
        typeof(decimal),
        typeof(Guid),
        typeof(DateTime),
        typeof(DateTimeOffset),
        typeof(DateOnly),
        typeof(TimeOnly),
        typeof(TimeSpan),
    ];

    /// <summary>
    /// Returns null for another provider, and for a class that needs more than one column for each property: a class
    /// with inheritance, navigations, owned or complex types, shadow properties, or identity columns. In
    /// PostgreSQL, each column must also have a scalar type.
    /// </summary>
    public static Upsert? For(DbContext database, Type rowType)
    {
        var provider = database.Database.ProviderName;
        var entity = database.Model.FindEntityType(rowType)!;
        if (
            provider is not (PostgreSql or Sqlite)
            || entity.GetRootType().GetDirectlyDerivedTypes().Any()
            || entity.GetNavigations().Any()
            || entity.GetComplexProperties().Any()
            || entity.FindPrimaryKey()?.Properties is not [{ Name: nameof(ProjectedRow.Id) }]
            || entity.GetTableMappings().ToList() is not [var mapping]
        )
            return null;
        var columns = mapping
            .ColumnMappings.Where(static column => column.Property.ValueGenerated != ValueGenerated.OnAddOrUpdate)
            .ToArray();
        var isPlain = Array.TrueForAll(columns, static column =>
            !column.Property.IsShadowProperty()
            && (
                column.Property.ValueGenerated == ValueGenerated.Never
                || column.Property.IsPrimaryKey()
                || HasDefault(column.Property)
            )
        );
        if (!isPlain)
            return null;
        if (provider == Sqlite)
            return new(database, mapping.Table, columns, arrayTypes: null);
        var arrays = columns.Select(column => FindArrayOf(database, column)).OfType<RelationalTypeMapping>().ToArray();
        return arrays.Length == columns.Length ? new(database, mapping.Table, columns, arrays) : null;
    }

    /// <summary>True if the database has a value for a column that is left out. The projection must not leave it out.</summary>
    public static bool HasDefault(IProperty property) =>
        !property.IsShadowProperty()
        && property.ValueGenerated == ValueGenerated.OnAdd
        && (property.TryGetDefaultValue(out _) || property.GetDefaultValueSql() is not null);

    /// <summary>Adds or overwrites rows with distinct ids, in the context's transaction.</summary>
    public Task ExecuteAsync(List<ProjectedRow> rows, CancellationToken stop) =>
        arrayTypes is null ? ExecuteWithTuplesAsync(rows, stop) : ExecuteWithArraysAsync(rows, arrayTypes, stop);

    private static RelationalTypeMapping? FindArrayOf(DbContext database, IColumnMapping column)
    {
        var type = column.TypeMapping;
        var element = type.Converter?.ProviderClrType ?? type.ClrType;
        if (!ArrayElements.Contains(element))
            return null;
        if (element.IsValueType) // even for a required column, because an array of plain values would turn null into 0
            element = typeof(Nullable<>).MakeGenericType(element);
        // The array has no length or precision. The column applies those, and refuses text that a cast would cut.
        var storeType = type.StoreType.Split('(', ')') is [var name, _, var suffix] ? name + suffix : type.StoreType;
        var types = database.GetService<IRelationalTypeMappingSource>();
        return types.FindMapping(element.MakeArrayType(), $"{storeType}[]") is { Converter: null } array ? array : null;
    }

    private static void Bind(
        DbCommand command,
        string[] names,
        ProjectedRow[] rows,
        (IClrPropertyGetter Getter, RelationalTypeMapping Type)[] cells
    )
    {
        var parameters = command.Parameters;
        parameters.Clear();
        foreach (var row in rows)
        {
            foreach (var (getter, type) in cells)
                parameters.Add(type.CreateParameter(command, names[parameters.Count], getter.GetClrValue(row)));
        }
    }

    /// <summary>Sends one array for each column. So thousands of rows take one round trip.</summary>
    private async Task ExecuteWithArraysAsync(
        List<ProjectedRow> rows,
        RelationalTypeMapping[] types,
        CancellationToken stop
    )
    {
        foreach (var chunk in rows.Chunk(MaxRowsInArrays))
        {
            await using var command = CreateCommand($"SELECT * FROM unnest{TupleOf(row: 0)}");
            foreach (var (index, column) in columns.Index())
            {
                var (getter, converter) = (column.Property.GetGetter(), column.TypeMapping.Converter);
                var values = Array.CreateInstanceFromArrayType(types[index].ClrType, chunk.Length);
                for (var row = 0; row < chunk.Length; row++)
                {
                    var value = getter.GetClrValue(chunk[row]);
                    values.SetValue(converter is null ? value : converter.ConvertToProvider(value), row);
                }

                command.Parameters.Add(types[index].CreateParameter(command, $"@p{index}", values));
            }

            await command.ExecuteNonQueryAsync(stop);
        }
    }

    /// <summary>Runs one command again and again, which SQLite therefore compiles only once.</summary>
    private async Task ExecuteWithTuplesAsync(List<ProjectedRow> rows, CancellationToken stop)
    {
        var size = Math.Max(1, MaxParametersInTuples / columns.Length);
        var cells = Array.ConvertAll(columns, static column => (column.Property.GetGetter(), column.TypeMapping));
        foreach (var chunks in rows.Chunk(size).GroupBy(static chunk => chunk.Length))
        {
            var tuples = Enumerable.Range(0, chunks.Key).Select(TupleOf);
            var names = Enumerable.Range(0, chunks.Key * columns.Length).Select(static index => $"@p{index}").ToArray();
            await using var command = CreateCommand($"VALUES {string.Join(", ", tuples)}");
            foreach (var chunk in chunks)
            {
                Bind(command, names, chunk, cells);
                await command.ExecuteNonQueryAsync(stop);
            }
        }
    }

    private string TupleOf(int row) =>
        $"({string.Join(", ", Enumerable.Range(row * columns.Length, columns.Length).Select(static index => $"@p{index}"))})";

    private DbCommand CreateCommand(string rows)
    {
        var sql = database.GetService<ISqlGenerationHelper>();
        // The id determines the grain. Assigning the grain's hash again would make SQLite rewrite its index.
        var assignments = columns
            .Where(static column =>
                column.Property.Name is not (nameof(ProjectedRow.Id) or nameof(ProjectedRow.GrainHash))
            )
            .Select(column => $"{NameOf(column)} = excluded.{NameOf(column)}");
        var command = database.Database.GetDbConnection().CreateCommand();
        command.Transaction = database.Database.CurrentTransaction!.GetDbTransaction();
        command.CommandTimeout = database.Database.GetCommandTimeout() ?? command.CommandTimeout;
        command.CommandText = $"""
            INSERT INTO {sql.DelimitIdentifier(table.Name, table.Schema)} ({string.Join(", ", columns.Select(NameOf))})
            {rows}
            ON CONFLICT ({NameOf(columns.Single(static column => column.Property.IsPrimaryKey()))})
            DO UPDATE SET {string.Join(", ", assignments)}
            """;
        return command;

        string NameOf(IColumnMapping column) => sql.DelimitIdentifier(column.Column.Name);
    }
}

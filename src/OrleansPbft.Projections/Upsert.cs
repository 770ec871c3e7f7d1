using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Storage;

namespace OrleansPbft.Projections;

/// <summary>
/// Writes rows with a prepared <c>INSERT ... ON CONFLICT DO UPDATE</c>, which SQLite and PostgreSQL share. Entity
/// Framework has no such command, and tracking a row takes longer than storing it. Names, types and value converters
/// still come from the context's model.
/// </summary>
internal sealed class Upsert(DbContext database, ITable table, IColumnMapping[] columns, int parametersPerStatement)
{
    /// <summary>
    /// Returns null for another provider, and for a class that needs more than one column for each property: a class
    /// with inheritance, navigations, owned or complex types, shadow properties, or defaults in the database.
    /// </summary>
    public static Upsert? For(DbContext database, Type rowType)
    {
        // Each statement is a round trip to PostgreSQL. SQLite searches all parameters of a statement for each name.
        var parameters = database.Database.ProviderName switch
        {
            ColumnRules.PostgreSql => 1000,
            ColumnRules.Sqlite => 24,
            _ => 0,
        };
        var entity = database.Model.FindEntityType(rowType)!;
        if (
            parameters == 0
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
            && (column.Property.ValueGenerated == ValueGenerated.Never || column.Property.IsPrimaryKey())
        );
        return isPlain ? new(database, mapping.Table, columns, parameters) : null;
    }

    /// <summary>Adds or overwrites rows with distinct ids, in the context's transaction.</summary>
    public async Task ExecuteAsync(List<ProjectedRow> rows, CancellationToken stop)
    {
        var fullSize = Math.Max(1, parametersPerStatement / columns.Length);
        var cells = Array.ConvertAll(columns, static column => (column.Property.GetGetter(), column.TypeMapping));
        foreach (var chunks in rows.Chunk(fullSize).GroupBy(static chunk => chunk.Length))
        {
            await using var command = CreateCommand(rows: chunks.Key);
            // PostgreSQL keeps a prepared statement for the life of the connection, so only one size is prepared.
            var shouldPrepare = chunks.Key == fullSize;
            foreach (var chunk in chunks)
            {
                Bind(command, chunk, cells);
                if (shouldPrepare)
                    await command.PrepareAsync(stop);
                shouldPrepare = false;
                await command.ExecuteNonQueryAsync(stop);
            }
        }
    }

    private static void Bind(
        DbCommand command,
        ProjectedRow[] rows,
        (IClrPropertyGetter Getter, RelationalTypeMapping Type)[] cells
    )
    {
        var parameters = command.Parameters;
        var index = 0;
        foreach (var row in rows)
        {
            foreach (var (getter, type) in cells)
            {
                // Only CreateParameter applies all of a provider's conversions. A prepared command must keep its first
                // parameter objects, so later rows copy the converted values into those objects.
                var value = getter.GetClrValue(row);
                if (index == parameters.Count)
                    parameters.Add(type.CreateParameter(command, $"@p{index}", value));
                else
                    parameters[index].Value = type.CreateParameter(command, "p", value).Value;
                index++;
            }
        }
    }

    private DbCommand CreateCommand(int rows)
    {
        var sql = database.GetService<ISqlGenerationHelper>();
        var tuples = Enumerable
            .Range(0, rows * columns.Length)
            .Select(static index => $"@p{index}")
            .Chunk(columns.Length)
            .Select(static names => $"({string.Join(", ", names)})");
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
            VALUES {string.Join(", ", tuples)}
            ON CONFLICT ({NameOf(columns.Single(static column => column.Property.IsPrimaryKey()))})
            DO UPDATE SET {string.Join(", ", assignments)}
            """;
        return command;

        string NameOf(IColumnMapping column) => sql.DelimitIdentifier(column.Column.Name);
    }
}

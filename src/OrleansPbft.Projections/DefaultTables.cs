using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Migrations.Operations;

namespace OrleansPbft.Projections;

/// <summary>Keeps the tables of the default database in the shape of their row classes. It has no migrations.</summary>
internal static class DefaultTables
{
    /// <summary>Returns the SQL that creates the tables of all projected rows.</summary>
    public static string Describe(DbContext database) =>
        string.Join('\n', ListTables(database).SelectMany(static table => table.Statements));

    /// <summary>Creates each table that is missing or has another shape, in the transaction that begins a fill.</summary>
    public static async Task UpdateAsync(DbContext database, CancellationToken stop)
    {
        foreach (var (table, statements) in ListTables(database))
        {
            var stored = await database
                .Database.SqlQuery<string>(
                    $"SELECT sql FROM sqlite_schema WHERE tbl_name = {table.Name} COLLATE NOCASE AND sql IS NOT NULL"
                )
                .ToListAsync(stop);
            if (stored is [])
                await ExecuteAsync(database, statements, stop);
            else if (statements.Except(stored).Any())
                await ReplaceAsync(database, table, statements, stop);
        }
    }

    /// <summary>Keeps the rows that still fit until the fill overwrites them, and the owner's own indexes and triggers.</summary>
    private static async Task ReplaceAsync(
        DbContext database,
        ITable table,
        string[] statements,
        CancellationToken stop
    )
    {
        var additions = await database
            .Database.SqlQuery<string>(
                $"""
                SELECT sql FROM sqlite_schema WHERE tbl_name = {table.Name} COLLATE NOCASE
                AND type <> 'table' AND sql IS NOT NULL AND name NOT GLOB {$"IX_{table.Name}_*"}
                """
            )
            .ToListAsync(stop);
        var old = await database
            .Database.SqlQuery<string>($"SELECT name FROM pragma_table_info({table.Name})")
            .ToListAsync(stop);
        var sql = database.GetService<ISqlGenerationHelper>();
        // The model's own indexes come with the statements, also those to which it gives a name.
        foreach (var index in table.Indexes)
            additions.RemoveAll(addition =>
                addition.Contains($" INDEX {sql.DelimitIdentifier(index.Name)} ON ", StringComparison.Ordinal)
            );
        var copied = (
            from column in table.Columns
            where column.ComputedColumnSql is null
            let source = old.Find(name => name == column.Name) ?? old.Find(name => $"{name}Exact" == column.Name)
            where source is not null
            select (From: sql.DelimitIdentifier(source), To: sql.DelimitIdentifier(column.Name))
        ).ToList();
        var (name, from, to) = (
            sql.DelimitIdentifier(table.Name),
            string.Join(", ", copied.Select(static column => column.From)),
            string.Join(", ", copied.Select(static column => column.To))
        );
        await ExecuteAsync(
            database,
            [
                $"CREATE TABLE pbft_replaced AS SELECT * FROM {name}", // renaming the table would also change views
                $"DROP TABLE {name}",
                .. statements,
                .. copied is []
                    ? []
                    : (string[])[$"INSERT OR IGNORE INTO {name} ({to}) SELECT {from} FROM pbft_replaced"],
                "DROP TABLE pbft_replaced",
                .. additions,
            ],
            stop
        );
    }

    private static async Task ExecuteAsync(DbContext database, string[] statements, CancellationToken stop)
    {
        await using var command = database.Database.GetDbConnection().CreateCommand();
        command.CommandText = string.Join(";\n", statements);
        await command.ExecuteNonQueryAsync(stop);
    }

    /// <summary>Lists each table with its statements, spelt as SQLite records them.</summary>
    private static IEnumerable<(ITable Table, string[] Statements)> ListTables(DbContext database)
    {
        var model = database.GetService<IDesignTimeModel>().Model;
        var generator = database.GetService<IMigrationsSqlGenerator>();
        var schema = model.GetRelationalModel();
        return from operation in database.GetService<IMigrationsModelDiffer>().GetDifferences(null, schema)
            where operation is CreateTableOperation or CreateIndexOperation
            let target = (ITableMigrationOperation)operation
            group operation by schema.FindTable(target.Table, target.Schema)! into table
            where
                table.Key.EntityTypeMappings.Any(static mapped =>
                    RowConventions.IsProjected(mapped.TypeBase.ContainingEntityType)
                )
            select (
                table.Key,
                generator
                    .Generate([.. table], model)
                    .Select(command => AddTypes(command.CommandText.TrimEnd().TrimEnd(';'), table.Key))
                    .ToArray()
            );
    }

    /// <summary>Entity Framework omits the type of a computed column, without which <c>Fee &gt; '20'</c> is never true.</summary>
    private static string AddTypes(string statement, ITable table) =>
        table
            .Columns.Where(static column =>
                column.PropertyMappings.Any(static mapped =>
                    mapped.Property.Name.EndsWith(SqliteColumns.ByValue, StringComparison.Ordinal)
                )
            )
            .Aggregate(statement, static (sql, column) =>
                sql.Replace(
                    $"\"{column.Name}\" AS (",
                    $"\"{column.Name}\" {column.StoreType} AS (",
                    StringComparison.Ordinal
                )
            );
}

using System.Security.Cryptography;
using System.Text;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Projections;

/// <summary>What one change of grain data means for one table.</summary>
/// <param name="Id">The <see cref="ProjectedRow.Id"/>.</param>
/// <param name="Row">The new row; null to delete the row, or all rows of a cleared collection.</param>
/// <param name="Refusal">If not null, the change is not applied, but recorded as refused for this reason.</param>
internal sealed record MappedChange(
    Mapping Mapping,
    ValueLocation Location,
    Guid Id,
    ProjectedRow? Row,
    string? Refusal
);

/// <summary>Copies the fields, a state or a collection of all grains of one type into a database table.</summary>
/// <param name="map">Creates the row from a grain's key and a value of the codec's type.</param>
internal abstract class Mapping(string source, Type rowType, Codec codec, Func<string, object?, ProjectedRow?> map)
{
    private (IProperty Property, int Scale)[] _scales = [];

    /// <summary>
    /// Names the data to copy: the grain type, a slash, and the stored name of the fields, state or collection.
    /// </summary>
    public string Source => source;

    public Type RowType => rowType;

    /// <summary>Reads the context's model, and refuses one with constraints across rows.</summary>
    /// <remarks>
    /// The rows are not a snapshot: each contains the value that its grain had when that row was read. So the rows can
    /// violate a constraint that the grains always keep.
    /// </remarks>
    /// <exception cref="InvalidOperationException">The model does not suit a projection.</exception>
    public void Prepare(DbContext database)
    {
        var entity = database.Model.FindEntityType(rowType)
            ?? throw new InvalidOperationException($"Add a DbSet<{rowType.Name}> to {database.GetType().Name}.");
        string[] uniqueColumns = source.EndsWith('/')
            ? [nameof(ProjectedRow.Id)]
            : [nameof(ProjectedRow.Id), nameof(ProjectedRow.GrainKey), nameof(ProjectedRow.GrainHash)];
        if (entity.GetReferencingForeignKeys().FirstOrDefault(static key => !key.IsOwnership) is { } foreignKey)
            throw new InvalidOperationException(
                $"{foreignKey.DeclaringEntityType.ClrType.Name} has a foreign key to {rowType.Name}, whose rows the projection adds and deletes in any order. Remove the foreign key, and join by GrainHash or GrainKey."
            );
        var violable = entity
            .GetIndexes()
            .Where(static index => index.IsUnique)
            .Select(static index => index.Properties)
            .Concat(entity.GetKeys().Select(static key => key.Properties))
            .Select(static properties => properties.Select(static property => property.Name).ToList())
            .FirstOrDefault(columns => !columns.Intersect(uniqueColumns).Any());
        if (violable is not null)
            throw new InvalidOperationException(
                $"{rowType.Name} has a unique index or key on {string.Join(", ", violable)}. Two rows can have the same value for a moment, even if two grains never have. Use an index that is not unique."
            );
        _scales = ColumnRules.ListScales(database, entity);
    }

    /// <summary>Maps the last change of each value of this mapping's source, the newest first.</summary>
    /// <param name="changes">Changes of any sources, in the order in which they were read.</param>
    public IEnumerable<MappedChange> Map(List<GrainChange> changes, ValueReader reader, long generation)
    {
        HashSet<string> mapped = [];
        (string? Key, Guid Hash) grain = default; // the entries of a collection often follow each other
        for (var index = changes.Count - 1; index >= 0; index--)
        {
            var (changedSource, location, value) = changes[index];
            if (changedSource != source || !mapped.Add(location.Text))
                continue;
            var id = HashOf(location.Text);
            var (row, refusal) = TryMap(location.Grain.Key, value, reader);
            if (row is not null)
            {
                if (grain.Key != location.Grain.Key)
                    grain = (location.Grain.Key, HashOf(location.Grain.Key));
                row.Id = id;
                row.GrainKey = location.Grain.Key;
                row.GrainHash = grain.Hash;
                row.CollectionId = location.CollectionId;
                row.Generation = generation;
            }

            yield return new(this, location, id, row, refusal);
        }
    }

    /// <summary>Applies changes of distinct rows to the table, in the context's transaction.</summary>
    public abstract Task WriteAsync(DbContext database, IEnumerable<MappedChange> changes, CancellationToken stop);

    /// <summary>Deletes the rows that a complete fill has neither written nor recorded as refused.</summary>
    public abstract Task SweepAsync(
        DbContext database,
        long generation,
        IQueryable<RefusedRow> refused,
        CancellationToken stop
    );

    protected static Guid HashOf(string text) => new(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, 16));

    private (ProjectedRow? Row, string? Refusal) TryMap(string key, FeedValue value, ValueReader reader)
    {
        if (value.Bytes is null)
            return (null, value.Problem);
        try
        {
            var row = map(key, reader.ReadFeed(codec, value.Bytes));
            return row is not null && ColumnRules.FindRounding(_scales, row) is { } rounding
                ? (null, rounding)
                : (row, null);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            return (null, $"The mapping function failed: {failure.Message}");
        }
    }
}

internal sealed class Mapping<TRow>(string source, Codec codec, Func<string, object?, TRow?> map)
    : Mapping(source, typeof(TRow), codec, map)
    where TRow : ProjectedRow
{
    public override async Task WriteAsync(DbContext database, IEnumerable<MappedChange> changes, CancellationToken stop)
    {
        // Without an upsert, a row is replaced by deleting and adding it.
        var upsert = Upsert.For(database, RowType);
        List<ProjectedRow> written = [];
        List<Guid> deleted = [];
        List<ValueLocation> cleared = [];
        foreach (var change in changes.Where(static change => change.Refusal is null))
        {
            if (change.Location.IsClearing)
                cleared.Add(change.Location);
            else if (change.Row is null || upsert is null)
                deleted.Add(change.Id);
            if (change.Row is not null)
                written.Add(change.Row);
        }

        if (deleted.Count > 0)
            await Rows(database).Where(row => EF.Parameter(deleted).Contains(row.Id)).ExecuteDeleteAsync(stop);
        if (upsert is null)
        {
            database.AddRange(written);
            await database.SaveChangesAsync(stop);
        }
        else
        {
            await upsert.ExecuteAsync(written, stop);
        }

        foreach (var location in cleared)
        {
            var (hash, id) = (HashOf(location.Grain.Key), location.CollectionId);
            await Rows(database).Where(row => row.GrainHash == hash && row.CollectionId == id).ExecuteDeleteAsync(stop);
        }
    }

    public override Task SweepAsync(
        DbContext database,
        long generation,
        IQueryable<RefusedRow> refused,
        CancellationToken stop
    ) =>
        Rows(database)
            .Where(row => row.Generation != generation && !refused.Any(entry => entry.RowId == row.Id))
            .ExecuteDeleteAsync(stop);

    private static IQueryable<TRow> Rows(DbContext database) => database.Set<TRow>().IgnoreQueryFilters();
}

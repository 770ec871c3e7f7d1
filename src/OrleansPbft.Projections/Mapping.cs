using System.Security.Cryptography;

namespace OrleansPbft.Projections;

/// <summary>What one change of grain data means for one table.</summary>
/// <param name="Id">Identifies the value. For a value with one row, it is the <see cref="ProjectedRow.Id"/>.</param>
/// <param name="Rows">What replaces the value's rows, or all rows of a cleared collection.</param>
/// <param name="Refusal">If not null, the value is recorded as refused for this reason.</param>
internal sealed record MappedChange(
    Mapping Mapping,
    ValueLocation Location,
    Guid Id,
    ProjectedRow[] Rows,
    string? Refusal
)
{
    /// <summary>True if the database does not even let the value's old rows go.</summary>
    public bool IsStuck { get; private init; }

    /// <summary>True if a grain was deleted, a collection cleared or a history erased.</summary>
    public bool IsErasure { get; init; }

    /// <summary>True if all rows of the grain must go, before the other changes are written.</summary>
    public bool IsHandover { get; init; }

    /// <summary>Asks less of the database each time: to store the substitutes, to delete the old rows, and nothing.</summary>
    public MappedChange Refuse(string reason) =>
        Rows is [] ? this with { IsStuck = true, Refusal = $"The old row could not be deleted. {reason}" }
        : Refusal is null ? this with { Rows = Mapping.Substitute(Rows), Refusal = reason }
        : this with { Rows = [] };
}

/// <summary>Copies some data of all grains of one type into a database table.</summary>
/// <param name="map">Creates the rows from a grain's key and the bytes of a value.</param>
internal abstract class Mapping(string source, Type rowType, Func<string, byte[], ValueReader, ProjectedRow[]> map)
{
    /// <summary>
    /// Names the data to copy: the grain type, a slash, and the stored name of the fields, state or collection,
    /// or <see cref="ValueSource.History"/>.
    /// </summary>
    public string Source => source;

    public Type RowType => rowType;

    /// <summary>The application's function, with the codec of a value that it gets; null if there is no function.</summary>
    public (Delegate Map, Codec? Value)? Function { get; init; }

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
        string[] uniqueColumns =
            source.EndsWith('/') || rowType.IsAssignableTo(typeof(EntryRow))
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
    }

    /// <summary>Maps the last change of each value of this mapping's source, the newest first.</summary>
    /// <param name="changes">Changes of any sources, in the order in which they were read.</param>
    public IEnumerable<MappedChange> Map(List<GrainChange> changes, ValueReader reader, long generation)
    {
        HashSet<string> mapped = [];
        HashSet<string> handedOver = [];
        (string? Key, Guid Hash) grain = default; // the entries of a collection often follow each other
        for (var index = changes.Count - 1; index >= 0; index--)
        {
            var (changedSource, location, value) = changes[index];
            if (changedSource != source || handedOver.Contains(location.Grain.Key))
                continue;
            if (changes[index].IsHandover)
            {
                handedOver.Add(location.Grain.Key);
                yield return new(this, location, Id: default, Rows: [], Refusal: null)
                {
                    IsHandover = true,
                    IsErasure = true,
                };
                continue;
            }

            if (!mapped.Add(location.Text))
                continue;
            var id = HashOf(location.Text);
            var (rows, refusal) = TryMap(location.Grain.Key, value, reader);
            for (var number = 0; number < rows.Length; number++)
            {
                if (grain.Key != location.Grain.Key)
                    grain = (location.Grain.Key, HashOf(location.Grain.Key));
                var row = rows[number];
                row.Id = number == 0 ? id : HashOf($"{number}#{location.Text}");
                row.GrainKey = location.Grain.Key;
                row.GrainHash = grain.Hash;
                row.CollectionId = location.CollectionId;
                row.Generation = generation;
                (row as EntryRow)?.EntryId = id;
            }

            // For a history, the grain's record only stands for a gap at the end.
            var isGrain = location.Collection is null && !rowType.IsAssignableTo(typeof(EntryRow));
            yield return new(this, location, id, rows, refusal)
            {
                IsErasure = location.IsClearing || (isGrain && value is { Bytes: null, Problem: null }),
            };
        }
    }

    /// <summary>Applies changes of distinct values to the table, in the context's transaction.</summary>
    /// <returns>The changes, with a refusal for each one whose rows the database did not keep exactly.</returns>
    public abstract Task<MappedChange[]> WriteAsync(DbContext database, MappedChange[] changes, CancellationToken stop);

    /// <summary>Deletes all rows of some grains.</summary>
    public abstract Task DeleteAsync(DbContext database, IEnumerable<string> keys, CancellationToken stop);

    /// <summary>Deletes the rows that a complete fill has neither written nor recorded as refused.</summary>
    public abstract Task SweepAsync(
        DbContext database,
        long generation,
        IQueryable<RefusedRow> refused,
        CancellationToken stop
    );

    /// <summary>Returns what takes the place of rows that are refused.</summary>
    public virtual ProjectedRow[] Substitute(ProjectedRow[] refused) => [];

    protected static Guid HashOf(string text) => new(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, 16));

    private (ProjectedRow[] Rows, string? Refusal) TryMap(string key, FeedValue value, ValueReader reader)
    {
        try
        {
            return value.Bytes is null ? ([], value.Problem) : (map(key, value.Bytes, reader), null);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            return ([], $"The mapping function failed: {failure.Message}");
        }
    }
}

using System.Security.Cryptography;
using System.Text;
using Microsoft.EntityFrameworkCore;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Projections;

/// <summary>Copies the fields, a state or a collection of all grains of one type into a database table.</summary>
internal abstract class Mapping(string grain, string member, Type row)
{
    /// <summary>
    /// Names the data to copy: the grain type, a slash, and the stored name of the fields, state or collection.
    /// </summary>
    public string Source { get; } = $"{grain}/{member}";

    public Type Row => row;

    /// <summary>Deletes the rows of the changed values, and adds their new rows to the context.</summary>
    /// <param name="isScan">
    /// True if the values come from the initial scan of all stored grain data, and false if they come from the change
    /// feed, the cluster's log of later changes.
    /// </param>
    public abstract Task ApplyAsync(
        DbContext database,
        GrainChange[] changes,
        bool isScan,
        ValueReader reader,
        CancellationToken cancellationToken
    );

    public abstract Task ClearAsync(DbContext database, CancellationToken cancellationToken);

    protected static Guid HashOf(string text) => new(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, 16));
}

internal sealed class Mapping<TValue, TRow>(string grain, string member, Codec codec, Func<string, TValue, TRow?> map)
    : Mapping(grain, member, typeof(TRow))
    where TRow : ProjectedRow
{
    private readonly (string Grain, string Member) _source = (grain, member);
    private readonly string? _collection = member.EndsWith('/') ? member[..^1] : null;

    public override Task ClearAsync(DbContext database, CancellationToken cancellationToken) =>
        Rows(database).ExecuteDeleteAsync(cancellationToken);

    public override async Task ApplyAsync(
        DbContext database,
        GrainChange[] changes,
        bool isScan,
        ValueReader reader,
        CancellationToken cancellationToken
    )
    {
        var ofGrain = changes
            .Where(change => change.Grain.Name == _source.Grain)
            .ToLookup(static change => change.Collection?.Name);
        // The feed does not list each entry of a cleared collection. It only lists the grain, whose stored data has a
        // header with an id for each non-empty collection. Clearing removes that header, and refilling assigns a new
        // id. Each database row records its collection id, so delete the grain's rows whose id is not current.
        foreach (var record in _collection is null || isScan ? [] : ofGrain[null])
        {
            var (hash, id) = (
                HashOf(record.Grain.Key),
                record.Find(_source.Member) is { } header ? CollectionHeader.Parse(header).Id : 0
            );
            await Rows(database)
                .Where(row => row.GrainHash == hash && (row.CollectionId < id || row.CollectionId > id))
                .ExecuteDeleteAsync(cancellationToken);
        }

        var ids = ofGrain[_collection].Select(static change => HashOf(change.Location)).ToList();
        if (ids.Count > 0)
            await Rows(database).Where(row => ids.Contains(row.Id)).ExecuteDeleteAsync(cancellationToken);
        foreach (var (change, id) in ofGrain[_collection].Zip(ids))
        {
            if (Map(change, reader) is not { } row)
                continue;
            row.Id = id;
            row.GrainKey = change.Grain.Key;
            row.GrainHash = HashOf(change.Grain.Key);
            row.CollectionId = change.Collection?.Id ?? 0;
            // PostgreSQL refuses NUL in text, so a single such string would stop the projection permanently.
            foreach (var column in database.Add(row).Properties)
            {
                if (column.CurrentValue is string text && text.Contains('\0'))
                    column.CurrentValue = text.Replace('\0', '\uFFFD');
            }
        }
    }

    private static IQueryable<TRow> Rows(DbContext database) => database.Set<TRow>().IgnoreQueryFilters();

    private TRow? Map(GrainChange change, ValueReader reader)
    {
        try
        {
            return
                change.Bytes is not null
                && (_collection is null ? change.Find(_source.Member) : change.Bytes) is { } bytes
                ? map(change.Grain.Key, (TValue)reader.ReadStored(codec, bytes, ValueUse.Feed, "The value")!)
                : null;
        }
        catch (Exception failure)
        {
            throw new InvalidOperationException(
                $"The mapping to {typeof(TRow).Name} has failed for {change.Grain}: {failure.Message}",
                failure
            );
        }
    }
}

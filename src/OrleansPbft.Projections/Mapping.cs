using System.Security.Cryptography;
using System.Text;
using Microsoft.EntityFrameworkCore;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Projections;

/// <summary>Keeps one table equal to one member of the grains of a type.</summary>
internal abstract class Mapping(string grain, string member, Type row)
{
    /// <summary>As <see cref="ChangeReader"/> takes it.</summary>
    public string Source { get; } = $"{grain}/{member}";

    public Type Row => row;

    /// <summary>Deletes the rows of values that have changed, and adds the new ones to the context.</summary>
    /// <param name="isScan">True if the values were listed, and need not have changed.</param>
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
            .Where(one => one.Grain.Name == _source.Grain)
            .ToLookup(static one => one.Collection?.Name);
        // A collection that is cleared changes only its grain's record.
        foreach (var record in _collection is null || isScan ? [] : ofGrain[null])
        {
            var (hash, id) = (
                HashOf(record.Grain.Key),
                record.Find(_source.Member) is { } header ? CollectionHeader.Parse(header.Span).Id : 0
            );
            await Rows(database)
                .Where(row => row.GrainHash == hash && (row.CollectionId < id || row.CollectionId > id))
                .ExecuteDeleteAsync(cancellationToken);
        }

        var ids = ofGrain[_collection].Select(static one => HashOf(one.Location)).ToList();
        if (ids.Count > 0)
            await Rows(database).Where(row => ids.Contains(row.Id)).ExecuteDeleteAsync(cancellationToken);
        foreach (var (change, id) in ofGrain[_collection].Zip(ids))
        {
            if (Map(change, reader) is not { } row)
                continue;
            (row.Id, row.GrainKey, row.GrainHash, row.CollectionId) = (
                id,
                change.Grain.Key,
                HashOf(change.Grain.Key),
                change.Collection?.Id ?? 0
            );
            // PostgreSQL refuses this character, and one such text would stop the projection for good.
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
                change.Json is not null && (_collection is null ? change.Find(_source.Member) : change.Json) is { } json
                ? map(change.Grain.Key, (TValue)reader.ReadAll(codec, json.Span, "The value")!)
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

using Microsoft.EntityFrameworkCore;
using OrleansPbft;

namespace Auction;

/// <summary>The lots in SQL, for the search. The replicas have the truth, and this can be deleted at any time.</summary>
internal sealed class Catalog(DbContextOptions<Catalog> options) : DbContext(options)
{
    public DbSet<LotRow> Lots => Set<LotRow>();

    public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();

    public static void Map(ProjectionBuilder projection) =>
        projection
            .From<ILot>()
            .MapFields(
                static (string _, LotFields lot) =>
                    lot.Standing is { } standing
                        ? new LotRow { Title = standing.Title, ClosesAt = standing.ClosesAt.UtcDateTime }
                        : null
            );

    /// <summary>Finds the ids of the 50 lots that close last, among those with a text in their titles.</summary>
    public Task<List<string>> SearchAsync(string text, CancellationToken cancellationToken) =>
        Lots.Where(lot => EF.Functions.Like(lot.Title, $"%{text}%"))
            .OrderByDescending(static lot => lot.ClosesAt)
            .Take(50)
            .Select(static lot => lot.GrainKey)
            .ToListAsync(cancellationToken);

    private sealed record LotFields(Standing? Standing);
}

internal sealed class LotRow : ProjectedRow
{
    public required string Title { get; init; }

    public required DateTime ClosesAt { get; init; }
}

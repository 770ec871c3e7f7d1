using Microsoft.EntityFrameworkCore;
using OrleansPbft;

namespace Register.Reports;

/// <summary>The auditor's database, in the file <c>Yearbook.db</c>.</summary>
internal sealed class Yearbook(DbContextOptions<Yearbook> options) : DbContext(options)
{
    public DbSet<TransferRow> Transfers => Set<TransferRow>();

    public DbSet<HolderRow> Holders => Set<HolderRow>();

    public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();

    public static void Map(ProjectionBuilder projection) =>
        projection
            .From<IPart>()
            .MapVersions<HolderRow>("holder")
            .MapHistory(
                (key, entry) =>
                    from change in entry.Changes!
                    where entry.Method == nameof(IPart.Transfer) && change.Name == "holder"
                    select new TransferRow { Recipient = change.Value?.GetString() }
            );
}

internal sealed class TransferRow : HistoryRow
{
    public required string? Recipient { get; init; }
}

internal sealed class HolderRow : VersionRow;

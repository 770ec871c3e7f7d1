using System.ComponentModel.DataAnnotations.Schema;

namespace OrleansPbft;

/// <summary>
/// Records the progress of a projection, in the same transaction as the rows. Add a
/// <c>DbSet&lt;ProjectionPosition&gt;</c> to the context. Do not modify the row. Deleting it starts a fill, which copies
/// all grain data into the tables again.
/// </summary>
/// <remarks>The positions are <see cref="EventPosition"/>s in the cluster's change feed.</remarks>
public sealed class ProjectionPosition
{
    /// <summary>The name of the context's class.</summary>
    [Key]
    [MaxLength(200)]
    public string Name { get; internal set; } = "";

    /// <summary>The id of the cluster that the rows come from.</summary>
    public string Cluster { get; internal set; } = "";

    /// <summary>The <see cref="ProjectionBuilder.Version"/> of the mappings.</summary>
    public int Version { get; internal set; }

    /// <summary>A digest of the mappings' code, and the grain data that is copied, each with its class of rows.</summary>
    public string Source { get; internal set; } = "";

    /// <summary>
    /// The quoted names of the tables that the projection has filled, one per line. The table of a removed mapping
    /// stays in this list, and is reported, until that table is dropped.
    /// </summary>
    public string Tables { get; internal set; } = "";

    /// <summary>The position after which the next changes are read.</summary>
    public string Position { get; internal set; } = "";

    /// <summary>The position up to which the tables reflect every change; null until a fill has ended.</summary>
    public string? Complete { get; internal set; }

    /// <summary>
    /// The position of the newest change that any row may reflect. If the cluster is restored to an earlier state, the
    /// tables are filled again.
    /// </summary>
    public string Seen { get; internal set; } = "";

    /// <summary>During a fill, the storage key of the last value that was read, in base64; otherwise null.</summary>
    public string? Scanned { get; internal set; }

    /// <summary>A random number that identifies the latest fill.</summary>
    public long Generation { get; internal set; }

    /// <summary>The number of <see cref="RefusedRows"/>.</summary>
    public long RefusedCount { get; internal set; }

    /// <summary>The rows that could not be written. This navigation adds their table to the context's model.</summary>
    [ForeignKey(nameof(RefusedRow.Projection))]
    public ICollection<RefusedRow> RefusedRows { get; private set; } = [];

    /// <summary>
    /// A concurrency token that changes with each commit. If several processes run the projection, only one of them can
    /// commit each update.
    /// </summary>
    [ConcurrencyCheck]
    public Guid Revision { get; internal set; }

    internal bool Covers(EventPosition change) => Complete is not null && EventPosition.Parse(Complete) >= change;

    internal ProjectionPosition Copy()
    {
        var copy = (ProjectionPosition)MemberwiseClone();
        copy.RefusedRows = [];
        return copy;
    }
}

using System.ComponentModel.DataAnnotations;
using Microsoft.EntityFrameworkCore;

namespace OrleansPbft;

/// <summary>
/// The base class of the rows of a projection, which copies the data of replicated grains into database tables. The
/// projection sets these columns.
/// </summary>
[Index(nameof(GrainHash))]
public abstract class ProjectedRow
{
    /// <summary>
    /// The primary key: a hash of the grain's key and, for a collection, of the entry's key. The keys themselves can be
    /// too long for a database index.
    /// </summary>
    public Guid Id { get; set; }

    /// <summary>The key of the grain, as text.</summary>
    public string GrainKey { get; set; } = "";

    /// <summary>A hash of the grain's key. It is the same in all tables, so joins can use its index.</summary>
    public Guid GrainHash { get; set; }

    /// <summary>
    /// The id of the durable collection that holds the entry; 0 if the row maps a state or fields. A collection gets a
    /// new id when it is refilled after being emptied, which identifies the obsolete rows.
    /// </summary>
    public long CollectionId { get; set; }
}

/// <summary>
/// Records the progress of a projection, in the same transaction as the rows. Add a
/// <c>DbSet&lt;ProjectionPosition&gt;</c> to the context, and do not modify that table.
/// </summary>
public sealed class ProjectionPosition
{
    /// <summary>The name of the context's class.</summary>
    [Key]
    [MaxLength(200)]
    public string Name { get; set; } = "";

    /// <summary>
    /// Identifies the cluster, the mappings from grain data to rows, and the version of those mappings. If any of these
    /// changes, the tables are rebuilt.
    /// </summary>
    public string Source { get; set; } = "";

    /// <summary>
    /// The <see cref="EventPosition"/> in the cluster's log of changes up to which all changes have been applied to the
    /// tables.
    /// </summary>
    public string Position { get; set; } = "";

    /// <summary>
    /// During the initial scan, which copies all existing grain data, the storage key of the last value that was read,
    /// in base64. Null once the scan is complete.
    /// </summary>
    public string? Scanned { get; set; }

    /// <summary>
    /// A concurrency token that changes with each commit. If several processes run the projection, only one of them can
    /// commit each update.
    /// </summary>
    [ConcurrencyCheck]
    public Guid Revision { get; set; }
}

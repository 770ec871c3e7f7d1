using System.ComponentModel.DataAnnotations;
using Microsoft.EntityFrameworkCore;

namespace OrleansPbft;

/// <summary>The base class of the rows of a projection. The projection sets these columns.</summary>
[Index(nameof(GrainHash))]
public abstract class ProjectedRow
{
    /// <summary>A hash of the grain's key, and of the entry's. Keys themselves can be too long for an index.</summary>
    public Guid Id { get; set; }

    /// <summary>The key of the grain, as text.</summary>
    public string GrainKey { get; set; } = "";

    /// <summary>A hash of the grain's key. It is the same in all tables, so joins can use its index.</summary>
    public Guid GrainHash { get; set; }

    /// <summary>Tells the entries of a collection from those before it was cleared; 0 for a state.</summary>
    public long CollectionId { get; set; }
}

/// <summary>
/// How far a projection is. It commits with the rows. Add a <c>DbSet&lt;ProjectionPosition&gt;</c> to the context, and
/// leave it alone.
/// </summary>
public sealed class ProjectionPosition
{
    /// <summary>The name of the context's class.</summary>
    [Key]
    [MaxLength(200)]
    public string Name { get; set; } = "";

    /// <summary>The cluster, the mappings and their version. If any of them changes, the tables are filled anew.</summary>
    public string Source { get; set; } = "";

    /// <summary>The <see cref="EventPosition"/> up to which all changes are in the rows.</summary>
    public string Position { get; set; } = "";

    /// <summary>While the tables are filled, the last value that was read, in base64. Null once they are complete.</summary>
    public string? Scanned { get; set; }

    /// <summary>Changes with each commit, so that of two processes only one writes each step.</summary>
    [ConcurrencyCheck]
    public Guid Revision { get; set; }
}

namespace OrleansPbft;

/// <summary>The base class of the rows of a <see cref="Projection{TContext}"/>. The projection sets these columns.</summary>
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

    /// <summary>
    /// The <see cref="ProjectionPosition.Generation"/> in which the row was last written. When the tables have been
    /// filled again, the rows of other generations are obsolete.
    /// </summary>
    public long Generation { get; set; }
}

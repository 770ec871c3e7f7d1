namespace OrleansPbft;

/// <summary>A row that comes from an entry of a grain's history. The projection sets these columns.</summary>
[Index(nameof(EntryId))]
public abstract class EntryRow : ProjectedRow
{
    /// <summary>Identifies the entry in all tables. It is the <see cref="RefusedRow.RowId"/> if the entry is refused.</summary>
    public Guid EntryId { get; set; }

    /// <inheritdoc cref="HistoryEntry.Number"/>
    public long Number { get; set; }

    /// <summary>Most databases lose a time's kind, and any context may read the rows.</summary>
    private protected static DateTime InUtc(DateTime time) => DateTime.SpecifyKind(time, DateTimeKind.Utc);
}

/// <summary>The base class of the rows of <see cref="GrainProjectionBuilder.MapHistory"/>. The projection sets these columns.</summary>
[Index(nameof(Time))]
public abstract class HistoryRow : EntryRow
{
    /// <summary>The time that the replicas agreed on for the call, in UTC.</summary>
    public DateTime Time
    {
        get => InUtc(field);
        set;
    }

    /// <summary>The name of the user, or else the name or the id of the key that signed; null for work without a caller.</summary>
    public string? Caller { get; set; }

    /// <inheritdoc cref="HistoryEntry.Method"/>
    public string Method { get; set; } = "";

    /// <summary>The id of the client's call; null if it had none, and before <c>FormatVersion</c> 2.</summary>
    public string? CallId { get; set; }

    /// <summary>The <see cref="HistoryEntry.Changes"/>, as a JSON array.</summary>
    public string Changes { get; set; } = "";

    /// <summary>
    /// False if changes are missing in this entry or just before it: the history was off, or has erased, expired or
    /// abridged them.
    /// </summary>
    public bool IsComplete { get; set; }
}

/// <summary>
/// The base class of the rows of <see cref="GrainProjectionBuilder.MapVersions"/>: what one member of one grain was during
/// one period. The projection sets these columns.
/// </summary>
[Index(nameof(GrainHash), nameof(Member), nameof(Ordinal))]
[Index(nameof(GrainHash), nameof(ValidUntil))]
public abstract class VersionRow : EntryRow
{
    /// <summary>The <see cref="Status"/> of a period for which the history has the value.</summary>
    public const string Known = "known";

    /// <summary>The <see cref="Status"/> of a period in which the member may have had any value.</summary>
    public const string Unknown = "unknown";

    /// <summary>The <see cref="Status"/> of a period after the deletion of the grain, or of the member's state.</summary>
    public const string Deleted = "deleted";

    /// <summary>The member's name in the history, such as <c>state.holder</c>.</summary>
    [MaxLength(400)]
    public string Member { get; set; } = "";

    /// <summary><see cref="Known"/>, <see cref="Unknown"/> or <see cref="Deleted"/>.</summary>
    [MaxLength(16)]
    public string Status { get; set; } = "";

    /// <summary>The value: a string as it is, and anything else as JSON. Null for null, and unless it is <see cref="Known"/>.</summary>
    public string? Value { get; set; }

    /// <summary>
    /// The <see cref="Value"/> for comparing and sorting, to about 15 digits: a number, or the seconds of a duration or a
    /// time of day. Null for other values.
    /// </summary>
    public double? NumericValue { get; set; }

    /// <summary>
    /// The <see cref="Value"/> of a date or a point in time, in UTC and to the microsecond. A value without an offset counts
    /// as UTC. Null for other values.
    /// </summary>
    public DateTime? TimeValue
    {
        get => field is { } time ? InUtc(time) : null;
        set;
    }

    /// <summary>The beginning of the period, in UTC. It is <see cref="DateTime.MinValue"/> if that is unknown.</summary>
    public DateTime ValidFrom
    {
        get => InUtc(field);
        set;
    }

    /// <summary>The exclusive end of the period, in UTC. It is <see cref="DateTime.MaxValue"/> for the current version.</summary>
    public DateTime ValidUntil
    {
        get => InUtc(field);
        set;
    }

    /// <summary>Orders the versions of one member, also those with equal times.</summary>
    public long Ordinal { get; set; }
}

namespace OrleansPbft;

/// <summary>
/// A change that a projection has skipped and recorded, because the database refused the row or would have changed
/// it, the mapping function threw, or the value could not be read. The projected table lacks the row.
/// </summary>
/// <remarks>
/// The projection tries again when the value changes, when it fills its tables, and after
/// <see cref="Projection{TContext}.RetryRefusedAsync"/>. A success deletes this entry.
/// </remarks>
/// <example>
/// <code>
/// foreach (var refused in await reports.Set&lt;RefusedRow&gt;().ToListAsync())
///     Console.WriteLine($"{refused.Grain}: {refused.Reason}");
/// </code>
/// </example>
[PrimaryKey(nameof(Projection), nameof(RowType), nameof(RowId))]
public sealed class RefusedRow
{
    /// <summary>The <see cref="ProjectionPosition.Name"/> of the projection.</summary>
    [MaxLength(200)]
    public string Projection { get; internal set; } = "";

    /// <summary>The name of the row's class.</summary>
    [MaxLength(200)]
    public string RowType { get; internal set; } = "";

    /// <summary>The <see cref="ProjectedRow.Id"/> of the row that is missing, or the <see cref="EntryRow.EntryId"/> of such rows.</summary>
    public Guid RowId { get; internal set; }

    /// <summary>The type and the key of the grain, such as <c>Shop/berlin</c>. U+0000 is shown as U+FFFD.</summary>
    public string Grain { get; internal set; } = "";

    /// <inheritdoc cref="ProjectedRow.CollectionId"/>
    public long CollectionId { get; internal set; }

    /// <summary>The error message, of at most 1,000 characters.</summary>
    public string Reason { get; internal set; } = "";

    /// <summary>The storage key of the value, in base64.</summary>
    public string Location { get; internal set; } = "";

    /// <inheritdoc cref="ProjectedRow.Generation"/>
    public long Generation { get; internal set; }

    /// <summary>
    /// Set this column, in code or in SQL, to make the projection read and write the value again. An idle projection
    /// notices the request within about 10 s.
    /// </summary>
    public bool ShouldRetry { get; set; }
}

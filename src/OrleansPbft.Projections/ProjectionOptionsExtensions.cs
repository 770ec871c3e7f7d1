namespace OrleansPbft;

/// <summary>Gives another context the columns of a projection's default database.</summary>
public static class ProjectionOptionsExtensions
{
    /// <summary>
    /// Stores the numbers and times of projected rows so that plain SQL in SQLite compares them by value, as the default
    /// database does (see <c>pbft docs projections</c>). Call this for an SQLite database of your own, and in each other
    /// program that opens the default file with Entity Framework.
    /// </summary>
    /// <param name="options">The options of a context that uses SQLite.</param>
    /// <returns><paramref name="options"/>, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="options"/> is null.</exception>
    /// <example>
    /// <code>
    /// options.UseSqlite("Data Source=/var/lib/shop/reports.db").UseProjectionColumns();
    /// </code>
    /// </example>
    public static DbContextOptionsBuilder UseProjectionColumns(this DbContextOptionsBuilder options)
    {
        ArgumentNullException.ThrowIfNull(options);
        return RowConventions.AddTo(options, changesColumns: true).AddInterceptors(InstantComparisons.Instance);
    }
}

using Microsoft.EntityFrameworkCore.ChangeTracking;

namespace OrleansPbft.Projections;

/// <summary>Adds rows through Entity Framework, for the classes and providers that have no <see cref="Upsert"/>.</summary>
internal static class TrackedInsert
{
    /// <remarks>
    /// Entity Framework takes a 0 or a null for "not set", and lets the column's default replace it, also in the object.
    /// So a second statement writes such values.
    /// </remarks>
    public static async Task ExecuteAsync(DbContext database, List<ProjectedRow> rows, CancellationToken stop)
    {
        database.AddRange(rows);
        var added = database.ChangeTracker.Entries().Where(static entry => entry.State == EntityState.Added).ToArray();
        var mapped = added
            .SelectMany(static entry => entry.Properties.Concat(entry.ComplexProperties.SelectMany(PropertiesOf)))
            .Where(static property => Upsert.HasDefault(property.Metadata) && !property.Metadata.IsKey())
            .Select(static property => (Property: property, Value: property.CurrentValue))
            .ToArray();
        await database.SaveChangesAsync(stop);
        foreach (var (property, value) in mapped.Where(static one => !Equals(one.Property.CurrentValue, one.Value)))
            property.CurrentValue = value;
        await database.SaveChangesAsync(stop);
        foreach (var entry in added)
            entry.State = EntityState.Detached;
    }

    private static IEnumerable<PropertyEntry> PropertiesOf(ComplexPropertyEntry part) =>
        part.CurrentValue is null ? [] : part.Properties.Concat(part.ComplexProperties.SelectMany(PropertiesOf));
}

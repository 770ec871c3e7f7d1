namespace OrleansPbft.Projections;

/// <summary>What this process would fill the tables with, for comparison with what has filled them.</summary>
/// <param name="Number">The <see cref="ProjectionBuilder.Version"/>.</param>
/// <param name="Tables">The <see cref="ProjectionBuilder.Tables"/>.</param>
/// <param name="Digest">That of the mappings' code, and of the tables' shape in the default database.</param>
internal sealed record MappingVersion(int Number, string Tables, string Digest)
{
    /// <inheritdoc cref="ProjectionPosition.Source"/>
    public string Source => $"{Digest}: {Tables}";

    public bool Matches(ProjectionPosition stored) => stored.Version == Number && stored.Source == Source;

    /// <summary>True if only the digest differs. 1.0.0 has stored a fixed word in its place, and 1.0.0-rc.4 nothing.</summary>
    public bool Revises(ProjectionPosition stored) =>
        stored.Version == Number
        && stored.Source != Source
        && (stored.Source == Tables || stored.Source.EndsWith($": {Tables}", StringComparison.Ordinal));
}

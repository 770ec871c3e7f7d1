namespace OrleansPbft.Core;

/// <summary>The versions of formats and behaviour that this build supports (docs/reference/compatibility.md).</summary>
/// <remarks>
/// Replicas with different builds must behave alike. So a change to a message, a journal record, a result, a digest, or
/// a price in <see cref="Work"/> needs a new version. The change must apply only while
/// <see cref="ProtocolOptions.FormatVersion"/> is at least that version.
/// Services and grains take the version from <see cref="OperationContext.FormatVersion"/> instead, because a local
/// cluster that has raised its version still replays the batches of the older version.
/// </remarks>
internal static class FormatVersions
{
    public const int Oldest = 1;

    /// <summary>This build runs every version from <see cref="Oldest"/> to this.</summary>
    public const int Newest = 3;

    /// <summary>True if the backup of a local cluster names its settings and its silo's key.</summary>
    public static bool BacksUpLocalSilo(ProtocolOptions options) => options.FormatVersion >= 3;

    /// <summary>True if the export of a federation names its silos' keys.</summary>
    public static bool ExportsSiloKeys(ProtocolOptions options) => options.FormatVersion >= 3;

    /// <summary>False if a local cluster may lack its silo's key, which 1.0.0 made only for the first call.</summary>
    public static bool AlwaysHasLocalSiloKey(ProtocolOptions options) => options.FormatVersion >= 3;

    /// <summary>Returns true if replicas keep each other's <see cref="JournalPosition"/>.</summary>
    public static bool HasJournalPositions(ProtocolOptions options) => options.FormatVersion >= 3;

    /// <summary>Returns an error message if the cluster's format version is too new for this build, and otherwise null.</summary>
    public static string? FindUnsupported(ProtocolOptions options) =>
        options.FormatVersion <= Newest
            ? null
            : $"FormatVersion {options.FormatVersion} is newer than this build of OrleansPbft, which has version {Newest}. Use a newer release.";

    /// <summary>Returns the error message for data in a format version that this build does not read.</summary>
    public static string DescribeOther(string what, long found, int own) =>
        $"{what} has version {found} of its format, and this build of OrleansPbft reads version {own}. "
        + (
            found > own
                ? "Use a newer release."
                : "To move its data, use the build that wrote it, and see 'pbft docs compatibility data-of-release-candidates'."
        );
}

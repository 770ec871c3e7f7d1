namespace OrleansPbft.Core;

/// <summary>The versions of formats and behaviour that this build supports (docs/reference/compatibility.md).</summary>
/// <remarks>
/// Replicas with different builds must behave alike. So a change to a message, a journal record, a result, a digest, or
/// a price in <see cref="Work"/> needs a new version, from 1.0.0 on. The change must apply only while
/// <see cref="ProtocolOptions.FormatVersion"/> is at least that version.
/// Execution takes the version of a batch from <c>ReplicatedState.OptionsAt</c>, if that is set.
/// </remarks>
internal static class FormatVersions
{
    /// <summary>This build runs every version from 1 to this.</summary>
    public const int Newest = 1;

    /// <summary>
    /// Returns an error message if the cluster's format version is too new for this build, and otherwise null.
    /// </summary>
    public static string? FindUnsupported(ProtocolOptions options) =>
        options.FormatVersion <= Newest
            ? null
            : $"FormatVersion {options.FormatVersion} is newer than this build of OrleansPbft, which has version {Newest}. Use a newer release.";

    /// <summary>Returns the error message for data in a format version that this build does not read.</summary>
    /// <param name="ofRc3">The version that 1.0.0-rc.3 wrote, if the format has changed since.</param>
    public static string DescribeOther(string what, long found, int own, int? ofRc3 = null) =>
        found == ofRc3
            ? $"{what} was written by 1.0.0-rc.3, whose formats this build of OrleansPbft does not read. "
                + "To keep the data of a federation or an Orleans cluster, run 'pbft backup' and 'pbft backup export' with 1.0.0-rc.3, "
                + "and then 'pbft cluster import' with this build and new folders. A local cluster needs a new JournalDirectory, and starts empty."
            : $"{what} has version {found} of its format, and this build of OrleansPbft reads version {own}. "
                + (
                    found > own
                        ? "Use a newer release."
                        : "It is from before 1.0.0-rc.3: use the build that wrote it, and see 'pbft docs compatibility data-of-release-candidates'."
                );
}

namespace OrleansPbft.Storage;

/// <summary>The names of a journal's files. Their ordinal order is the order of their numbers.</summary>
internal static class FileNames
{
    /// <summary>The owner of the journal holds a lock on this file.</summary>
    public const string Lock = "lock";

    /// <summary>This file describes the process that owns the journal, for error messages.</summary>
    public const string Owner = "owner";

    /// <summary>This file names the application code that last ran with the journal.</summary>
    public const string Program = "program";

    /// <summary>
    /// While this file exists, a restarted replica does not serve, because no quorum could agree on a checkpoint. An
    /// operator deletes the file to let the replica continue.
    /// </summary>
    public const string StatesDiffer = "states-differ";

    public const string Positions = "positions";

    /// <summary>A member's journal with this file is an older copy, from which no replica starts again.</summary>
    public const string Outdated = "outdated";

    private const string SegmentSuffix = ".segment";
    private const string UnfinishedSuffix = ".new";
    private const int SegmentDigits = 10;

    public static string OfSegment(long number) => number.ToString("D10", CultureInfo.InvariantCulture) + SegmentSuffix;

    /// <summary>Returns the temporary name under which a file is written. After a crash, such a file can safely be deleted.</summary>
    public static string Unfinished(string name) => name + UnfinishedSuffix;

    public static bool IsUnfinished(string name) => name.EndsWith(UnfinishedSuffix, StringComparison.Ordinal);

    public static bool IsSegment(string name, out long number)
    {
        number = 0;
        return name.Length == SegmentDigits + SegmentSuffix.Length
            && name.EndsWith(SegmentSuffix, StringComparison.Ordinal)
            && long.TryParse(
                name.AsSpan(0, SegmentDigits),
                NumberStyles.None,
                CultureInfo.InvariantCulture,
                out number
            );
    }
}

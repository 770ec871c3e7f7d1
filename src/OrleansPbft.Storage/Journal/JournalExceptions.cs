namespace OrleansPbft;

/// <summary>
/// A replica's journal, which is its write-ahead log, cannot be opened or written. For example, the journal is damaged,
/// missing or locked, or the disk is full. The message says what the operator should do.
/// </summary>
/// <remarks>The replica sends no vote that the journal has not made durable.</remarks>
public abstract class JournalException : Exception
{
    private protected JournalException(string message, Exception? innerException = null)
        : base(message, innerException) { }
}

/// <summary>The directory of a journal cannot be created or used.</summary>
internal sealed class JournalAccessException(string directory, Exception cause)
    : JournalException(
        cause.GetBaseException() is DllNotFoundException
            ? cause.Message // the directory is not to blame
            : $"The journal's directory {directory} cannot be used: {cause.Message.TrimEnd('.')}. Let the silo's user write there, or set JournalDirectory to another directory.",
        cause
    )
{
    /// <summary>Runs an operation on a directory, and wraps its I/O errors in an exception that names the directory.</summary>
    public static T Guard<T>(string directory, Func<T> use)
    {
        try
        {
            return use();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or DamagedStateException)
        {
            throw new JournalAccessException(directory, failure);
        }
    }

    /// <inheritdoc cref="Guard{T}"/>
    public static void Guard(string directory, Action use) => Guard(directory, () =>
        {
            use();
            return true;
        });
}

/// <summary>Durable journal data is missing or damaged. The replica must not start from this journal.</summary>
/// <param name="problem">Describes the damage, as a lower-case clause without a full stop.</param>
internal sealed class JournalDamagedException(string file, long offset, string problem)
    : JournalException(
        $"The journal is damaged in {file} at byte {offset}: {problem}. Nothing was changed. {ErrorHints.FetchFromOthers}"
    )
{
    /// <summary>The file, with its path.</summary>
    public string File { get; } = file;

    public long Offset { get; } = offset;

    public string Problem { get; } = problem;
}

/// <summary>
/// A write or a flush has failed, and it is unknown which records are durable. The replica must send nothing more until
/// the process restarts.
/// </summary>
/// <remarks>
/// A failed flush is never retried. The operating system may have dropped what it could not write, and would report
/// success the second time.
/// </remarks>
internal sealed class JournalFailedException(string directory, Exception innerException)
    : JournalException(
        $"The journal in {directory} failed: {innerException.Message} The replica has stopped voting. Check the disk, then restart the process: it continues "
            + "from what is durable.",
        innerException
    );

/// <summary>
/// The journal was opened again, so the earlier instance can no longer append. The replica that holds the earlier
/// instance must send nothing more.
/// </summary>
internal sealed class JournalFencedException(long fencingToken, long newest)
    : JournalException(
        $"The journal was opened again: fencing token {fencingToken} was superseded by {newest}. Whoever still holds the earlier one must not send anything more."
    );

/// <summary>Another process holds the journal's lock.</summary>
internal sealed class JournalInUseException(string directory, string holder)
    : JournalException(
        $"The journal in {directory} is in use by {holder}. With two owners, its replica could contradict itself. Stop that process first, "
            + "or give this one another directory."
    );

/// <summary>A replica that may have voted has lost its journal, so it could contradict its own votes.</summary>
internal sealed class JournalLostException(string message) : JournalException(message);

/// <summary>The directory holds the journal of another replica, another cluster or another build of the application.</summary>
internal sealed class JournalMismatchException(string message) : JournalException(message);

/// <summary>The disk is full. The unwritten records stay in memory, and the next successful flush makes them durable.</summary>
internal sealed class JournalOutOfSpaceException : JournalException
{
    /// <summary>The disk of a running replica is full.</summary>
    public JournalOutOfSpaceException(string directory, Exception cause)
        : this(directory, cause, "The replica sends nothing until space is available, then resumes by itself.") { }

    private JournalOutOfSpaceException(string directory, Exception cause, string advice)
        : base($"The journal in {directory} has no room: {cause.Message} {advice}", cause) { }

    /// <summary>The disk is too full to open the journal. Opening needs room for a copy of the journal's last segment.</summary>
    public static JournalOutOfSpaceException AtStart(string directory, int segmentBytes, Exception cause) =>
        new(
            directory,
            cause,
            $"A start needs {Math.Max(1, segmentBytes >> 20)} MiB. Enlarge the disk or delete other files, but none of the journal's, and start again."
        );
}

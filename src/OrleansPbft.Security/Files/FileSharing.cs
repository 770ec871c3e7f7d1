namespace OrleansPbft.Security;

/// <summary>Retries a file operation for about 2 s while Windows refuses it because the file is in use.</summary>
/// <remarks>
/// Windows cannot replace a file that is open, whatever its sharing mode (dotnet/runtime#79213), nor rename a directory
/// with an open file. It also refuses to open a file during its renaming or deletion. Another silo, a console or a
/// virus scanner causes these errors for a moment. On other systems these errors do not occur, and nothing is retried.
/// </remarks>
internal static class FileSharing
{
    /// <summary>The HResult of Windows' ERROR_SHARING_VIOLATION.</summary>
    public const int Violation = unchecked((int)0x80070020);

    private const int AccessDenied = unchecked((int)0x80070005);
    private const int MaxPauseMilliseconds = 1024;

    /// <summary>Renames a file, and atomically replaces a file that has the new name.</summary>
    public static void Replace(string from, string to) => Retry(() => File.Move(from, to, overwrite: true));

    public static void MoveDirectory(string from, string to) => Retry(() => Directory.Move(from, to));

    public static void Retry(Action operation) =>
        Retry(() =>
        {
            operation();
            return true;
        });

    public static T Retry<T>(Func<T> operation)
    {
        for (var pause = 1; ; pause *= 2)
        {
            try
            {
                return operation();
            }
            catch (Exception failure) when (pause <= MaxPauseMilliseconds && IsInUse(failure))
            {
                // The callers block on file I/O anyway, and Windows sends no signal when a file becomes free.
                Thread.Sleep(pause);
            }
        }
    }

    private static bool IsInUse(Exception failure) =>
        failure.HResult == Violation || (OperatingSystem.IsWindows() && failure.HResult == AccessDenied);
}

namespace OrleansPbft.ClientConsole;

/// <summary>Prepares the terminal on Windows, for which .NET has no API.</summary>
internal static partial class WindowsTerminal
{
    private const int StandardOutput = -11;
    private const int StandardError = -12;
    private const uint VirtualTerminalProcessing = 4;

    /// <summary>Makes the classic console window interpret colours and cursor movements, which it prints as text by default.</summary>
    public static void EnableEscapeSequences()
    {
        foreach (var stream in (nint[])[GetStdHandle(StandardOutput), GetStdHandle(StandardError)])
        {
            if (GetConsoleMode(stream, out var mode) != 0) // a redirected stream has no mode
                _ = SetConsoleMode(stream, mode | VirtualTerminalProcessing);
        }
    }

    [LibraryImport("kernel32")]
    private static partial nint GetStdHandle(int stream);

    [LibraryImport("kernel32")]
    private static partial int GetConsoleMode(nint stream, out uint mode);

    [LibraryImport("kernel32")]
    private static partial int SetConsoleMode(nint stream, uint mode);
}

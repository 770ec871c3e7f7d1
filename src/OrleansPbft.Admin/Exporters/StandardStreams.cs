namespace OrleansPbft.Admin;

/// <summary>Sets up this process's standard streams, and writes to them.</summary>
internal static class StandardStreams
{
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Makes redirected output use UTF-8 and line feeds, and lets a Windows terminal show all characters. By default
    /// .NET uses the code page or the locale's character set, and silently replaces the characters that are missing.
    /// </summary>
    public static void UseUnicode()
    {
        // With UTF-16, .NET calls WriteConsoleW. UTF-8 would change the terminal's code page, also for later programs.
        if (OperatingSystem.IsWindows() && !(Console.IsOutputRedirected && Console.IsErrorRedirected))
            Console.OutputEncoding = Encoding.Unicode;
        if (!OperatingSystem.IsWindows() && Console.OutputEncoding.CodePage == Encoding.UTF8.CodePage)
            return;
        if (Console.IsOutputRedirected)
            Console.SetOut(CreateWriter(Console.OpenStandardOutput()));
        if (Console.IsErrorRedirected)
            Console.SetError(CreateWriter(Console.OpenStandardError()));
    }

    /// <summary>Writes to a stream that nobody may be reading. A write that stalls goes on in the background.</summary>
    public static void WriteWithoutBlocking(TextWriter stream, string text)
    {
        // The thread is not from the pool, whose threads may all be blocked.
        var writer = new Thread(Write) { IsBackground = true };
        writer.Start();
        writer.Join(WriteTimeout);

        void Write()
        {
            stream.Write(text);
            stream.Flush();
        }
    }

    /// <summary>Writes what must not get into a log to standard output, unless that is redirected.</summary>
    public static void WriteIfTerminal(string text)
    {
        if (!Console.IsOutputRedirected)
            WriteWithoutBlocking(Console.Out, TerminalText.Escape(text));
    }

    private static StreamWriter CreateWriter(Stream stream) =>
        new(stream, new UTF8Encoding(encoderShouldEmitUTF8Identifier: false)) { AutoFlush = true, NewLine = "\n" };
}

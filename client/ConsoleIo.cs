using OrleansPbft.ClientConsole.Prompt;

namespace OrleansPbft.ClientConsole;

/// <summary>
/// The input and output of the console. Everything that is written is escaped, because much of it comes from silos,
/// replicas and other clients.
/// </summary>
internal sealed record ConsoleIo
{
    public const int MaxLineChars = 1 << 20; // four times the default of MaxRequestBytes

    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(10);

    private long _lastProgress; // a TimeProvider timestamp; 0 before the first progress line

    public ConsoleIo(TextReader input, TextWriter output, TextWriter errors)
    {
        Input = new(input, "standard input", MaxLineChars);
        Output = new(output);
        Errors = new(errors);
    }

    /// <summary>The input and output of this process.</summary>
    [SuppressMessage("ApiDesign", "RS0030", Justification = "A terminal sends characters, and has no file's encoding.")]
    public static ConsoleIo System =>
        new(
            Console.IsInputRedirected ? InputFile.CreateReader(Console.OpenStandardInput()) : Console.In,
            Console.Out,
            Console.Error
        )
        {
            ReadsTerminal = !Console.IsInputRedirected && !Console.IsOutputRedirected,
            WritesTerminal = !Console.IsOutputRedirected,
            ReportsToTerminal = !Console.IsErrorRedirected,
            WantsColour = IsColourWanted(
                Environment.GetEnvironmentVariable("NO_COLOR"),
                Environment.GetEnvironmentVariable("TERM")
            ),
            CanRedraw = !Console.IsOutputRedirected && !IsDumb(Environment.GetEnvironmentVariable("TERM")),
            Width = static () => Math.Max(40, Console.WindowWidth),
            HistoryPath = HistoryFile.DefaultPath(Environment.GetEnvironmentVariable),
            InputBytes = Console.OpenStandardInput,
            OutputBytes = Console.OpenStandardOutput,
            EnterAsync = ReadUnseenAsync,
            ReadSecretAsync = Console.IsInputRedirected ? null : ReadUnseenAsync,
        };

    public LineReader Input { get; }

    /// <summary>Standard output, for answers.</summary>
    public TerminalWriter Output { get; }

    /// <summary>Standard error, for errors and progress.</summary>
    public TerminalWriter Errors { get; }

    /// <summary>True if both standard input and standard output are a terminal, so that the session is interactive.</summary>
    public bool ReadsTerminal { get; init; }

    /// <summary>True if standard output is a terminal. Tables then have borders.</summary>
    public bool WritesTerminal { get; init; }

    /// <summary>True if errors and progress go to a terminal.</summary>
    public bool ReportsToTerminal { get; init; }

    /// <summary>True if a terminal should have colours, according to NO_COLOR and TERM.</summary>
    public bool WantsColour { get; init; }

    /// <summary>True if text on standard output can be replaced later.</summary>
    public bool CanRedraw { get; init; }

    public bool HasColour => WritesTerminal && WantsColour;

    /// <summary>Gets the current number of columns of the terminal.</summary>
    public Func<int> Width { get; init; } = static () => 80;

    /// <summary>
    /// How long a line of an answer may be. There is no limit without a terminal, because a program may read the
    /// answer.
    /// </summary>
    public int Columns => WritesTerminal ? Width() : int.MaxValue;

    /// <summary>How long a line of an error may be.</summary>
    public int ErrorColumns => ReportsToTerminal ? Width() : int.MaxValue;

    /// <summary>True if the terminal is too narrow for all columns of the wide tables.</summary>
    public bool IsNarrow => Columns < 110;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>The file that keeps the lines typed at the prompt; null for none.</summary>
    public string? HistoryPath { get; init; }

    /// <summary>Standard input as bytes. The prompt replaces this with a refusal, because its lines come from there.</summary>
    public Func<Stream> InputBytes { get; set; } = static () => Stream.Null;

    public Func<Stream> OutputBytes { get; init; } = static () => Stream.Null;

    /// <summary>Waits until the user presses Enter. Returns at once by default.</summary>
    public Func<CancellationToken, Task> EnterAsync { get; init; } = static _ => Task.CompletedTask;

    /// <summary>Reads a line from the terminal without showing it; null if standard input is not a terminal.</summary>
    public Func<CancellationToken, Task<string>>? ReadSecretAsync { get; init; }

    /// <summary>
    /// Shows progress. On a terminal, each line replaces the previous line, and an empty line clears the display.
    /// Otherwise at most one line is written every ten seconds.
    /// </summary>
    public void ShowProgress(string line)
    {
        if (ReportsToTerminal)
        {
            var text = TerminalText.EscapeLine(line);
            // Truncate the line, because a line that wraps could not be overwritten.
            Errors.Unescaped.Write($"\r{text[..Math.Min(text.Length, Width() - 1)]}\e[K");
            return;
        }

        var now = Time.GetTimestamp();
        // The first call only starts the interval, so that quick commands print no progress.
        var last = Interlocked.CompareExchange(ref _lastProgress, now, 0);
        if (last == 0 || line.Length == 0 || Time.GetElapsedTime(last, now) < ProgressInterval)
            return;
        if (Interlocked.CompareExchange(ref _lastProgress, now, last) == last)
            Errors.WriteLine(line);
    }

    /// <summary>Has the person at a terminal confirm a step that cannot be undone. A script is not asked.</summary>
    /// <exception cref="UsageException">The answer is not "yes".</exception>
    public async Task ConfirmAsync(string warning, CancellationToken cancellationToken)
    {
        if (!ReadsTerminal)
            return;
        await Errors.WriteLineAsync($"{warning} Type 'yes' to continue.", CancellationToken.None);
        cancellationToken.ThrowIfCancellationRequested();
        if (Input.ReadLine()?.Trim() != "yes")
            throw new UsageException("That was not confirmed. Nothing was changed.");
    }

    /// <summary>
    /// True if colours are wanted (https://no-color.org). They are not if NO_COLOR is set, or if the terminal has none.
    /// </summary>
    internal static bool IsColourWanted(string? noColour, string? terminal) =>
        string.IsNullOrEmpty(noColour) && !IsDumb(terminal);

    private static bool IsDumb(string? terminal) => terminal == "dumb";

    private static async Task<string> ReadUnseenAsync(CancellationToken cancellationToken)
    {
        // This does not use ReadLine, because a read cannot be cancelled and would take the next line that the user
        // types.
        var line = "";
        while (true)
        {
            while (!Console.KeyAvailable)
                await Task.Delay(50, cancellationToken);
            var key = Console.ReadKey(intercept: true);
            if (key.Key == ConsoleKey.Enter)
                return line;
            line = key.Key == ConsoleKey.Backspace ? line[..Math.Max(0, line.Length - 1)] : line + key.KeyChar;
        }
    }
}

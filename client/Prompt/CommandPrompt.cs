namespace OrleansPbft.ClientConsole.Prompt;

/// <summary>
/// Reads lines and runs each as a command with its arguments. A terminal adds command history, editing and completion.
/// </summary>
/// <param name="cluster">The name of the cluster, to show before each line.</param>
/// <param name="run">Runs one line's words, and returns its exit code.</param>
/// <param name="complete">Finds completions for the last word of a text.</param>
internal sealed class CommandPrompt(
    ConsoleIo io,
    string cluster,
    Func<IReadOnlyList<string>, CancellationToken, Task<int>> run,
    Func<string, Completions> complete
)
{
    /// <summary>The words that work only at the prompt.</summary>
    public static readonly IReadOnlyList<string> Words = ["help", "exit"];

    /// <summary>Runs until the input ends, or until the line 'exit'.</summary>
    /// <returns>
    /// The exit code of the first line that failed. On a terminal it is always 0, because the user has seen each
    /// failure.
    /// </returns>
    public async Task<int> RunAsync(CancellationToken cancellationToken)
    {
        if (io.ReadsTerminal)
        {
            await io.Output.WriteLineAsync(
                "'help' lists the commands, Tab completes, and 'exit' leaves.",
                CancellationToken.None
            );
        }

        var terminal = io.ReadsTerminal
            ? new TerminalLineReader(io.Output, $"{cluster}> ", new(io.HistoryPath, io.Errors), complete)
            : null;
        var first = ExitCode.Done;
        while (!cancellationToken.IsCancellationRequested)
        {
            var line = terminal is null ? await io.Input.ReadLineAsync(cancellationToken) : terminal.ReadLine();
            if (line is null)
                break;
            if (line.AsSpan().TrimStart() is [] or ['#', ..])
                continue;
            if (!LineWords.TrySplit(line, out var words, out var problem))
                await io.Errors.WriteLineAsync(problem, CancellationToken.None);
            if (words is ["exit"] or ["quit"])
                break;
            var code = problem is null ? await RunInterruptiblyAsync(words, cancellationToken) : ExitCode.Usage;
            if (first == ExitCode.Done)
                first = code;
        }

        return terminal is null ? first : ExitCode.Done;
    }

    /// <summary>Runs a line. Ctrl-C stops only that line, not the prompt.</summary>
    private async Task<int> RunInterruptiblyAsync(IReadOnlyList<string> words, CancellationToken cancellationToken)
    {
        if (!io.ReadsTerminal)
            return await run(words, cancellationToken);
        using var interrupted = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        void OnInterrupt(object? sender, ConsoleCancelEventArgs pressed)
        {
            pressed.Cancel = true;
            interrupted.Cancel();
        }

        Console.CancelKeyPress += OnInterrupt;
        try
        {
            return await run(words, interrupted.Token);
        }
        finally
        {
            Console.CancelKeyPress -= OnInterrupt;
        }
    }
}

namespace OrleansPbft.ClientConsole.Prompt;

/// <summary>
/// Reads lines and runs each as a command with its arguments. A terminal adds command history, editing and completion.
/// </summary>
/// <param name="cluster">The name of the cluster, to show before each line.</param>
/// <param name="run">Runs one line's words, and returns its exit code.</param>
/// <param name="refuse">Reports why a line does not run, and returns its exit code.</param>
/// <param name="complete">Finds completions for the last word of a text.</param>
internal sealed class CommandPrompt(
    ConsoleIo io,
    string cluster,
    Func<IReadOnlyList<string>, CancellationToken, Task<int>> run,
    Func<string, Task<int>> refuse,
    Func<string, Completions> complete
)
{
    public static readonly IReadOnlyList<string> Words = ["help", "exit"];

    /// <summary>Runs until the input ends, until the line 'exit', or until a script cannot be read.</summary>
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
        io.InputBytes = static () =>
            throw new UsageException(
                "Standard input has the commands, so it cannot have a value too. Write the value in quotes, or run this command by itself."
            );
        var first = ExitCode.Done;
        while (!cancellationToken.IsCancellationRequested)
        {
            int code;
            try
            {
                if ((terminal is null ? io.Input.ReadLine() : terminal.ReadLine()) is not { } line)
                    break;
                if (line.AsSpan().TrimStart() is [] or ['#', ..])
                    continue;
                // The lines after an open quote may be the rest of its value, so they must not run.
                if (!LineWords.TrySplit(line, out var words, out var problem) && terminal is null)
                    throw new InvalidDataException($"Line {io.Input.Number}: {problem}");
                if (words is ["exit"] or ["quit"])
                    break;
                code = problem is null ? await RunInterruptiblyAsync(words, cancellationToken) : await refuse(problem);
            }
            catch (InvalidDataException unreadable)
            {
                code = await refuse($"{unreadable.Message} The script ends before that line.");
                return first == ExitCode.Done ? code : first;
            }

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

using System.Diagnostics;

namespace OrleansPbft.Interfaces;

/// <summary>A child process that runs the lines of its input, and that keeps running so that its code stays compiled.</summary>
/// <param name="lastLine">A line whose answer contains <see cref="Done"/>.</param>
internal sealed class Shell(Process process, string lastLine)
{
    public const string Done = "all-lines-are-done";

    private readonly Task<string> _errors = process.StandardError.ReadToEndAsync();

    public Process Process => process;

    public Task RepeatAsync(int count, Func<int, string> line) =>
        RunAsync([.. Enumerable.Range(0, count).Select(line)]);

    public async Task RunAsync(params string[] lines)
    {
        var reading = ReadAnswersAsync();
        await process.StandardInput.WriteLineAsync(string.Join('\n', lines.Append(lastLine)));
        await reading;
    }

    /// <summary>Ends the process, and throws if any of its lines has failed.</summary>
    public async Task EndAsync()
    {
        process.StandardInput.Close();
        await process.WaitForExitAsync();
        if (process.ExitCode != 0)
            throw new InvalidOperationException($"A command has failed. {await _errors}");
    }

    private async Task ReadAnswersAsync()
    {
        while (await process.StandardOutput.ReadLineAsync() is { } answer)
        {
            if (answer.Contains(Done, StringComparison.Ordinal))
                return;
        }

        throw new InvalidOperationException($"The process has ended. {await _errors}");
    }
}

using System.Diagnostics;
using System.Text.Json;
using System.Threading.Channels;

namespace OrleansPbft.Attacks;

/// <summary>Another process of this program. It answers each line of its input, and ends when that input ends.</summary>
internal sealed class ChildProcess : IDisposable
{
    private const string AnswerPrefix = "answer: ";

    private readonly Channel<string> _answers = Channel.CreateUnbounded<string>();
    private readonly SemaphoreSlim _asking = new(1);
    private readonly Process _process;

    /// <param name="log">The file for all output but the answers.</param>
    public ChildProcess(string log, params string[] arguments)
    {
        _process = Process.Start(
            new ProcessStartInfo("dotnet", [typeof(ChildProcess).Assembly.Location, .. arguments])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            }
        )!;
        _process.OutputDataReceived += (_, line) =>
        {
            if (line.Data is null)
                _answers.Writer.Complete(
                    new IOException($"A process has ended. With --folder, its log stays in {log}.")
                );
            else if (line.Data.StartsWith(AnswerPrefix, StringComparison.Ordinal))
                _answers.Writer.TryWrite(line.Data[AnswerPrefix.Length..]);
            else
                File.AppendAllLines(log, [line.Data]);
        };
        _process.BeginOutputReadLine();
    }

    /// <summary>The child's side: answers the parent's commands on a thread of its own.</summary>
    public static void Serve(Func<string[], object> answer) =>
        new Thread(() =>
        {
            while (Console.ReadLine() is { } command)
                Console.WriteLine(AnswerPrefix + JsonSerializer.Serialize(answer(command.Split(' '))));
            Process.GetCurrentProcess().Kill(); // the parent is gone
        })
        {
            IsBackground = true,
        }.Start();

    public async Task<T> AskAsync<T>(params string[] command)
    {
        await _asking.WaitAsync();
        try
        {
            await _process.StandardInput.WriteLineAsync(string.Join(' ', command));
            return JsonSerializer.Deserialize<T>(await _answers.Reader.ReadAsync())!;
        }
        finally
        {
            _asking.Release();
        }
    }

    /// <summary>Repeats a command until its answer meets a condition.</summary>
    public async Task WaitUntilAsync<T>(Predicate<T> condition, params string[] command)
    {
        for (var waiting = Stopwatch.StartNew(); !condition(await AskAsync<T>(command)); await Task.Delay(50))
        {
            if (waiting.Elapsed > TimeSpan.FromMinutes(3))
                throw new TimeoutException(
                    $"A silo never gave the awaited answer to {command[0]}. Run with --folder, and read the logs there."
                );
        }
    }

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
        _asking.Dispose();
    }
}

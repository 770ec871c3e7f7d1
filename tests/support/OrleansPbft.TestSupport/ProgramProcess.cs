using System.Diagnostics;
using System.Reflection;
using System.Runtime.InteropServices;
using System.Text;

namespace OrleansPbft.Tests;

/// <summary>
/// One of this repository's programs as its own process. It is killed at the latest when its test ends.
/// </summary>
internal sealed partial class ProgramProcess : IAsyncDisposable
{
    // Linux's numbers for signals. Signal translates them for other systems.
    public const int Interrupt = 2;
    public const int Kill = 9;
    public const int Terminate = 15;
    public const int Continue = 18;
    public const int Stop = 19;

    /// <summary>
    /// Environment variables for short-lived programs, for which recompiling hot methods (tiered compilation) costs
    /// more time than it saves.
    /// </summary>
    public static readonly (string Name, string Value)[] ShortLived =
    [
        ("DOTNET_TieredPGO", "0"),
        ("DOTNET_TC_CallCounting", "0"),
    ];

    /// <summary>Undoes <see cref="ShortLived"/> for a program that hashes much. Otherwise a backup takes minutes.</summary>
    public static readonly (string Name, string Value) Optimizing = ("DOTNET_TC_CallCounting", "1");

    private const nint ByDefault = 0; // for signal(2)
    private const nint Ignored = 1;

    private int _isDisposed;
    private volatile bool _isUnread;
    private readonly Process _process;
    private readonly Task _reading;
    private readonly Lock _gate = new();
    private readonly StringBuilder _output = new();
    private readonly StringBuilder _errors = new();
    private readonly List<(string What, Func<string, bool> Is, TaskCompletionSource<string> Seen)> _waiting = [];

    // A shell's background processes ignore interrupts, and so do their children. If the tests were started that way,
    // this undoes it for the programs they start.
    static ProgramProcess()
    {
        if (OperatingSystem.IsWindows())
            return;
        var before = Handle(Interrupt, ByDefault);
        if (before != Ignored)
            Handle(Interrupt, before);
    }

    private ProgramProcess(Process process)
    {
        (_process, Id) = (process, process.Id);
        _reading = Task.WhenAll(ReadAsync(process.StandardOutput, _output), ReadAsync(process.StandardError, _errors));
    }

    public int Id { get; }

    public bool HasExited => _process.HasExited;

    public string Output
    {
        get
        {
            lock (_gate)
                return _output.ToString();
        }
    }

    public string Errors
    {
        get
        {
            lock (_gate)
                return _errors.ToString();
        }
    }

    /// <summary>Starts a program, by its name in the test project's file or the path of its assembly.</summary>
    public static ProgramProcess Start(
        string program,
        IEnumerable<string> arguments,
        params ReadOnlySpan<(string Name, string Value)> environment
    ) => StartThrough([], program, arguments, environment);

    /// <summary>Starts a program through a command that replaces itself with it, such as <c>env</c>.</summary>
    public static ProgramProcess StartThrough(
        string[] launcher,
        string program,
        IEnumerable<string> arguments,
        params ReadOnlySpan<(string Name, string Value)> environment
    )
    {
        string[] command =
        [
            .. launcher,
            Environment.ProcessPath is { } host && Path.GetFileNameWithoutExtension(host) == "dotnet" ? host : "dotnet",
            Path.IsPathRooted(program) ? program : PathOf(program),
            .. arguments,
        ];
        var start = CreateStartInfo(command[0], command[1..]);
        start.Environment["Pbft__Client__OpenAccess"] = "All"; // TestHost.DefaultAccess overrides this
        if (Has("--Pbft:JournalDirectory=") && !Has("--config"))
            start.ArgumentList.Add("--new-cluster");
        foreach (var (name, value) in ShortLived.Concat([.. environment]))
            start.Environment[name] = value;
        return new(Process.Start(start)!);

        bool Has(string option) => Array.Exists(command, word => word.StartsWith(option, StringComparison.Ordinal));
    }

    /// <summary>Gets the assembly of a program, by its name in the test project's file.</summary>
    public static string PathOf(string program) =>
        Assembly
            .GetEntryAssembly()!
            .GetCustomAttributes<AssemblyMetadataAttribute>()
            .Single(metadata => metadata.Key == program)
            .Value!;

    /// <summary>Starts another program that is installed on this machine.</summary>
    public static ProgramProcess StartCommand(string command, IEnumerable<string> arguments) =>
        new(Process.Start(CreateStartInfo(command, arguments))!);

    /// <summary>Waits for a line of its standard output with this beginning, and returns it.</summary>
    public Task<string> LineAsync(string start) =>
        WaitAsync($"starts with '{start}'", line => line.StartsWith(start, StringComparison.Ordinal));

    /// <summary>
    /// Waits for a line of standard output that contains all <paramref name="parts"/>, and returns it.
    /// </summary>
    public Task<string> SaidAsync(params string[] parts) =>
        WaitAsync($"contains '{string.Join("' and '", parts)}'", line =>
            Array.TrueForAll(parts, part => line.Contains(part, StringComparison.Ordinal))
        );

    private async Task<string> WaitAsync(string what, Func<string, bool> isIt)
    {
        var seen = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
        {
            if (_output.ToString().Split('\n').FirstOrDefault(isIt) is { } line)
                return line;
            _waiting.Add((what, isIt, seen));
        }

        try
        {
            return await seen.Task.InTime();
        }
        catch (TimeoutException late)
        {
            throw new TimeoutException($"No line {what}. The process said:\n{Output}{Errors}", late);
        }
    }

    /// <summary>Reads no more of its output until it has ended, so that the pipes fill up.</summary>
    public void StopReading() => _isUnread = true;

    /// <summary>Writes all of its standard input, and closes it.</summary>
    public async Task TypeAsync(ReadOnlyMemory<byte> input)
    {
        await _process.StandardInput.BaseStream.WriteAsync(input, TestContext.Current.CancellationToken);
        _process.StandardInput.Close();
    }

    /// <summary>Writes a line to its standard input, which stays open.</summary>
    public Task TypeLineAsync(string line) => _process.StandardInput.WriteLineAsync(line);

    /// <summary>Sends a signal. Windows can only kill a process, so any other signal skips the test there.</summary>
    public void Signal(int signal)
    {
        Assert.False(HasExited, $"The process has ended by itself. It said:\n{Output}{Errors}");
        if (signal == Kill)
        {
            _process.Kill();
            return;
        }

        Requires.Unix("signals");
        var number = signal switch
        {
            Stop when OperatingSystem.IsMacOS() => 17,
            Continue when OperatingSystem.IsMacOS() => 19,
            _ => signal,
        };
        Assert.Equal(0, Send(_process.Id, number));
    }

    /// <summary>Waits until it ends.</summary>
    /// <param name="limit">How long to wait; <see cref="SafetyNet.Limit"/> if not given.</param>
    /// <returns>Its exit code.</returns>
    public async Task<int> ExitAsync(TimeSpan? limit = null)
    {
        await _process.WaitForExitAsync().WaitAsync(limit ?? SafetyNet.Limit, TestContext.Current.CancellationToken);
        await _reading.InTime();
        return _process.ExitCode;
    }

    /// <summary>
    /// Asserts that the process exits with this code, and prints this reason without a stack trace. Then disposes of
    /// the process.
    /// </summary>
    public async Task AssertRefusesAsync(int exitCode, string reason)
    {
        await using var self = this;
        Assert.True(
            await ExitAsync() == exitCode && Errors.Contains(reason, StringComparison.Ordinal),
            $"It ended with {_process.ExitCode}, and said:\n{Output}{Errors}"
        );
        Assert.DoesNotContain("   at ", Output + Errors, StringComparison.Ordinal);
    }

    public async ValueTask DisposeAsync()
    {
        // A test that fails while it replaces one process with another disposes of the first process twice.
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
            return;
        if (!_process.HasExited)
            _process.Kill(entireProcessTree: true);
        await _process.WaitForExitAsync();
        await _reading;
        _process.Dispose();
    }

    private static ProcessStartInfo CreateStartInfo(string command, IEnumerable<string> arguments) =>
        new(command, arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            // On Windows, the default is the console's code page.
            StandardInputEncoding = new UTF8Encoding(encoderShouldEmitUTF8Identifier: false),
            StandardOutputEncoding = Encoding.UTF8,
            StandardErrorEncoding = Encoding.UTF8,
            WorkingDirectory = Path.GetTempPath(), // a program must not depend on the folder where it is started
        };

    private async Task ReadAsync(StreamReader reader, StringBuilder text)
    {
        while (await reader.ReadLineAsync() is { } line)
        {
            if (_isUnread)
                await _process.WaitForExitAsync();
            lock (_gate)
            {
                text.Append(line).Append('\n');
                if (!ReferenceEquals(text, _output))
                    continue;
                _waiting.RemoveAll(wait =>
                {
                    if (!wait.Is(line))
                        return false;
                    wait.Seen.SetResult(line);
                    return true;
                });
            }
        }

        lock (_gate)
        {
            foreach (var (what, _, seen) in _waiting)
            {
                seen.TrySetException(
                    new InvalidOperationException(
                        $"The process ended without a line that {what}. It said:\n{_output}{_errors}"
                    )
                );
            }

            if (ReferenceEquals(text, _output))
                _waiting.Clear();
        }
    }

    [LibraryImport("libc", EntryPoint = "signal")]
    private static partial nint Handle(int signal, nint handler);

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int Send(int pid, int signal);
}

using System.CommandLine;
using System.CommandLine.Invocation;

namespace OrleansPbft.Simulator.Commands;

/// <summary>The simulator's command line.</summary>
internal static class SimulatorProgram
{
    /// <summary>Runs one command, and returns its <see cref="ExitCode"/>.</summary>
    public static async Task<int> RunAsync(IReadOnlyList<string> arguments, CommandIo io, CancellationToken cancelled)
    {
        var root = new RootCommand("Runs whole clusters in one process, on virtual time.")
        {
            SimulateCommand.Create(io),
            GrainCommands.CreateGrains(io),
            GrainCommands.CreateRetries(io),
            CostCommand.Create(io),
            GeneralsCommand.Create(io),
        };
        var parse = root.Parse(arguments);
        var exitCode = await parse.InvokeAsync(
            new()
            {
                Output = io.Output,
                Error = io.Errors,
                // After Ctrl-C a sweep finishes the runs that have begun, and reports them.
                ProcessTerminationTimeout = TimeSpan.FromSeconds(5),
            },
            cancelled
        );
        return parse.Action is ParseErrorAction ? ExitCode.Usage : exitCode;
    }

    private static Task<int> Main(string[] args) =>
        RunAsync(
            args,
            new(Console.Out, Console.Error, isTerminal: !Console.IsOutputRedirected),
            CancellationToken.None
        );
}

/// <summary>The simulator's exit codes.</summary>
internal static class ExitCode
{
    public const int Done = 0;

    /// <summary>A check failed, or the command was stopped.</summary>
    public const int Failure = 1;

    /// <summary>The command line is wrong.</summary>
    public const int Usage = 2;
}

/// <summary>The command line is wrong. The message says what to write instead.</summary>
internal sealed class UsageException(string message) : ArgumentException(message);

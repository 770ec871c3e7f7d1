using OrleansPbft.Admin;
using OrleansPbft.Server;

namespace OrleansPbft;

/// <summary>
/// Runs a silo with replicas of your grains, the dashboard, the HTTP API, and the port for clients. With
/// <c>--config</c> it takes part in a federation.
/// </summary>
public static class PbftHost
{
    /// <summary>Runs a silo until the process is asked to stop.</summary>
    /// <param name="args">The command line. <c>--help</c> explains it.</param>
    /// <param name="configure">Adds what the grains inject, and anything else that the silo needs.</param>
    /// <returns>The exit code.</returns>
    public static int Run(string[] args, Action<ISiloBuilder>? configure = null)
    {
        // Some libraries write to the console themselves, with text from peers and clients that must be escaped.
        Console.SetOut(new TerminalWriter(Console.Out) { IsByLine = true });
        return SiloRunner
            .RunAsync(args, configure, Console.Out, new TerminalWriter(Console.Error))
            .GetAwaiter()
            .GetResult();
    }
}

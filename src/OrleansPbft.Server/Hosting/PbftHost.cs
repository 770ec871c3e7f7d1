namespace OrleansPbft;

/// <summary>
/// Runs a silo with replicas of your grains, the dashboard, the HTTP API, and the port for clients. By default all
/// replicas run in this process. With <c>--config</c> the silo runs one organisation's replica, and connects to the
/// other organisations' silos.
/// </summary>
public static class PbftHost
{
    /// <summary>Runs a silo, and blocks until the silo has stopped.</summary>
    /// <remarks>
    /// Problems with the configuration, the journal or the ports are printed to standard error and reported by the exit
    /// code. Other exceptions propagate to the caller.
    /// </remarks>
    /// <param name="args">The command-line arguments. <c>--help</c> prints the most important settings.</param>
    /// <param name="configure">Configures the silo further, for example to register the services that grains inject.</param>
    /// <param name="localDefaults">
    /// Sets the defaults of a local cluster, which appsettings.json, the environment and the command line override. It
    /// is not called with <c>--config</c>, because the members have agreed on their options in the cluster file.
    /// </param>
    /// <returns>
    /// The process's exit code: 0 if the silo was stopped on request, 1 if it could not run, a hosted service has
    /// failed or its replica has halted, 2 if the configuration is invalid, and 3 if the cluster has been upgraded to
    /// another build of the application.
    /// </returns>
    /// <example>A complete Program.cs: <code>return OrleansPbft.PbftHost.Run(args);</code></example>
    public static int Run(
        string[] args,
        Action<ISiloBuilder>? configure = null,
        Action<PbftOptions>? localDefaults = null
    )
    {
        StandardStreams.UseUnicode();
        // Some libraries write to the console themselves, with text from peers and clients that must be escaped.
        Console.SetOut(new TerminalWriter(Console.Out) { IsByLine = true });
        return SiloRunner
            .RunAsync(
                args,
                configure,
                Console.Out,
                new TerminalWriter(Console.Error),
                localDefaults,
                !Console.IsOutputRedirected
            )
            .GetAwaiter()
            .GetResult();
    }
}

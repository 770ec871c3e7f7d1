namespace OrleansPbft.Server;

/// <summary>Ends a process that <see cref="PbftHost"/> runs, if its shutdown takes longer than the host's time-out.</summary>
/// <remarks>
/// At its time-out the host only cancels a token, which a hanging flush or the application's code may ignore. Exiting
/// at any point is safe, because a replica sends a message only after the records that it relies on are durable.
/// </remarks>
internal sealed class ShutdownWatchdog : IDisposable
{
    private readonly TaskCompletionSource _ended = new();

    /// <summary>
    /// Arms the watchdog. The time-out starts when the application begins to stop, and is cancelled by disposing of the
    /// watchdog.
    /// </summary>
    public void Watch(WebApplication app, TextWriter errors)
    {
        var timeout = app.Services.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout;
        // Use a dedicated thread, because all threads of the pool may be blocked.
        app.Lifetime.ApplicationStopping.Register(new Thread(EndIfLate) { IsBackground = true }.Start);

        void EndIfLate()
        {
            if (_ended.Task.Wait(timeout))
                return;
            StandardStreams.WriteWithoutBlocking(
                errors,
                $"The silo did not stop within {timeout.TotalSeconds:0} s, and ends now. Everything that it has sent is recorded in its journal. Check the disk. To allow more time, set ShutdownTimeoutSeconds.\n"
            );
            Environment.Exit(Environment.ExitCode == SiloExitCode.Done ? SiloExitCode.Failure : Environment.ExitCode);
        }
    }

    public void Dispose() => _ended.TrySetResult();
}

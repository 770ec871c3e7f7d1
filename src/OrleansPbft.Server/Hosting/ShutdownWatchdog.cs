using Microsoft.Extensions.Options;
using OrleansPbft.Client;

namespace OrleansPbft.Server;

/// <summary>Ends the process of a dedicated silo if its shutdown takes longer than the host's time-out.</summary>
/// <remarks>
/// The host only cancels a token then. A flush that hangs does not look at it, and neither may the application's code.
/// To end at any point is safe, because a replica sends nothing before it is in the journal.
/// </remarks>
internal sealed class ShutdownWatchdog : IDisposable
{
    private readonly TaskCompletionSource _ended = new();

    /// <summary>Begins to count when the application begins to stop, until this is disposed.</summary>
    public void Watch(WebApplication app, TextWriter errors)
    {
        var timeout = app.Services.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout;
        // On a thread of its own, because the pool's may all be blocked.
        app.Lifetime.ApplicationStopping.Register(new Thread(EndIfLate) { IsBackground = true }.Start);

        void EndIfLate()
        {
            if (_ended.Task.Wait(timeout))
                return;
            errors.WriteLine(
                $"The silo did not stop within {timeout.TotalSeconds:0} s, and ends now. Its journal has all that it has sent. Check the disk. To allow more time, set ShutdownTimeoutSeconds."
            );
            Environment.Exit(Environment.ExitCode == SiloExitCode.Done ? SiloExitCode.Failure : Environment.ExitCode);
        }
    }

    public void Dispose() => _ended.TrySetResult();
}

namespace OrleansPbft.Core;

/// <summary>
/// Runs the application's code off the replica's thread, for a <see cref="Trial"/> or a read. A job changes no
/// replicated state.
/// </summary>
/// <remarks>
/// The job reads the replica's tables, so the replica executes no batch meanwhile, but continues to vote. The code may
/// hang, and .NET cannot stop a thread. So the host can <see cref="Abandon"/> the job, which cuts it off from the
/// tables.
/// </remarks>
internal abstract class ServiceJob(ServiceSandbox sandbox)
{
    /// <summary>True once the job has ended or was abandoned. It changes only on the replica's thread.</summary>
    public bool IsDone { get; set; }

    /// <summary>Why the job could not finish an operation; null if there was no such operation.</summary>
    public string? Problem => sandbox.Problem;

    protected ServiceSandbox Sandbox => sandbox;

    /// <summary>
    /// Runs the job, once and on any thread. A failure of this machine, such as a lack of memory, becomes
    /// the <see cref="Problem"/>. So does a violated <see cref="Invariant"/>, even if a grain catches its exception.
    /// </summary>
    public void Run(ICallMonitor? monitor)
    {
        using var culture = CommonCulture.Enter();
        Invariant.OnViolated = Abandon;
        try
        {
            sandbox.Open();
            RunOperations(monitor);
        }
        catch (Exception failure)
        {
            // The application can override Message with code that throws, which would end the process here.
            var type = failure.GetType();
            var hasSafeMessage =
                type.Assembly == typeof(ServiceJob).Assembly
                || type == typeof(OutOfMemoryException)
                || type == typeof(UnreachableException);
            Abandon(hasSafeMessage ? $"{type.Name}: {failure.Message}" : $"{type.Name} was thrown.");
        }
        finally
        {
            Invariant.OnViolated = null;
        }
    }

    /// <summary>
    /// Gives up the running request and all later requests. When this method returns, the job reads no further row.
    /// Any thread may call it, but only before <see cref="IsDone"/>, because the next job may use the same sandbox.
    /// </summary>
    public void Abandon(string problem) => sandbox.Close(problem);

    protected abstract void RunOperations(ICallMonitor? monitor);
}

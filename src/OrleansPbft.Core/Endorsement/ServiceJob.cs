using System.Diagnostics;

namespace OrleansPbft.Core;

/// <summary>
/// Runs the application's code beside the replica, for a <see cref="Trial"/> or a read. A job changes no replicated
/// state.
/// </summary>
/// <remarks>
/// The job reads the replica's tables, so the replica executes no batch meanwhile, but goes on voting. The code may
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
    /// the <see cref="Problem"/>.
    /// </summary>
    public void Run(ICallMonitor? monitor)
    {
        using var culture = CommonCulture.Enter();
        try
        {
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
    }

    /// <summary>
    /// Gives up the running request and all later requests. When this method returns, the job reads no further row.
    /// Any thread may call it, but only before <see cref="IsDone"/>, because the next job may use the same sandbox.
    /// </summary>
    public void Abandon(string problem) => sandbox.Close(problem);

    protected abstract void RunOperations(ICallMonitor? monitor);
}

/// <summary>Answers a read of an <see cref="IEndorsedService"/>.</summary>
internal sealed class ReadJob(ServiceSandbox sandbox, Read read) : ServiceJob(sandbox)
{
    public Read Read => read;

    /// <summary>The encoded results. They are valid only if there is no <see cref="ServiceJob.Problem"/>.</summary>
    public byte[]? Results { get; private set; }

    /// <inheritdoc cref="IWatchedService.TakeAwaited"/>
    public string[]? Awaited { get; private set; }

    protected override void RunOperations(ICallMonitor? monitor)
    {
        monitor?.OnRequest(new(read.Client, default, read.Number));
        var service = Sandbox.Open(read.Operations[0].Span);
        var context = default(OperationContext) with { Client = read.Client };
        Sandbox.Runner.Begin(read.Operations.Length);
        foreach (var operation in read.Operations)
        {
            if (!Sandbox.TryRun(service, operation, context, isRead: true, monitor))
                return;
        }

        Results = Sandbox.Runner.End(out _);
        Awaited = (service as IWatchedService)?.TakeAwaited();
    }
}

namespace OrleansPbft.Core;

/// <summary>Lets the host watch the operations of a <see cref="ServiceJob"/>. It is called on the job's thread.</summary>
internal interface ICallMonitor
{
    /// <summary>Is called before an operation runs.</summary>
    /// <returns>Why the operation must not run at this replica; null to run it.</returns>
    string? Enter(ClientId client, IEndorsedService service, ReadOnlyMemory<byte> operation);

    /// <summary>Is called when the operation has ended.</summary>
    void Exit();
}

/// <summary>Runs the application's code beside the replica: a trial or a read. It changes no replicated state.</summary>
/// <remarks>
/// The job reads the replica's tables, so the replica executes no batch meanwhile. It goes on voting. The code may hang,
/// so the host can <see cref="Abandon"/> the job, which then gets no further rows.
/// </remarks>
internal abstract class ServiceJob(ServiceSandbox sandbox)
{
    /// <summary>True once the job has ended or was abandoned. It changes only on the replica's thread.</summary>
    public bool IsDone { get; set; }

    /// <summary>Why the job could not finish an operation; null if there was no such operation.</summary>
    public string? Problem => sandbox.Problem;

    protected ServiceSandbox Sandbox => sandbox;

    /// <summary>Runs the job, once and on any thread. Whatever the application's code throws becomes the <see cref="Problem"/>.</summary>
    public void Run(ICallMonitor? monitor)
    {
        using var culture = CommonCulture.Enter();
        try
        {
            RunOperations(monitor);
        }
        catch (Exception failure)
        {
            Abandon($"{failure.GetType().Name}: {failure.Message}");
        }
    }

    /// <summary>Gives up the operation under way and all later ones. Any thread may call it, but only before <see cref="IsDone"/>.</summary>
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
        var service = Sandbox.Open(read.Operations[0].Span);
        Sandbox.Runner.Begin(read.Operations.Length);
        foreach (var operation in read.Operations)
        {
            if (
                !Sandbox.TryRun(
                    service,
                    operation,
                    default(OperationContext) with
                    {
                        Client = read.Client,
                    },
                    isRead: true,
                    monitor
                )
            )
                return;
        }

        Results = Sandbox.Runner.End(out _);
        Awaited = (service as IWatchedService)?.TakeAwaited();
    }
}

namespace OrleansPbft.Storage;

/// <summary>Runs the hashing and storing of a checkpoint on threads that yield the processor to calls.</summary>
/// <remarks>
/// That work comes in bursts, at all replicas at once. Agreement leaves gaps in which it waits for the disk or for
/// peers, and these threads fill them. Next to a busy thread, each still receives a quarter of a core. With less, a
/// checkpoint can take longer than the next interval, and calls then wait for it.
/// </remarks>
internal static partial class LowPriority
{
    private const int Nice = 5;

    /// <summary>Starts a new thread, because Linux does not let a thread regain its priority.</summary>
    public static Task Run(Action work) =>
        Task.Factory.StartNew(
            () =>
            {
                Lower();
                work();
            },
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );

    /// <remarks>On Linux, .NET's priorities have no effect. A refusal there only leaves the priority as it is.</remarks>
    private static void Lower()
    {
        Thread.CurrentThread.Name = "pbft checkpoint";
        if (OperatingSystem.IsLinux())
            _ = AddToNiceValue(Nice);
        else
            Thread.CurrentThread.Priority = ThreadPriority.BelowNormal;
    }

    /// <summary>On Linux, this changes only the calling thread, and the threads that it starts.</summary>
    [LibraryImport("libc", EntryPoint = "nice")]
    private static partial int AddToNiceValue(int increment);
}

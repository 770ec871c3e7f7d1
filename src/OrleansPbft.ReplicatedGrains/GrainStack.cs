using System.Runtime.ExceptionServices;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// The stack that grain code needs. The default stack of a thread has between 0.5 and 8 MiB, by platform.
/// </summary>
/// <remarks>
/// Stopping a call takes further stack: each handler on the way out throws again, on top of the exception before it.
/// The depth limit allows <see cref="GrainMeter.MaxDepth"/> such handlers, so the 10 MiB beyond
/// <see cref="MaxCallBytes"/> leave 40 KiB for each (ADR 0030).
/// </remarks>
internal static class GrainStack
{
    /// <summary>The stack size of every thread that runs grain code.</summary>
    public const int ThreadBytes = 16 << 20;

    /// <summary>How much stack a call may use before it is stopped.</summary>
    public const int MaxCallBytes = 6 << 20;

    /// <summary>
    /// Runs work on a new thread with that stack, waits for it, and passes on its result or exception.
    /// </summary>
    public static T Run<T>(Func<T> work)
    {
        T result = default!;
        ExceptionDispatchInfo? failure = null;
        var thread = new Thread(RunWork, ThreadBytes) { IsBackground = true, Name = "pbft grains" };
        thread.Start();
        thread.Join();
        failure?.Throw();
        return result;

        void RunWork()
        {
            try
            {
                result = work();
            }
            catch (Exception problem)
            {
                failure = ExceptionDispatchInfo.Capture(problem);
            }
        }
    }
}

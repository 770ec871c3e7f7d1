using System.Runtime.ExceptionServices;

namespace OrleansPbft.Services;

/// <summary>The stack that grain code needs. The default stack of a thread has between 0.5 and 8 MiB, by platform.</summary>
internal static class GrainStack
{
    /// <summary>The stack size of every thread that runs grain code.</summary>
    public const int ThreadBytes = 16 << 20;

    /// <summary>
    /// The stack to reserve for each level of a call's depth. Stopping a call takes further stack: each handler on the
    /// way out throws again, on top of the exception before it.
    /// </summary>
    public const int HandlerBytes = 40 << 10;

    /// <summary>Runs work on a new thread with that stack, waits for it, and passes on its result or exception.</summary>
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

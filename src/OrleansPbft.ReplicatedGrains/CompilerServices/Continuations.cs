using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// The build rewrites grain code to call these methods instead of <c>ContinueWith</c>, which would use the thread pool.
/// While a replica executes a grain call, the continuation runs like the code after an await: at once, if the task has
/// completed.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class Continuations
{
    // The await must not throw, because the continuation also runs for a failed task.
    private const ConfigureAwaitOptions AnyOutcome =
        ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing;

    /// <summary>Replaces <see cref="Task.ContinueWith(Action{Task})"/>.</summary>
    public static Task ContinueWith(Task task, Action<Task> continuation) =>
        GrainMeter.IsReplicated
            ? RunAfterAsync(task, continuation)
            : task.ContinueWith(continuation, TaskScheduler.Current);

    /// <summary>Replaces <see cref="Task{T}.ContinueWith(Action{Task{T}})"/>.</summary>
    public static Task ContinueWith<T>(Task<T> task, Action<Task<T>> continuation) =>
        ContinueWith((Task)task, _ => continuation(task));

    /// <summary>Replaces <see cref="Task.ContinueWith{TResult}(Func{Task, TResult})"/>.</summary>
    public static Task<TResult> ContinueWith<TResult>(Task task, Func<Task, TResult> continuation) =>
        GrainMeter.IsReplicated
            ? RunAfterAsync(task, continuation)
            : task.ContinueWith(continuation, TaskScheduler.Current);

    /// <summary>Replaces <see cref="Task{T}.ContinueWith{TResult}(Func{Task{T}, TResult})"/>.</summary>
    public static Task<TResult> ContinueWith<T, TResult>(Task<T> task, Func<Task<T>, TResult> continuation) =>
        ContinueWith((Task)task, _ => continuation(task));

    private static async Task RunAfterAsync(Task task, Action<Task> continuation)
    {
        await task.ConfigureAwait(AnyOutcome);
        continuation(task);
    }

    private static async Task<TResult> RunAfterAsync<TResult>(Task task, Func<Task, TResult> continuation)
    {
        await task.ConfigureAwait(AnyOutcome);
        return continuation(task);
    }
}

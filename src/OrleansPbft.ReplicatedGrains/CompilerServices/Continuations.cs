using System.ComponentModel;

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
        await new End(task);
        continuation(task);
    }

    private static async Task<TResult> RunAfterAsync<TResult>(Task task, Func<Task, TResult> continuation)
    {
        await new End(task);
        var result = continuation(task);
        if (result is Task inner)
            ICallTasks.Current?.Forward(task, inner);
        return result;
    }

    /// <summary>Awaits a task without throwing or observing its exception, because only the continuation can handle that.</summary>
    private sealed class End(Task task) : ICriticalNotifyCompletion
    {
        public bool IsCompleted => task.IsCompleted;

        public End GetAwaiter() => this;

        public void GetResult() => Invariant.Require(task.IsCompleted, "a continuation runs after its task");

        public void OnCompleted(Action continuation) => task.GetAwaiter().OnCompleted(continuation);

        public void UnsafeOnCompleted(Action continuation) => task.GetAwaiter().UnsafeOnCompleted(continuation);
    }
}

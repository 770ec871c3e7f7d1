using System.Threading.Tasks.Sources;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Reads what .NET knows about a task, but shows only to debuggers: who waits for it, and who has seen its exception.</summary>
/// <remarks>If a version of .NET lacks one of these members, a call that needs it fails. It never succeeds by mistake.</remarks>
internal static class TaskInternals
{
    private const BindingFlags Members = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    /// <summary>True if the exception of a faulted task was thrown or read. <c>Ignore()</c> reads it.</summary>
    public static bool IsObserved(Task faulted) =>
        Read(Read(Read(faulted, "m_contingentProperties")!, "m_exceptionsHolder")!, "m_isHandled") is true;

    /// <summary>Lists all that runs when an incomplete task completes.</summary>
    public static object[] ContinuationsOf(Task task) =>
        task.IsCompleted
            ? []
            : Read(task, "m_continuationObject", typeof(Task)) switch
            {
                null => [],
                List<object?> several => [.. several.OfType<object>()],
                var one => [one],
            };

    /// <summary>Lists the tasks that wait for a task directly.</summary>
    public static IEnumerable<Task> WaitersOf(Task task) =>
        ContinuationsOf(task).Append(ConsumerOf(task)).Select(TaskOf).OfType<Task>();

    /// <summary>Finds the task of the async method, <c>WhenAll</c> or <c>WhenAny</c> that a continuation stands for.</summary>
    public static Task? TaskOf(object? continuation) =>
        continuation switch
        {
            Task task => task,
            Action action => TaskOf(action.Target),
            _ => continuation?.GetType().Name switch
            {
                "AwaitTaskContinuation" or "SynchronizationContextAwaitTaskContinuation" => TaskOf(
                    Read(continuation, "m_action")
                ),
                "ContinuationWrapper" => TaskOf(Read(continuation, "_continuation")), // while tasks are traced or debugged
                _ => null,
            },
        };

    /// <summary>True if a thread blocks until the task completes.</summary>
    public static bool IsBlocking(Task task) =>
        Array.Exists(ContinuationsOf(task), static continuation => continuation is ManualResetEventSlim);

    /// <summary>Makes all that await a task resume in the current context.</summary>
    /// <remarks>After <c>ConfigureAwait(false)</c> in code that is not woven, they would resume on the thread pool.</remarks>
    public static void KeepContext(Task task)
    {
        foreach (var continuation in ContinuationsOf(task))
        {
            var box = continuation.GetType().GetInterface("IAsyncStateMachineBox");
            if ((box?.GetProperty("MoveNextAction")!.GetValue(continuation) ?? continuation) is not Action resume)
                continue;
            typeof(Task).GetMethod("RemoveContinuation", Members)!.Invoke(task, [continuation]);
            task.GetAwaiter().UnsafeOnCompleted(resume);
        }
    }

    /// <summary>Finds the continuation that waits for the next element, if the task is that of an async iterator.</summary>
    private static object? ConsumerOf(Task task)
    {
        if (task.GetType().GetField("StateMachine", Members)?.GetValue(task) is not IValueTaskSource<bool> iterator)
            return null;
        var promise = Array.Find(iterator.GetType().GetFields(Members), static field =>
            field.FieldType == typeof(ManualResetValueTaskSourceCore<bool>)
        );
        return promise?.GetValue(iterator) is { } source ? Read(source, "_continuationState") : null;
    }

    private static object? Read(object owner, string field, Type? type = null) =>
        ((type ?? owner.GetType()).GetField(field, Members) ?? throw new MissingFieldException(field)).GetValue(owner);
}

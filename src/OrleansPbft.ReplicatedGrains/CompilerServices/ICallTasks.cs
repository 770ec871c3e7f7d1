namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>The tasks of the running grain call that wait for the failure of a nested call, or that have got it.</summary>
internal interface ICallTasks
{
    /// <summary>Null outside of a grain call.</summary>
    static ICallTasks? Current => SynchronizationContext.Current as ICallTasks;

    /// <summary>Completes a task, if it waits only for such failures.</summary>
    void Complete(Task task);

    /// <summary>Notes that a task may have taken over the failure of a completed one.</summary>
    void Forward(Task from, Task to);
}

using System.Runtime.CompilerServices;
using Microsoft.Coyote.Rewriting;
using Microsoft.Coyote.Runtime;

namespace OrleansPbft.Races.Rewriter;

/// <summary>Replaces what Coyote does not control with equivalents that it does.</summary>
/// <remarks>Coyote runs one thread at a time, and switches only at scheduling points. So this needs no lock.</remarks>
public static class Substitutes
{
    private static readonly Queue<Thread> Threads = [];

    /// <summary>
    /// The method whose locks and atomic operations are disabled to cause a deliberate race, such as
    /// <c>Inbox.TryAdd</c>; null for none.
    /// </summary>
    public static string? Unlocked { get; set; }

    /// <summary>Runs work on a new thread. As in the thread pool, an exception there is fatal.</summary>
    public static void Start(Action work) => Start(new Thread(() => work()));

    /// <summary>Waits for all work that was started, also by the product.</summary>
    public static void JoinAll()
    {
        while (Threads.TryDequeue(out var thread))
            thread.Join();
    }

    /// <summary>Waits for a condition. If no thread can make it true, Coyote reports a deadlock.</summary>
    public static void WaitUntil(Func<bool> condition) => Operation.PauseUntil(condition);

    /// <summary>Lets Coyote switch to another thread.</summary>
    public static void Interleave() => SchedulingPoint.Interleave();

    [Replaces("Monitor.Enter(Object, Boolean&)")]
    public static void Enter(object gate, ref bool isTaken, string caller)
    {
        if (caller != Unlocked)
            Monitor.Enter(gate, ref isTaken);
    }

    [Replaces("Lock.EnterScope()")]
    public static object? EnterScope(object gate, string caller)
    {
        var isTaken = false;
        Enter(gate, ref isTaken, caller);
        return isTaken ? gate : null;
    }

    [Replaces("Lock.Enter()")]
    public static void EnterLock(object gate) => Monitor.Enter(gate);

    [Replaces("Lock.Exit()")]
    public static void ExitLock(object gate) => Monitor.Exit(gate);

    [Replaces("Scope.Dispose()")]
    public static void ExitScope(ref object? gate)
    {
        if (gate is not null)
            Monitor.Exit(gate);
    }

    // Coyote's own replacements for the generic Interlocked methods accept only classes, not enums.
    [Replaces("Interlocked.CompareExchange(!!0&, !!0, !!0)")]
    public static T CompareExchange<T>(ref T location, T value, T expected, string caller)
    {
        var before = ReadToWrite(ref location, caller);
        if (typeof(T).IsValueType ? Equals(before, expected) : ReferenceEquals(before, expected))
            location = value;
        return before;
    }

    [Replaces("Interlocked.Exchange(!!0&, !!0)")]
    public static T Exchange<T>(ref T location, T value, string caller)
    {
        var before = ReadToWrite(ref location, caller);
        location = value;
        return before;
    }

    [Replaces("Interlocked.Add(Int32&, Int32)")]
    public static int Add(ref int location, int value, string caller) =>
        location = ReadToWrite(ref location, caller) + value;

    /// <summary>
    /// Returns false, so that <c>SocketPoller</c> waits on an event that Coyote controls instead of in a system call.
    /// </summary>
    [Replaces("OperatingSystem.IsLinux()")]
    public static bool IsLinux() => false;

    [Replaces("ManualResetEventSlim..ctor(Boolean, Int32)")]
    public static ManualResetEventSlim CreateEvent(bool isSet, int spinCount) => Unchecked.Create(isSet);

    [Replaces("ManualResetEventSlim.Set()")]
    public static void Set(ManualResetEventSlim signal) => Unchecked.Set(signal);

    [Replaces("ManualResetEventSlim.Reset()")]
    public static void Reset(ManualResetEventSlim signal) => Unchecked.Reset(signal);

    /// <summary>No wait times out, so a lost wake-up is a deadlock.</summary>
    [Replaces("ManualResetEventSlim.Wait(Int32)")]
    public static bool Wait(ManualResetEventSlim signal, int milliseconds)
    {
        if (milliseconds != 0)
            WaitUntil(() => Unchecked.IsSet(signal));
        return Unchecked.IsSet(signal);
    }

    [Replaces("SynchronizationContext..ctor()")]
    public static void Construct(SynchronizationContext context)
    {
        // The original constructor is empty too.
    }

    [Replaces("SynchronizationContext.get_Current()")]
    public static SynchronizationContext? GetContext() => Unchecked.Context;

    [Replaces("SynchronizationContext.SetSynchronizationContext(SynchronizationContext)")]
    public static void SetContext(SynchronizationContext? context) => Unchecked.Context = context;

    [Replaces("SynchronizationContext.Post(SendOrPostCallback, Object)")]
    public static void Post(SynchronizationContext context, SendOrPostCallback work, object? state) =>
        Unchecked.Post(context, work, state);

    [Replaces("Thread.UnsafeStart()")]
    public static void Start(Thread thread)
    {
        thread.Start();
        Threads.Enqueue(thread);
    }

    [Replaces("ThreadPool.UnsafeQueueUserWorkItem(IThreadPoolWorkItem, Boolean)")]
    public static bool Queue(IThreadPoolWorkItem work, bool preferLocal)
    {
        Start(work.Execute);
        return true;
    }

    [Replaces("ThreadPool.UnsafeQueueUserWorkItem(Action`1, !!0, Boolean)")]
    public static bool Queue<TState>(Action<TState> work, TState state, bool preferLocal)
    {
        Start(() => work(state));
        return true;
    }

    [Replaces("ThreadPool.get_PendingWorkItemCount()")]
    public static long PendingWorkItemCount() => 0;

    /// <summary>Lets the context flow, because Coyote follows its operations through the execution context.</summary>
    [Replaces("ExecutionContext.SuppressFlow()")]
    public static AsyncFlowControl KeepFlow() => default;

    [Replaces("Thread.set_Name(String)")]
    public static void KeepName(Thread thread, string? name)
    {
        // The name is left unchanged, because Coyote recognizes its threads by their names.
    }

    [Replaces("Task.WhenAll(ReadOnlySpan`1)")]
    public static Task WhenAll(ReadOnlySpan<Task> tasks) => Task.WhenAll(tasks.ToArray());

    [Replaces("CancellationTokenSource.CancelAsync()")]
    public static Task CancelAsync(CancellationTokenSource source)
    {
        source.Cancel();
        return Task.CompletedTask;
    }

    [Replaces("CancellationTokenRegistration.DisposeAsync()")]
    public static ValueTask Unregister(ref CancellationTokenRegistration registration)
    {
        registration.Unregister();
        return default;
    }

    [Replaces("Task.WaitAsync(CancellationToken)")]
    public static async Task WaitAsync(Task task, CancellationToken cancellationToken)
    {
        var woken = new TaskCompletionSource();
        var registration = cancellationToken.Register(() => woken.TrySetResult());
        task.GetAwaiter().OnCompleted(() => woken.TrySetResult());
        if (!task.IsCompleted)
            await woken.Task;
        registration.Unregister();
        if (!task.IsCompleted)
            throw new TaskCanceledException(null, null, cancellationToken);
        await task;
    }

    [Replaces("Task.ConfigureAwait(ConfigureAwaitOptions)")]
    public static ConfiguredTaskAwaitable SuppressThrowing(Task task, ConfigureAwaitOptions options)
    {
        if (options != ConfigureAwaitOptions.SuppressThrowing)
            throw new NotSupportedException($"There is no substitute for {options}.");
        var ended = new TaskCompletionSource();
        task.GetAwaiter().OnCompleted(() => ended.SetResult());
        return ended.Task.ConfigureAwait(false);
    }

    private static T ReadToWrite<T>(ref T location, string caller)
    {
        var value = location;
        if (caller == Unlocked)
            Interleave();
        return value;
    }
}

[SkipRewriting("Coyote refuses every use of these types, although these uses never block.")]
internal static class Unchecked
{
    public static SynchronizationContext? Context
    {
        get => SynchronizationContext.Current;
        set => SynchronizationContext.SetSynchronizationContext(value);
    }

    public static void Post(SynchronizationContext context, SendOrPostCallback work, object? state) =>
        context.Post(work, state);

    public static ManualResetEventSlim Create(bool isSet) => new(isSet);

    public static bool IsSet(ManualResetEventSlim signal) => signal.IsSet;

    public static void Set(ManualResetEventSlim signal) => signal.Set();

    public static void Reset(ManualResetEventSlim signal) => signal.Reset();
}

/// <summary>Names what a substitute replaces. A last parameter <c>caller</c> gets the calling method.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class ReplacesAttribute(string method) : Attribute
{
    public string Method => method;
}

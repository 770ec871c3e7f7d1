using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using OrleansPbft.Core;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft;

/// <summary>
/// Counts what the code of replicated grains does, so that a call that does too much ends, and at the same point at
/// every replica. The build adds calls of these methods to that code (ADR 0030). They do nothing outside of a
/// replicated call.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class GrainMeter
{
    internal const int MaxSteps = 5_000_000; // of a call, and of all calls of a request together
    internal const int MaxDepth = 250;
    internal const int MaxDepthOfPaused = 100;
    internal const long MaxBytes = 64 << 20; // of a call, garbage included
    private const int BytesOfStep = 64; // clearing them takes about as long
    private const int JsonBytesOfStep = 4;
    private const int MaxStackBytes = 1024;
    private const int StepsOfStackByteInLoop = 20; // it is not given back before the method ends
    private const int StepsOfException = 500;

    [ThreadStatic]
    private static GrainCount? _count;

    /// <summary>What this thread counts for; null outside of a call.</summary>
    internal static GrainCount? Current => _count;

    /// <summary>True if this thread runs code that must have the same result at every replica.</summary>
    internal static bool IsReplicated => _count is { Outer: null };

    /// <summary>True if the build has woven the assembly.</summary>
    internal static bool IsCounted(Assembly assembly) =>
        assembly.GetCustomAttributes<AssemblyMetadataAttribute>().Any(static one => one.Key == "OrleansPbft.Counted");

    /// <summary>At the beginning of each method.</summary>
    /// <returns>How deep it is, for <see cref="Leave"/> and <see cref="Catch"/>.</returns>
    public static int Enter()
    {
        if (_count is not { } count)
            return 0;
        count.Take(1);
        return ++count.Depth <= count.MaxDepth
            ? count.Depth
            : throw count.End($"The call went more than {MaxDepth} methods deep, so it was stopped.");
    }

    /// <summary>At the end of each method.</summary>
    public static void Leave(int depth)
    {
        if (_count is { } count)
            count.Depth = depth - 1;
    }

    /// <summary>Where a method catches an exception, which has ended the methods that it called.</summary>
    public static void Catch(int depth)
    {
        if (_count is not { } count)
            return;
        count.Depth = depth;
        count.Take(StepsOfException);
    }

    /// <summary>Where a loop begins again.</summary>
    public static void Loop() => _count?.Take(1);

    /// <summary>Before the call takes this many bytes, as <see cref="MemorySize"/> counts them.</summary>
    internal static void Allocate(double bytes)
    {
        if (_count is not { } count || bytes <= 0)
            return;
        count.Bytes += (long)Math.Min(bytes, MaxBytes + 1);
        if (count.Bytes > MaxBytes)
            throw count.End($"The call took more than {MaxBytes} bytes of memory, so it was stopped.");
        count.Take((int)bytes / BytesOfStep);
    }

    /// <summary>Makes something without counting it for the call.</summary>
    internal static T Paused<T>(Func<T> make)
    {
        var paused = Pause();
        try
        {
            return make();
        }
        finally
        {
            Resume(paused);
        }
    }

    /// <summary>Before memory on the stack in a loop.</summary>
    public static nuint StackInLoop(nuint bytes)
    {
        _count?.Take((((int)Math.Min(bytes, MaxStackBytes) + 15) & ~15) * StepsOfStackByteInLoop);
        return Stack(bytes);
    }

    /// <summary>Before memory on the stack.</summary>
    public static nuint Stack(nuint bytes) =>
        _count is not { } count || bytes <= MaxStackBytes
            ? bytes
            : throw count.End(
                $"The call took more than {MaxStackBytes} bytes on the stack at once, so it was stopped. Use an array."
            );

    /// <summary>
    /// Before an exception is thrown. Its message is then the same at every replica, which those of libraries may not
    /// be.
    /// </summary>
    public static Exception? Throw(Exception? exception)
    {
        if (_count is { } count)
            count.Thrown = exception;
        return exception;
    }

    /// <summary>Before work that other replicas may not do in this call, such as creating a service.</summary>
    public static object? Pause()
    {
        if (_count is not { Outer: null } count)
            return null; // outside of a call, or paused already
        count.Context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null); // what begins here may go on after the call
        // It has limits, but of its own.
        return Use(
            new()
            {
                Outer = count,
                Depth = count.Depth,
                MaxDepth = count.Depth + MaxDepthOfPaused,
            }
        );
    }

    /// <summary>After it.</summary>
    public static void Resume(object? paused)
    {
        if (paused is not GrainCount count)
            return;
        SynchronizationContext.SetSynchronizationContext(count.Context);
        Use(count);
    }

    /// <summary>Before .NET does work that takes about as long as this many steps.</summary>
    internal static void Charge(double steps)
    {
        if (steps >= 1)
            _count?.Take((int)Math.Min(steps, MaxSteps + 1));
    }

    /// <summary>Ends the call, if there is one, because its result would differ between replicas.</summary>
    internal static void Refuse(string problem)
    {
        if (_count is { Outer: null } count)
            throw count.End(problem);
    }

    /// <summary>When a state is read or written.</summary>
    internal static void Convert(int jsonBytes)
    {
        _count?.ValueSteps += Math.Min(jsonBytes / JsonBytesOfStep, MaxSteps - _count.Steps);
        _count?.Take(jsonBytes / JsonBytesOfStep);
    }

    /// <summary>Counts for a call from here on, or for none. Returns for which one it did before.</summary>
    internal static GrainCount? Use(GrainCount? count)
    {
        var before = _count;
        _count = count;
        return before;
    }
}

/// <summary>What one call from outside may still do.</summary>
/// <param name="stepsTaken">How many steps the earlier calls of its request took.</param>
internal sealed class GrainCount(int stepsTaken = 0)
{
    private readonly int _maxSteps = GrainMeter.MaxSteps - stepsTaken;
    private Dictionary<object, int>? _numbers;

    /// <summary>How many steps it took.</summary>
    public int Steps { get; private set; }

    /// <summary>How many of them went into JSON.</summary>
    public int ValueSteps { get; set; }

    /// <summary>How much memory it took.</summary>
    public long Bytes { get; set; }

    public int Depth { get; set; }

    public int MaxDepth { get; init; } = GrainMeter.MaxDepth;

    /// <summary>The call whose count is paused; null for a call.</summary>
    public GrainCount? Outer { get; init; }

    /// <summary>What continues tasks of the call, while it is paused.</summary>
    public SynchronizationContext? Context { get; set; }

    /// <summary>How many queries are waiting for an element of another query.</summary>
    public int QueryDepth { get; set; }

    /// <summary>The last exception that a grain's code has thrown, not a library.</summary>
    public Exception? Thrown { get; set; }

    /// <summary>
    /// Why the call was stopped. The code cannot catch it for long, because it cannot take another step.
    /// </summary>
    public Exception? Problem { get; private set; }

    /// <summary>Numbers the objects that the call hashes by reference.</summary>
    public int NumberOf(object value)
    {
        _numbers ??= new(ReferenceEqualityComparer.Instance);
        _numbers.TryAdd(value, _numbers.Count);
        return _numbers[value];
    }

    public void Take(int steps)
    {
        Steps += steps;
        if (Steps <= _maxSteps && Problem is null)
            return;
        Steps = Math.Min(Steps, _maxSteps);
        // The call is not to blame, and may succeed in another request.
        if (_maxSteps < GrainMeter.MaxSteps)
            Problem ??= new ResultTooLargeException();
        throw End($"The call took more than {_maxSteps} steps, so it was stopped.");
    }

    public Exception End(string problem) => Problem ??= new OperationRejectedException(problem);

    /// <summary>Ends the call for a reason other than a limit. A shortage of this machine replaces any other reason.</summary>
    public Exception End(Exception problem) =>
        Problem = Problem is null || ReplicatedState.IsOfThisMachine(problem) ? problem : Problem;
}

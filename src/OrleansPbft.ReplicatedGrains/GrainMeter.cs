using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains;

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
    internal const long MaxElements = 16 << 20;
    private const int ElementsOfStep = 16; // clearing them takes about as long
    private const int ElementsOfSearchStep = 4;
    private const int JsonBytesOfStep = 4;
    private const int MaxStackBytes = 1024;
    private const int StepsOfStackByteInLoop = 20; // it is not given back before the method ends
    private const int StepsOfException = 500;
    private const int MaxDepthOfPaused = 100;
    private const int StepsOfQuery = 1000; // a query over a query takes some stack, and a loop can pile up many

    [ThreadStatic]
    private static GrainCount? _count;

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
        // What did not count has thrown the exception.
        if (_count is { Outer: { } outer } && depth <= outer.Depth)
            Resume(outer);
        if (_count is not { } count)
            return;
        count.Depth = depth;
        count.Take(StepsOfException);
    }

    /// <summary>Where a loop begins again.</summary>
    public static void Loop() => _count?.Take(1);

    /// <summary>Before a new array, and with the number of elements for which a library makes room.</summary>
    public static nint Allocate(nint elements)
    {
        if (_count is not { } count || elements <= 0)
            return elements;
        count.ElementsLeft -= elements;
        if (count.ElementsLeft < 0)
            throw count.End($"The call took memory for more than {MaxElements} elements, so it was stopped.");
        count.Take((int)(elements / ElementsOfStep));
        return elements;
    }

    /// <inheritdoc cref="Allocate"/>
    public static int Reserve(int elements) => (int)Allocate(elements);

    /// <summary>With each text that a library has made.</summary>
    public static string? Made(string? text)
    {
        if (text is not null)
            Allocate(text.Length);
        return text;
    }

    /// <summary>With each collection that .NET has made, or adds to another one.</summary>
    public static void Copied(object? all)
    {
        if (_count is not null)
            Allocate(CountOf(all));
    }

    /// <summary>
    /// With what .NET is given to copy. The size of a query is not known before, so each of its elements is a step.
    /// </summary>
    public static IEnumerable<T>? Walked<T>(IEnumerable<T>? all)
    {
        return _count is null || all is null || CountOf(all) > 0 ? all : Walk(all);

        static IEnumerable<T> Walk(IEnumerable<T> all)
        {
            foreach (var one in all)
            {
                Loop();
                yield return one;
            }
        }
    }

    /// <summary>With texts that a library puts together, or has split.</summary>
    public static void Taken(object? added) =>
        Allocate(
            added switch
            {
                string text => text.Length,
                IReadOnlyCollection<string?> texts => (nint)
                    Math.Min(int.MaxValue, texts.Sum(static text => (text?.Length ?? 0) + 1L)),
                _ => CountOf(added),
            }
        );

    /// <summary>With each text builder that a library has changed.</summary>
    public static System.Text.StringBuilder? Grown(System.Text.StringBuilder? builder)
    {
        if (builder is null || _count is not { } count)
            return builder;
        count.Builders.TryGetValue(builder, out var before);
        count.Builders[builder] = builder.Length;
        Allocate(builder.Length - before);
        return builder;
    }

    /// <summary>
    /// In place of <see cref="string.Join(string, IEnumerable{string})"/> and its like: how long the separators will
    /// be.
    /// </summary>
    public static void Joined(string? separator, object? joined)
    {
        Taken(joined);
        Allocate((nint)Math.Min(int.MaxValue, (long)(separator?.Length ?? 0) * CountOf(joined)));
    }

    /// <summary>
    /// In place of <see cref="string.Replace(string, string)"/>, which could make a very long text of two short ones.
    /// </summary>
    public static string Replace(string text, string oldValue, string? newValue) =>
        Replace(text, oldValue, newValue, StringComparison.Ordinal);

    /// <summary>In place of <see cref="string.Replace(string, string, StringComparison)"/>.</summary>
    public static string Replace(string text, string oldValue, string? newValue, StringComparison comparison)
    {
        ArgumentNullException.ThrowIfNull(text);
        ArgumentException.ThrowIfNullOrEmpty(oldValue);
        var places =
            comparison == StringComparison.Ordinal ? text.AsSpan().Count(oldValue) : text.Length / oldValue.Length;
        Allocate((nint)Math.Min(int.MaxValue, text.Length + ((long)places * (newValue?.Length ?? 0))));
        return text.Replace(oldValue, newValue, comparison);
    }

    /// <summary>In place of <see cref="Lazy{T}.Value"/>, which is made once in a process.</summary>
    public static T Value<T>(Lazy<T> lazy) => Paused(() => lazy.Value);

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

    /// <summary>In place of a method that repeats a text.</summary>
    public static System.Text.StringBuilder Insert(
        System.Text.StringBuilder builder,
        int index,
        string? text,
        int count
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        Allocate((nint)Math.Min(int.MaxValue, (long)(text?.Length ?? 0) * Math.Max(0, count)));
        return builder.Insert(index, text, count);
    }

    /// <summary>In place of a method that could make a very long text of two short ones.</summary>
    public static System.Text.StringBuilder Replace(
        System.Text.StringBuilder builder,
        string oldValue,
        string? newValue
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(oldValue);
        Allocate(
            (nint)
                Math.Min(
                    int.MaxValue,
                    builder.Length + ((long)builder.ToString().AsSpan().Count(oldValue) * (newValue?.Length ?? 0))
                )
        );
        return builder.Replace(oldValue, newValue);
    }

    /// <summary>With a list that a library searches from its beginning.</summary>
    public static void Searched(object? list) => _count?.Take(CountOf(list) / ElementsOfSearchStep);

    /// <summary>With the answer whether a logger writes. Code behind it counts at every replica, or at none.</summary>
    public static bool Always(bool isEnabled) => isEnabled || _count is { Outer: null };

    /// <summary>With each query that a library makes, and may run later.</summary>
    public static void Query() => _count?.Take(StepsOfQuery);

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

    /// <summary>
    /// Before a static constructor, which runs once in a process, and before a call of a logger, which may do nothing
    /// elsewhere. Neither counts.
    /// </summary>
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

    private static int CountOf(object? all) =>
        all switch
        {
            null => 0,
            System.Collections.ICollection known => known.Count,
            _ => all.GetType().GetProperty("Count", typeof(int))?.GetValue(all) as int? ?? 0, // a set, for example
        };

    /// <summary>When a state is read or written.</summary>
    internal static void Convert(int jsonBytes) => _count?.Take(jsonBytes / JsonBytesOfStep);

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
    private Dictionary<System.Text.StringBuilder, int>? _builders;

    private readonly int _maxSteps = GrainMeter.MaxSteps - stepsTaken;

    /// <summary>How many steps it took.</summary>
    public int Steps { get; private set; }

    public long ElementsLeft { get; set; } = GrainMeter.MaxElements;

    public int Depth { get; set; }

    public int MaxDepth { get; init; } = GrainMeter.MaxDepth;

    /// <summary>The call whose count is paused; null for a call.</summary>
    public GrainCount? Outer { get; init; }

    /// <summary>What continues tasks of the call, while it is paused.</summary>
    public SynchronizationContext? Context { get; set; }

    /// <summary>How long texts were when they last changed.</summary>
    public Dictionary<System.Text.StringBuilder, int> Builders => _builders ??= new(ReferenceEqualityComparer.Instance);

    /// <summary>The last exception that a grain's code has thrown, not a library.</summary>
    public Exception? Thrown { get; set; }

    /// <summary>
    /// Why the call was stopped. The code cannot catch it for long, because it cannot take another step.
    /// </summary>
    public Exception? Problem { get; private set; }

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
}

using System.ComponentModel;

namespace OrleansPbft;

/// <summary>
/// Meters the code of replicated grains, so that a call that exceeds a limit is stopped whatever the speed of the
/// machine. Work is counted in <em>steps</em>: a method call or a loop iteration is one step. The build inserts the
/// calls of these methods into grain code. Outside of a grain call at a replica they do nothing.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class GrainMeter
{
    /// <summary>True if this thread runs code that must have the same result at every replica.</summary>
    internal static bool IsReplicated => CallBudget.Current is { Outer: null };

    /// <summary>True if the weaver has added metering to the assembly.</summary>
    internal static bool IsCounted(Assembly assembly) =>
        assembly
            .GetCustomAttributes<AssemblyMetadataAttribute>()
            .Any(static metadata => metadata.Key == "OrleansPbft.Counted");

    /// <summary>Charges one step at the start of a method, and adds the method to the call's depth.</summary>
    /// <param name="levels">How many exceptions the method's handlers can hold at once, and at least 1.</param>
    /// <returns>The depth before the method, for <see cref="Leave"/>; 0 outside of a call.</returns>
    /// <exception cref="OperationRejectedException">The call exceeds its steps, its depth or its stack.</exception>
    public static int Enter(int levels)
    {
        if (CallBudget.Current is not { } budget)
            return 0;
        budget.Charge(1);
        budget.RequireStack();
        var before = budget.Depth;
        budget.Depth += levels;
        return budget.Depth <= budget.MaxDepth
            ? before
            : throw budget.Abort($"The call went more than {GrainPrices.MaxDepth} methods deep, so it was stopped.");
    }

    /// <summary>Gets the call's depth at the start of a try block, for <see cref="Leave"/>.</summary>
    public static int EnterTry() => CallBudget.Current?.Depth ?? 0;

    /// <summary>Restores the depth when a method returns, or when a catch block ends.</summary>
    public static void Leave(int depth) => CallBudget.Current?.Depth = depth;

    /// <summary>Charges for an exception, at the start of a catch block.</summary>
    /// <remarks>
    /// The depth stays as it was at the throw. .NET runs a handler on top of the frames that have thrown, and frees
    /// them only when the handler ends.
    /// </remarks>
    /// <exception cref="OperationRejectedException">The call exceeds its steps, or was stopped earlier.</exception>
    public static void Catch() => CallBudget.Current?.Charge(GrainPrices.StepsPerException);

    /// <summary>Charges one step for a backward branch.</summary>
    /// <exception cref="OperationRejectedException">The call exceeds its steps, or was stopped earlier.</exception>
    public static void Loop() => CallBudget.Current?.Charge(1);

    /// <summary>Charges for an allocation, in bytes as <see cref="MemorySize"/> estimates them.</summary>
    internal static void Allocate(double bytes)
    {
        if (CallBudget.Current is not { } budget || bytes <= 0)
            return;
        budget.Bytes += (long)Math.Min(bytes, GrainPrices.MaxBytes + 1);
        if (budget.Bytes > GrainPrices.MaxBytes)
            throw budget.Abort($"The call took more than {GrainPrices.MaxBytes} bytes of memory, so it was stopped.");
        budget.Charge((int)bytes / GrainPrices.BytesPerStep);
    }

    /// <summary>Runs code without charging the call for it.</summary>
    internal static T Paused<T>(Func<T> work)
    {
        var paused = Pause();
        try
        {
            return work();
        }
        finally
        {
            Resume(paused);
        }
    }

    /// <summary>Checks a <see langword="stackalloc"/> in a loop as <see cref="Stack"/> does, and also charges for each byte.</summary>
    /// <returns><paramref name="bytes"/>, unchanged.</returns>
    /// <exception cref="OperationRejectedException">The size exceeds 1,024 bytes, or the call exceeds its steps.</exception>
    public static nuint StackInLoop(nuint bytes)
    {
        CallBudget.Current?.Charge(
            (((int)Math.Min(bytes, GrainPrices.MaxStackallocBytes) + 15) & ~15)
                * GrainPrices.StepsPerStackallocByteInLoop
        );
        return Stack(bytes);
    }

    /// <summary>Stops the call before a <see langword="stackalloc"/> of more than 1,024 bytes.</summary>
    /// <returns><paramref name="bytes"/>, unchanged.</returns>
    /// <exception cref="OperationRejectedException">The size exceeds the limit.</exception>
    public static nuint Stack(nuint bytes) =>
        CallBudget.Current is not { } budget || bytes <= GrainPrices.MaxStackallocBytes
            ? bytes
            : throw budget.Abort(
                $"The call took more than {GrainPrices.MaxStackallocBytes} bytes on the stack at once, so it was stopped. Use an array."
            );

    /// <summary>
    /// Records that the grains' own code throws an exception. The message of such an exception is equal at all
    /// replicas, which is not certain for the exceptions of libraries. So the message can become part of the call's
    /// agreed result, whereas a message that may differ is replaced.
    /// </summary>
    /// <returns><paramref name="exception"/>, for the caller to throw.</returns>
    public static Exception? Throw(Exception? exception)
    {
        if (CallBudget.Current is { } budget)
            budget.Thrown = exception;
        return exception;
    }

    /// <summary>
    /// Suspends charging the call, for work that only some replicas do during this call, such as creating a singleton
    /// service.
    /// </summary>
    /// <returns>The token to pass to <see cref="Resume"/>; null if no call runs, or if charging is already suspended.</returns>
    public static object? Pause()
    {
        if (CallBudget.Current is not { Outer: null } budget)
            return null; // outside of a call, or paused already
        budget.Context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null); // tasks started here may outlive the call
        // The paused work gets a budget of its own.
        return Use(
            new()
            {
                Outer = budget,
                Depth = budget.Depth,
                MaxDepth = budget.Depth + GrainPrices.MaxDepthWhilePaused,
            }
        );
    }

    /// <summary>Undoes the <see cref="Pause"/> that returned this value.</summary>
    public static void Resume(object? paused)
    {
        if (paused is not CallBudget budget)
            return;
        SynchronizationContext.SetSynchronizationContext(budget.Context);
        Use(budget);
    }

    /// <summary>Charges for work that .NET is about to do.</summary>
    internal static void Charge(double steps)
    {
        if (steps >= 1)
            CallBudget.Current?.Charge((int)Math.Min(steps, GrainPrices.MaxSteps + 1));
    }

    /// <summary>Stops the current call, if any, because its result would differ between replicas.</summary>
    internal static void Refuse(string problem)
    {
        if (CallBudget.Current is { Outer: null } budget)
            throw budget.Abort(problem);
    }

    /// <summary>Charges for stored bytes that are loaded, but not parsed.</summary>
    internal static void ChargeLoaded(long bytes) => Charge((double)bytes / GrainPrices.BytesPerStep);

    /// <inheritdoc cref="CallBudget.ChargeEncoded"/>
    internal static void ChargeEncoded(int bytes) => CallBudget.Current?.ChargeEncoded(bytes);

    /// <summary>Sets the budget that this thread charges, and returns the previous one.</summary>
    internal static CallBudget? Use(CallBudget? budget)
    {
        var before = CallBudget.Current;
        CallBudget.Current = budget;
        return before;
    }
}

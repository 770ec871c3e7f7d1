using System.Runtime.CompilerServices;

namespace OrleansPbft.GrainStore;

/// <summary>The steps, memory and depth that one top-level grain call and its nested calls have used, and their limits.</summary>
internal sealed class CallBudget
{
    private nint _stackStart;

    /// <summary>The budget that this thread charges; null outside of a call, and so always after ordering.</summary>
    [field: ThreadStatic]
    public static CallBudget? Current { get; set; }

    public int Steps { get; private set; }

    /// <summary>The part of <see cref="Steps"/> that was charged for decoding and encoding.</summary>
    public int EncodingSteps { get; set; }

    /// <summary>How often the call has used an entry of a durable collection.</summary>
    public int Entries { get; set; }

    /// <summary>All memory that the call has allocated.</summary>
    public long Bytes { get; set; }

    public int Depth { get; set; }

    public int MaxDepth { get; init; } = GrainPrices.MaxDepth;

    /// <summary>For paused work, the budget of its call; otherwise null.</summary>
    public CallBudget? Outer { get; init; }

    /// <summary>The call's synchronization context, saved while metering is paused.</summary>
    public SynchronizationContext? Context { get; set; }

    /// <summary>How deeply LINQ enumerators are nested now.</summary>
    public int QueryDepth { get; set; }

    /// <summary>The last exception that a grain's code has thrown, not a library.</summary>
    public Exception? Thrown { get; set; }

    /// <summary>
    /// The reason why the call was stopped; null if it was not. A grain cannot continue by catching this exception,
    /// because every later step throws it again.
    /// </summary>
    public Exception? Failure { get; private set; }

    /// <summary>
    /// Sentences that say where the steps went, if the call has used them all; otherwise empty. They have no counts,
    /// because builds with different prices must give the same result.
    /// </summary>
    public string Advice =>
        Steps < GrainPrices.MaxSteps ? ""
        : Entries >= 10_000
            ? " It has used many entries of durable collections. They are sorted, so call Range, Reverse or Last directly on one, or read fewer in each call."
        : EncodingSteps > Steps / 2 ? " Most of them went into reading and writing states, arguments and results."
        : "";

    public void ChargeEncoded(int bytes)
    {
        EncodingSteps += Math.Min(bytes / GrainPrices.EncodedBytesPerStep, GrainPrices.MaxSteps - Steps);
        Charge(bytes / GrainPrices.EncodedBytesPerStep);
    }

    public void Charge(int steps)
    {
        Steps += steps;
        if (Steps <= GrainPrices.MaxSteps && Failure is null)
            return;
        Steps = Math.Min(Steps, GrainPrices.MaxSteps);

        throw Abort($"The call took more than {GrainPrices.MaxSteps} steps, so it was stopped.");
    }

    /// <summary>Stops a call whose frames are much larger than its depth suggests, such as frames of a library.</summary>
    public void RequireStack()
    {
        byte marker = 0;
        var position = Unsafe.ByteOffset(ref Unsafe.NullRef<byte>(), ref marker);
        if (_stackStart == 0)
            _stackStart = position;
        else if (_stackStart - position > GrainPrices.MaxStackBytes) // the stack grows downwards on all platforms of .NET
            throw Abort($"The call took more than {GrainPrices.MaxStackBytes} bytes of stack, so it was stopped.");
    }

    public Exception Abort(string problem) => Failure ??= new OperationRejectedException(problem);

    /// <summary>Stops the call with an exception that explains any earlier failure, except a fault of this machine.</summary>
    public Exception Replace(Exception problem) =>
        Failure is not null && ReplicatedState.IsOfThisMachine(Failure) ? Failure : Failure = problem;

    /// <summary>
    /// Stops the call, and returns the exception to throw. An earlier failure takes precedence, unless the new problem
    /// is a fault of this machine, such as a lack of memory.
    /// </summary>
    public Exception Abort(Exception problem)
    {
        if (Failure is null || ReplicatedState.IsOfThisMachine(problem))
            Failure = problem;
        return Failure;
    }
}

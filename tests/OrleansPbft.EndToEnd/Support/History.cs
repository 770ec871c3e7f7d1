using System.Collections.Concurrent;
using System.Diagnostics;

namespace OrleansPbft.EndToEnd;

/// <summary>Everything that clients asked for and were told, with times from one monotonic clock.</summary>
internal sealed class History
{
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentQueue<Operation> _operations = [];

    /// <summary>The time since the history began.</summary>
    public TimeSpan Now => _clock.Elapsed;

    /// <summary>The operations that have ended so far, in about that order.</summary>
    public Operation[] Operations => _operations.ToArray();

    public void Add(Operation operation) => _operations.Enqueue(operation);
}

/// <summary>One call of a client.</summary>
/// <param name="Invoked">When it began.</param>
/// <param name="Completed">When it ended.</param>
/// <param name="Process">The client. It makes one call at a time.</param>
/// <param name="Function">What it did, such as read or transfer.</param>
/// <param name="Input">Its arguments.</param>
/// <param name="Outcome">How it ended.</param>
/// <param name="Output">Its result if it is <see cref="Outcome.Ok"/>, else the code of the error.</param>
internal sealed record Operation(
    TimeSpan Invoked,
    TimeSpan Completed,
    int Process,
    Function Function,
    object Input,
    Outcome Outcome,
    object Output
)
{
    public bool IsAcknowledgedWrite() => Outcome == Outcome.Ok && (Function is Function.Write or Function.Transfer);

    public bool IsNotAgreed() => Output is "not-agreed" or "not-finished";
}

internal enum Function
{
    Read,
    Write,
    CompareAndSet,
    Transfer,
    Balance,
    Sum,
}

/// <summary>How an operation ended, in Jepsen's words.</summary>
internal enum Outcome
{
    /// <summary>It took effect, and has a result.</summary>
    Ok,

    /// <summary>It did not take effect, and never will.</summary>
    Fail,

    /// <summary>It is indeterminate: it may take effect at any time, or never.</summary>
    Info,
}

using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>One ordered operation. It is one transaction, or several if it runs reminders.</summary>
internal sealed class GrainOperation(OperationContext context, HashSet<string> topics)
{
    public const int MaxTracedErrorChars = 500;

    private const int MaxTracedCalls = 100;

    private int _positions;

    public OperationContext Context => context;

    /// <summary>Shared by all grains of the operation.</summary>
    public Random Random => field ??= new OperationRandom(context);

    /// <summary>True if it has changed a reminder, or made a one-way call.</summary>
    public bool HasScheduled { get; set; }

    /// <summary>True if it has changed the outbox.</summary>
    public bool HasChangedOutbox { get; set; }

    /// <summary>The topics of the logs that it has appended to. Some may have been rolled back.</summary>
    public HashSet<string> Topics => topics;

    /// <summary>How many reminders and one-way calls it ran; null if it is an ordinary call.</summary>
    public int? ScheduledRuns { get; set; }

    /// <summary>The first calls, in the order in which they began. Only operators see them.</summary>
    public List<GrainCallTrace> Calls { get; } = [];

    /// <summary>The first call between grains that failed. Its caller may have ignored that.</summary>
    public (string Call, Exception Failure)? NestedFailure { get; set; }

    /// <summary>Returns the position for the next event or one-way call.</summary>
    public EventPosition NextPosition() => new(context.Sequence.Value, context.Position, _positions++);

    /// <summary>Notes that a call begins; returns null if there are too many.</summary>
    public GrainCallTrace? Trace(GrainPath grain, string method, int depth)
    {
        if (Calls.Count == MaxTracedCalls)
            return null;
        Calls.Add(new(grain.Name, grain.Key, method, depth));
        return Calls[^1];
    }
}

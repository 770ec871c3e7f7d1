namespace OrleansPbft.ReplicatedGrains;

/// <summary>The context of one ordered call with its nested calls, or of one item of scheduled work.</summary>
internal sealed class GrainOperation(OperationContext context)
{
    public const int MaxTracedErrorChars = ScheduledWork.MaxErrorChars;

    /// <summary>Only a batch's first operations are traced, because a busy silo could keep no trace for long.</summary>
    public const int MaxTracedInBatch = 16;

    private const int MaxTracedCalls = 100;
    private const int FirstIndexes = 2_000_000_000; // leaves room in an int for all positions of an operation

    private HashSet<string>? _topics;
    private int? _firstIndex;
    private int _positions;

    public OperationContext Context { get; private set; } = context;

    /// <summary>The deterministic random numbers, which all grains in the operation share.</summary>
    public Random Random => field ??= new OperationRandom(Context);

    /// <summary>
    /// Names the event logs, and the keys in them, that were appended to. Clients that wait for events under these
    /// names are woken. Some of the events may have been rolled back.
    /// </summary>
    public HashSet<string> Topics => _topics ??= [];

    /// <summary>What the operation may have done so far. Some of that may have been rolled back.</summary>
    public OperationEffects Effects { get; set; }

    /// <summary>The passing cause for which the operation may fail, as a <see cref="Hold.Cause"/>; null for none.</summary>
    public string? WaitsFor { get; set; }

    /// <summary>True if the operation may enlarge a state that has reached its quota.</summary>
    public bool IsExemptFromQuota { get; set; }

    public Refund? Refund { get; set; }

    public OperationNotes Notes => new(Effects, _topics ?? (IReadOnlyCollection<string>)[], Context.Member, Refund);

    /// <summary>Traces of the first 100 calls, in the order in which they began. Only operators see the traces.</summary>
    public List<GrainCallTrace> Calls { get; } = [];

    /// <summary>The first failure of a call between grains, which the calling grain may have caught or ignored.</summary>
    public (string Call, Exception Failure)? NestedFailure { get; set; }

    /// <summary>Returns a new position in the cluster-wide order of events, for the next event or one-way call.</summary>
    /// <remarks>
    /// A cluster that was restored or recovered reuses the sequence numbers of its lost batches, and cannot always know
    /// that. So the indexes of an operation begin at a pseudo-random number from its batch's digest, much like the
    /// sequence numbers of a TCP connection. Different histories then have different positions.
    /// </remarks>
    public EventPosition NextPosition() =>
        new(Context.Sequence, Context.Position, (_firstIndex ??= FirstIndexOf(Context.Seed)) + _positions++);

    /// <summary>Derives the first <see cref="EventPosition.Index"/> of an operation.</summary>
    /// <remarks>The seed is hashed, so that subscribers cannot compute the grains' random numbers.</remarks>
    public static int FirstIndexOf(ulong seed)
    {
        Span<byte> bytes = stackalloc byte[Digest.Bytes];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, seed);
        Digest.Of(bytes[..sizeof(ulong)]).CopyTo(bytes);
        return (int)(BinaryPrimitives.ReadUInt64LittleEndian(bytes) % FirstIndexes);
    }

    /// <summary>Counts the operation's growth for a member, or for nobody.</summary>
    public void ChargeTo(string? member) => Context = Context with { Member = member };

    /// <summary>Notes that a call begins; returns null if the call is not traced.</summary>
    public GrainCallTrace? Trace(GrainPath grain, string method, int depth)
    {
        if (Context.Position >= MaxTracedInBatch || Calls.Count == MaxTracedCalls)
            return null;
        Calls.Add(new(grain.Name, grain.Key, method, depth));
        return Calls[^1];
    }

    /// <summary>Notes in the trace that the whole operation has failed, and returns the shortened reason.</summary>
    public string OnFailed(Exception failure)
    {
        var reason = FailureText.Shorten(GrainClient.SplitDetails(failure.Message).Message, MaxTracedErrorChars);
        if (Calls is [var first, ..])
            first.Error ??= reason;
        return reason;
    }
}

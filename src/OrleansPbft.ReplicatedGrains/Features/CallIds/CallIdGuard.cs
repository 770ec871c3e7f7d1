namespace OrleansPbft.ReplicatedGrains;

/// <summary>Ensures that a call id has at most one outcome: a result or a failure (docs/internals/features.md#call-ids).</summary>
/// <remarks>
/// Another attempt with the same id may have run, or may run later. So an answer is <em>final</em> only if the id's row
/// records it, and every other answer has a status which leaves the outcome unknown.
/// </remarks>
internal abstract class CallIdGuard(RunningCall call, GrainCall request)
{
    private const int MaxFailureBytes = 2 << 10;
    private const int MinMessageBytes = 256;

    public GrainCall Request => request;

    protected RunningCall Call => call;

    protected OperationContext Context { get; } = call.Ordered!.Context;

    protected IdempotencyStore Ids { get; } = new(call.State, call.Ordered!.Context.Timestamp);

    /// <summary>The id's key and its row without an outcome. Null unless the id is free and within quota.</summary>
    protected (string Key, SpentId Row)? Reserved { get; set; }

    /// <summary>A stored failure is in the reply and in the row, and the call's outcome must have room for both.</summary>
    protected int MaxStoredBytes => (call.Runner.Options.MaxResultDataBytes - SignedOutcome.RepetitionBytes) / 2;

    /// <summary>Begins the call's transaction. Returns the answer if the call must not run.</summary>
    public abstract OperationResult? Begin(GrainTransaction transaction);

    /// <summary>Counts the id of a deletion in its member's reserve for a full state. Returns false if that is used up.</summary>
    public bool TryUseReserve()
    {
        if (Reserved is not var (key, row))
            return true; // no id will be stored
        if (Ids.FindReserve(Context.Member, call.Runner.Options) is not { } room)
            return false;
        Reserved = (key, row with { SecondRoom = room });
        return true;
    }

    /// <summary>Stores what the call has returned, and returns the final answer.</summary>
    /// <exception cref="ResultTooLargeException">The answer would not fit into a reply.</exception>
    public abstract OperationResult OnReturned(ReadOnlyMemory<byte> value);

    /// <summary>Stores a failure if it can, after the call was rolled back, and returns the answer.</summary>
    /// <param name="reason">The data of the result that a call without an id would have had.</param>
    /// <param name="isPassing">True if the same call may succeed soon, for example when an index has been filled.</param>
    public virtual OperationResult OnFailed(ReadOnlyMemory<byte> reason, bool isPassing)
    {
        if (reason.IsEmpty)
            reason = "The call failed."u8.ToArray();
        return Reserved is not null && !isPassing && !Context.IsStateFull
            ? Settle(Shorten(reason, Math.Min(MaxFailureBytes, MaxStoredBytes)))
            : Unsettled(reason);
    }

    /// <summary>Stores a failure under the <see cref="Reserved"/> id, if its owner's quota allows.</summary>
    protected abstract OperationResult Settle(ReadOnlyMemory<byte> reason);

    protected static OperationResult Unsettled(ReadOnlyMemory<byte> reason) => new(ExecutionStatus.Failed, reason);

    /// <summary>Cuts the message of a failure. The exception's details stay whole, or are left out.</summary>
    protected static ReadOnlyMemory<byte> Shorten(ReadOnlyMemory<byte> reason, int maxBytes)
    {
        if (reason.Length <= maxBytes)
            return reason;
        var split = reason.Span.IndexOf((byte)GrainClient.DetailsSeparator) is >= 0 and var at ? at : reason.Length;
        var details = reason.Span[split..];
        if (details.Length > maxBytes - Math.Min(split, MinMessageBytes))
            details = [];
        var message = new byte[maxBytes - details.Length];
        Utf8.FromUtf16(Encoding.UTF8.GetString(reason.Span[..split]), message, out _, out var length);
        return (byte[])[.. message.AsSpan(0, length), .. details];
    }
}

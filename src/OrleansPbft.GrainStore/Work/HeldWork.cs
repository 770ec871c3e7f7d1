namespace OrleansPbft.GrainStore;

/// <summary>
/// Why scheduled work is <em>held</em>: it cannot run yet, and waits without losing its order
/// (docs/internals/values.md#held-work).
/// </summary>
/// <param name="Cause">What the work waits for, such as "the index Asset.Owner". It shows no key and no value.</param>
/// <param name="Place">Orders the work in a channel of held work. It is about the number of bytes that came before it.</param>
/// <param name="Attempts">How often in a row the work has been tried.</param>
internal record Hold(string Cause, long Place, int Attempts) : IStoredRecord<Hold>
{
    public static Hold Map(ref RecordCodec c, Hold? r)
    {
        var kind = c.Of("$type"u8, r is GrainHold ? "grain" : null, Presence.Added);
        var (cause, place, attempts) = (
            c.Of("cause"u8, r?.Cause),
            c.Of("place"u8, r?.Place),
            c.Of("attempts"u8, r?.Attempts)
        );
        return kind switch
        {
            null => new Hold(cause, place, attempts),
            "grain" => new GrainHold(cause, place, attempts, c.Of("grain"u8, (r as GrainHold)?.Grain)),
            _ => throw new CodecException($"has an unknown {Formats.Discriminator}."),
        };
    }
}

/// <summary>Holds work that needs another grain, whose migration has failed. Work that does not need that grain overtakes it.</summary>
/// <param name="Grain">The path of that grain. The work has a channel of its own for it.</param>
internal sealed record GrainHold(string Cause, long Place, int Attempts, string Grain) : Hold(Cause, Place, Attempts);

/// <summary>Lists the first work of a channel of held work, or held work without a channel.</summary>
/// <param name="Row">The key under which the work is stored.</param>
/// <param name="Since">When the work was first due, in microseconds of agreed time.</param>
internal sealed record HeldHead(string Row, string Method, string Cause, long Since) : IStoredRecord<HeldHead>
{
    public static HeldHead Map(ref RecordCodec c, HeldHead? r) =>
        new(c.Of("row"u8, r?.Row), c.Of("method"u8, r?.Method), c.Of("cause"u8, r?.Cause), c.Of("since"u8, r?.Since));
}

/// <summary>Lists held work, and wakes it when its cause may have gone.</summary>
/// <remarks>
/// Held work moves to a channel of its own for each sender or stream and each receiver. So it keeps its order, and holds
/// up no other grain. Only its first item is tried again, with backoff. Waking only shortens that wait. That first item
/// is ordinary scheduled work, so lanes, the quarantine and the members' shares apply to it. Each one-way call and
/// stream item costs one seek, to look for held work of its receiver.
/// </remarks>
internal sealed class HeldWork(ServiceState state)
{
    /// <summary>The prefix of each <see cref="HeldHead"/>, under its grain.</summary>
    public const string Heads = "~held/";

    /// <summary>The cause of work that the current classes cannot read.</summary>
    public const string Unreadable = "a build that can read it";

    /// <summary>The key of a digest of the classes under which work was last held.</summary>
    public const string BuildKey = "~held-by";

    private const string WakeKey = "~wake"; // the first head that is still to be woken
    private const int MaxWokenBytes = 32 << 10;
    private const int MaxComparedHeads = 100;

    private readonly WorkStore _scheduled = new(state);

    public static RowKind[] Rows =>
        [new(Heads, OnImport.Rebuild), new(BuildKey, OnImport.Rebuild), new(WakeKey, OnImport.Rebuild)];

    /// <summary>The oldest of the first heads, with its last error; null if no work is held.</summary>
    public WaitingWork? Oldest
    {
        get
        {
            var heads = state.Range(HeldHead.Format, Heads).Take(MaxComparedHeads).ToArray();
            if (heads is [])
                return null;
            var (key, head) = heads.MinBy(static entry => entry.Value.Since);
            var error = state.GetExisting(ScheduledWork.Format, head.Row, "held work is stored").LastError;
            return new(
                $"{GrainPath.OfPrefix(key[Heads.Length..])}.{head.Method} waits for {head.Cause}"
                    + (error is null ? "" : $" ({error})"),
                head.Since
            );
        }
    }

    public bool IsWaking => state.Contains(WakeKey);

    /// <summary>The name of the <see cref="Removal"/> that gives up held work which cannot be read.</summary>
    public static string RemovalOf(ScheduledWork work) => Removal.NameOf("work", $"{work.Grain}.{work.Method}");

    /// <summary>Has the next polls try all held work again. Returns the effects for the operation.</summary>
    public OperationEffects Wake()
    {
        if (!state.Keys(Heads).Any())
            return OperationEffects.None;
        state.Put(WakeKey, "");
        return OperationEffects.Scheduled;
    }

    /// <summary>Makes the next few heads due.</summary>
    public void WakeSome(Instant now)
    {
        var maxBytes = state.BytesWritten + MaxWokenBytes;
        var key = state.Keys(Heads, from: state.Get(Formats.Text, WakeKey)!).FirstOrDefault();
        for (; key is not null && state.BytesWritten < maxBytes; key = state.Keys(Heads, key + '\0').FirstOrDefault())
        {
            var work = state.GetExisting(
                ScheduledWork.Format,
                state.Get(HeldHead.Format, Heads + key)!.Row,
                "held work is stored"
            );
            if (work.Due > now.Microseconds)
                _scheduled.Advance(work, now);
        }

        if (key is null)
            state.Delete(WakeKey);
        else
            state.Put(WakeKey, key);
    }
}

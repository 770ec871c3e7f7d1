using System.Runtime.CompilerServices;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Why scheduled work is <em>held</em>: it cannot run yet, and waits without losing its order (ADR 0091).</summary>
/// <param name="Cause">What the work waits for, such as "the index Asset.Owner". It shows no key and no value.</param>
/// <param name="Place">Orders the work in a channel of held work. It is about the number of bytes that came before it.</param>
/// <param name="Attempts">How often in a row the work has been tried.</param>
internal sealed record Hold(string Cause, long Place, int Attempts);

/// <summary>Lists the first work of a channel of held work, or held work without a channel.</summary>
/// <param name="Row">The key under which the work is stored.</param>
/// <param name="Since">When the work was first due, in microseconds of agreed time.</param>
internal sealed record HeldHead(string Row, string Method, string Cause, long Since);

/// <summary>Keeps later work behind held work, and wakes held work when its cause may have gone.</summary>
/// <remarks>
/// Held work moves to a channel of its own for each sender or stream and each receiver. So it keeps its order, and holds
/// up no other grain. Only its first item is tried again, with backoff. Waking only shortens that wait.
/// </remarks>
internal sealed class HeldWork(ServiceState state)
{
    /// <summary>The prefix of each <see cref="HeldHead"/>, under its grain.</summary>
    public const string Heads = "~held/";

    /// <summary>The bound of the held items of one subscription. It equals the retention of a stream's log.</summary>
    public const int MaxBytes = 16 << 20;

    /// <summary>What a smaller item counts, so that the bound also limits the number of rows.</summary>
    public const int MinItemBytes = 1 << 10;

    /// <summary>The cause of work that the current classes cannot read.</summary>
    public const string Unreadable = "a build that can read it";

    /// <summary>The key of a digest of the classes under which work was last held.</summary>
    public const string BuildKey = "~held-by";

    private const string WakeKey = "~wake"; // the first head that is still to be woken
    private const int MaxWokenBytes = 32 << 10;
    private const int MaxComparedHeads = 100;

    private static readonly ConditionalWeakTable<GrainClasses, string> Schemas = [];

    private readonly WorkStore _scheduled = new(state);

    public static RowKind[] Rows =>
        [new(Heads, OnImport.Rebuild), new(BuildKey, OnImport.Rebuild), new(WakeKey, OnImport.Rebuild)];

    /// <summary>The oldest of the first heads; null if no work is held.</summary>
    public WaitingWork? Oldest =>
        state
            .Range<HeldHead>(Heads)
            .Take(MaxComparedHeads)
            .Select(static entry => new WaitingWork(
                $"{GrainPath.OfPrefix(entry.Key[Heads.Length..])}.{entry.Value.Method} waits for {entry.Value.Cause}",
                entry.Value.Since
            ))
            .MinBy(static waiting => waiting.Since);

    public bool IsWaking => state.Contains(WakeKey);

    /// <summary>The name of the <see cref="Removal"/> that gives up held work which cannot be read.</summary>
    public static string RemovalOf(ScheduledWork work) => Removal.NameOf("work", $"{work.Grain}.{work.Method}");

    /// <summary>Stores work that has failed for a cause that will pass.</summary>
    /// <param name="due">The work as it was in its queue.</param>
    public void Hold(RunningCall call, ScheduledWork due, ScheduledWork work, string cause)
    {
        var now = call.Ordered!.Context.Timestamp;
        _scheduled.Add(ChargeHolder(call, due, work).Held(cause, now), now);
        if (DigestOf(call.Classes, call.Runner.Settings.Removals) is var build && state.Get<string>(BuildKey) != build)
            state.Put(BuildKey, build);
    }

    /// <summary>Stores work behind the held work of its sender or stream and its receiver. Returns false if there is none.</summary>
    /// <inheritdoc cref="Hold" path="/param"/>
    public bool TryAppend(RunningCall call, ScheduledWork due, ScheduledWork work)
    {
        if (work.Hold is not null || _scheduled.FindHeldBefore(work) is not var (first, last, lastBytes))
            return false;
        var place = last.Hold!.Place + Math.Max(lastBytes, MinItemBytes);
        var held = ChargeHolder(call, due, work) with
        {
            Hold = new(first.Hold!.Cause, place, Attempts: 0),
            Postponements = 0,
        };
        var stored = held.Behind(
            last,
            isFull: place - first.Hold.Place >= MaxBytes || call.Ordered!.Context.IsStateFull
        );
        _scheduled.Append(stored);
        if (!ReferenceEquals(stored, held) && stored.Hold!.Place == place) // the receiver may have no error handler
            call.Runner.Observer?.OnFailed(
                work.Title(),
                new OperationRejectedException(
                    $"The subscriber misses this item and the next ones, because there is no room to hold them while it waits for {first.Hold.Cause}. See 'pbft docs grain-calls held-work'."
                )
            );
        return true;
    }

    /// <summary>Has the next polls try all held work again.</summary>
    public void Wake(GrainOperation operation)
    {
        if (!state.Keys(Heads).Any())
            return;
        state.Put(WakeKey, "");
        operation.Effects |= OperationEffects.Scheduled;
    }

    /// <summary>Makes the next few heads due.</summary>
    public void WakeSome(Instant now)
    {
        var maxBytes = state.BytesWritten + MaxWokenBytes;
        var key = state.Keys(Heads, from: state.Get<string>(WakeKey)!).FirstOrDefault();
        for (; key is not null && state.BytesWritten < maxBytes; key = state.Keys(Heads, key + '\0').FirstOrDefault())
        {
            var work = state.GetExisting<ScheduledWork>(state.Get<HeldHead>(Heads + key)!.Row, "held work is stored");
            if (work.Due > now.Microseconds)
                _scheduled.Advance(work, now);
        }

        if (key is null)
            state.Delete(WakeKey);
        else
            state.Put(WakeKey, key);
    }

    private ScheduledWork ChargeHolder(RunningCall call, ScheduledWork due, ScheduledWork work)
    {
        var holder = due.FindHolder(state);
        call.Ordered!.ChargeTo(WorkOrigin.Parse(holder)?.Member);
        return work with { Origin = holder };
    }

    /// <summary>Digests what decides whether stored work can be read, or is given up. No code of the application runs.</summary>
    public static string DigestOf(GrainClasses classes, RemovalConsent removals)
    {
        var schemas = Schemas.GetValue(classes, static classes =>
            StoredRecords.DigestOf(
                GrainMeter.Paused(() => string.Concat(classes.All.Select(static grain => grain.DescribeMessages())))
            )
        );
        return StoredRecords.DigestOf(string.Join(',', removals.Names.Order(StringComparer.Ordinal).Prepend(schemas)));
    }
}

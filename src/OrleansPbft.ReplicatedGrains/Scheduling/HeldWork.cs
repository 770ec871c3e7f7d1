using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Why scheduled work is <em>held</em>: it cannot run yet, and waits without losing its order
/// (docs/internals/values.md#held-work).
/// </summary>
/// <param name="Cause">What the work waits for, such as "the index Asset.Owner". It shows no key and no value.</param>
/// <param name="Place">Orders the work in a channel of held work. It is about the number of bytes that came before it.</param>
/// <param name="Attempts">How often in a row the work has been tried.</param>
[JsonDerivedType(typeof(GrainHold), "grain")]
internal record Hold(string Cause, long Place, int Attempts);

/// <summary>Holds work that needs another grain, whose migration has failed. Work that does not need that grain overtakes it.</summary>
/// <param name="Grain">The path of that grain. The work has a channel of its own for it.</param>
internal sealed record GrainHold(string Cause, long Place, int Attempts, string Grain) : Hold(Cause, Place, Attempts);

/// <summary>Lists the first work of a channel of held work, or held work without a channel.</summary>
/// <param name="Row">The key under which the work is stored.</param>
/// <param name="Since">When the work was first due, in microseconds of agreed time.</param>
internal sealed record HeldHead(string Row, string Method, string Cause, long Since);

/// <summary>Keeps later work behind held work, and wakes held work when its cause may have gone.</summary>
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
    private const int MaxBytesInVersion1 = 16 << 20; // of the held items of one subscription
    private const int MinItemBytes = 1 << 10; // what a smaller item counts in a place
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
    /// <param name="failed">The other grain whose failed migration is that cause; null for none.</param>
    public void Hold(TakenWork taken, string cause, GrainPath? failed)
    {
        var (call, work) = (taken.Call, taken.Work);
        var now = call.Ordered!.Context.Timestamp;
        var aside =
            failed is null || work.Channel is null || (work.Hold as GrainHold)?.Grain == $"{failed}"
                ? null
                : new GrainHold(cause, Place: 0, Attempts: 1, $"{failed}");
        if (aside is null || !TryAppend(taken, channel: work with { Hold = aside }))
        {
            var held = taken.ChargeHolder().Held(cause, now);
            _scheduled.Add(held with { Hold = aside ?? held.Hold }, now);
        }

        if (DigestOf(call.Classes, call.Runner.Settings.Removals) is var build && state.Get<string>(BuildKey) != build)
            state.Put(BuildKey, build);
    }

    /// <summary>Stores work behind the held work of its sender or stream and its receiver. Returns false if there is none.</summary>
    public bool TryAppend(TakenWork taken) => taken.Work.Hold is null && TryAppend(taken, channel: taken.Work);

    /// <summary>Stops work that reaches a grain for which earlier work of its sender or stream and its receiver waits.</summary>
    /// <remarks>The grain may be migrated by now, and the earlier work not yet woken.</remarks>
    public void RequireTurn(GrainTransaction transaction, GrainPath reached)
    {
        if (
            transaction
                is not {
                    Work: { Channel: not null, Hold: not GrainHold } work,
                    Call.Ordered: { KeepsWork: true } ordered
                }
            || reached == work.Path
            || _scheduled.FindHeldBefore(work with { Hold = new GrainHold("", 0, 0, $"{reached}") })
                is not var (first, _, _)
        )
            return;
        ordered.WaitsFor = first.Hold!.Cause;
        transaction.Call.Unmigrated ??= (reached, HasFailed: true);
        throw transaction.Budget.Abort($"Earlier work for {work.Path} waits for {first.Hold.Cause}.");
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

    /// <param name="channel">The work, with a hold that selects the channel.</param>
    private bool TryAppend(TakenWork taken, ScheduledWork channel)
    {
        if (_scheduled.FindHeldBefore(channel) is not var (first, last, lastBytes))
            return false;
        var (call, work) = (taken.Call, taken.ChargeHolder());
        var place = last.Hold!.Place + Math.Max(lastBytes, MinItemBytes);
        var held = work with { Hold = first.Hold! with { Place = place, Attempts = 0 }, Postponements = 0 };
        var isFull = call.Ordered!.KeepsWork
            ? !taken.HasRoom
            : place - first.Hold.Place >= MaxBytesInVersion1 || call.Ordered.Context.IsStateFull;
        var stored = held.Behind(last, isFull);
        _scheduled.Append(stored);
        if (ReferenceEquals(stored, held))
            return true;
        if (call.Ordered.KeepsWork)
            new FailedWorkStore(state).AddToGap(work.Miss()!);
        if (stored.Hold!.Place == place)
            call.Runner.Observer?.OnFailed(
                work.Title(),
                new OperationRejectedException(
                    $"The subscriber misses this item and the next ones, because there is no room to hold them while it waits for {first.Hold.Cause}. See 'pbft docs grain-calls held-work'."
                )
            );
        return true;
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

using System.Buffers.Text;

namespace OrleansPbft.GrainStore;

/// <summary>Deletes the expired rows of the <see cref="IdempotencyStore"/>, at the end of each batch with outcomes.</summary>
/// <remarks>
/// The ids of one member in a batch share a list, and the lists are sorted by their expiry. A batch may delete twice as much as it
/// has added, so deleting keeps up with any rate. All writes follow from the state and the agreed outcomes, so the
/// constants are frozen like <see cref="Work"/>.
/// </remarks>
internal sealed class CallIdSweeper(ServiceState state) : BatchFeature
{
    public const string Prefix = "~expiry/";

    private const string TotalKey = IdempotencyStore.Rooms + "all";
    private const int TimeDigits = 19;
    private const int SmallIdBytes = 110; // only for predictions
    private const int ListOverheadBytes = 85; // the key and the names of a list

    /// <summary>A list ends at this size, which is about 300 small ids. Any batch may delete as much.</summary>
    private const int PieceBytes = 32 << 10;

    private static readonly byte[] Ids = Encoding.UTF8.GetBytes(IdempotencyStore.Prefix);
    private static readonly byte[] Rooms = Encoding.UTF8.GetBytes(IdempotencyStore.Rooms);

    private readonly List<(Instant ExpiresAt, string? Member, ReadOnlyMemory<byte> Key, int Bytes)> _spent = []; // in this batch
    private bool _hasOutcome; // in this batch
    private long _first = Instant.Never.Microseconds;
    private ClientId? _crowded;
    private volatile CallIdUsage _usage = new();

    public CallIdUsage Usage => _usage;

    /// <summary>When the first stored list expires. Any thread may read it.</summary>
    private Instant FirstExpiry
    {
        get => new(Volatile.Read(ref _first));
        set => Volatile.Write(ref _first, value.Microseconds);
    }

    /// <inheritdoc cref="IPrefetchedService.PredictExpiring"/>
    public IEnumerable<byte[]> Predict(Instant now, int operations, Func<KeyRange, IEnumerable<Row>> scan)
    {
        var first = FirstExpiry;
        if (now < first)
            yield break;
        var budget = PieceBytes + (2L * operations * SmallIdBytes);
        foreach (var row in scan(new(PrefixAt(first), KeyRange.OfPrefix(PrefixAt(now)).To)))
        {
            ExpiryList list;
            try
            {
                list = ExpiryList.Format.Decode(row.Value);
            }
            catch (OperationRejectedException)
            {
                break; // the list is damaged, which the sweep will report
            }

            foreach (var key in KeysOf(list))
                yield return Encoding.UTF8.GetBytes(key);
            if ((budget -= list.Bytes) <= 0)
                break;
        }

        static byte[] PrefixAt(Instant time) =>
            Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture, $"{Prefix}{time.Microseconds:D19}"));
    }

    /// <remarks>In an idle cluster, the delay lets one poll delete many lists.</remarks>
    public override long? NextDue(MemberKeys members) =>
        FirstExpiry == Instant.Never ? null : FirstExpiry.Plus(TimeSpan.FromMinutes(1)).Microseconds;

    public override void OnRestored()
    {
        _spent.Clear();
        _hasOutcome = false;
        FirstExpiry = state.RangeBytes(Prefix).Select(static list => ExpiryOf(list.Key)).FirstOrDefault(Instant.Never);
        _usage = _usage with { Bytes = state.Get(Formats.Int64, TotalKey) };
    }

    public override void OnApplied(in OperationContext context, RowChange[] changes)
    {
        _hasOutcome = true;
        foreach (var (_, row) in changes)
        {
            if (row.IsRemoval)
                continue;
            var key = row.KeySpan;
            if (key.StartsWith(Ids))
                _spent.Add(
                    (SpentId.ReadExpiry(row.Value), context.Member, row.Key, row.Size + IdempotencyStore.HashBytes)
                );
            else if (key is [ServiceState.FurtherPart, .. var whole] && whole.StartsWith(Ids))
                _spent[^1] = _spent[^1] with { Bytes = _spent[^1].Bytes + row.Size };
            else if (key.StartsWith(Rooms) && IsCrowded(Formats.Int64.Decode(row.Value)))
                _crowded = context.Client;
        }
    }

    public override OperationEffects EndBatch(OperationEffects effects, Instant now)
    {
        var first = FirstExpiry;
        var isIdle = !_hasOutcome || (_spent.Count == 0 && now < first);
        _hasOutcome = false;
        if (isIdle)
            return OperationEffects.None;

        var added = SaveLists(now);
        var deleted = now < FirstExpiry ? 0 : Sweep(now, budget: PieceBytes + (2 * added));
        var total = state.Get(Formats.Int64, TotalKey) + added - deleted;
        if (total > 0)
            state.Put(TotalKey, total);
        else
            state.Delete(TotalKey);

        if (
            _crowded is { } client
            && (
                ClientDirectory.Contains(state, client)
                || !IsCrowded(state.Get(Formats.Int64, $"{IdempotencyStore.Rooms}{client}"))
            )
        )
            _crowded = null;
        _usage = _usage with { Bytes = total, ClientNearLimit = _crowded };
        return (deleted > 0 ? OperationEffects.RanScheduled : 0)
            | (FirstExpiry < first ? OperationEffects.Scheduled : 0);
    }

    /// <summary>Adds an id that an import has stored. Those of one minute share their lists.</summary>
    public void AddImported(string key, Instant expiry, int valueBytes)
    {
        const long Minute = TimeSpan.MicrosecondsPerMinute;
        const int MaxUnsaved = 50_000;
        var end = new Instant((expiry.Microseconds + Minute - 1) / Minute * Minute);
        _spent.Add((end, null, Encoding.UTF8.GetBytes(key), key.Length + valueBytes + IdempotencyStore.HashBytes));
        if (_spent.Count == MaxUnsaved)
            SaveImported();
    }

    /// <summary>Writes the lists of the ids of <see cref="AddImported"/>.</summary>
    public void SaveImported()
    {
        if (SaveLists(now: default) is > 0 and var added)
            state.Put(TotalKey, state.Get(Formats.Int64, TotalKey) + added);
    }

    public static bool IsTotal(string? room) => room == TotalKey;

    private static bool IsCrowded(long used) => used >= IdempotencyStore.MaxBytesOfStranger / 2;

    private static Instant ExpiryOf(string list) =>
        new(long.Parse(list.AsSpan(Prefix.Length, TimeDigits), CultureInfo.InvariantCulture));

    private static IEnumerable<string> KeysOf(ExpiryList list)
    {
        for (var at = 0; at < list.Ids.Length; at += IdempotencyStore.HashBytes)
            yield return IdempotencyStore.KeyOf(list.Ids.AsSpan(at, IdempotencyStore.HashBytes));
    }

    private long SaveLists(Instant now)
    {
        var added = 0L;
        foreach (var group in _spent.GroupBy(static id => (id.ExpiresAt, id.Member)))
        {
            var ids = group.ToArray();
            for (int start = 0, end = 0; start < ids.Length; start = end)
            {
                long bytes = ListOverheadBytes;
                while (end < ids.Length && bytes < PieceBytes)
                    bytes += ids[end++].Bytes;
                SaveList(
                    group.Key.ExpiresAt,
                    group.Key.Member,
                    [.. ids[start..end].Select(static id => id.Key[Ids.Length..])],
                    bytes
                );
                _usage = _usage.With(bytes, now, group.Key.ExpiresAt);
                added += bytes;
            }
        }

        _spent.Clear();
        return added;
    }

    private void SaveList(Instant expiry, string? member, ReadOnlyMemory<byte>[] names, long bytes)
    {
        // Neighbouring keys share the storage's blocks.
        Array.Sort(names, static (left, right) => left.Span.SequenceCompareTo(right.Span));
        var hashes = new byte[names.Length * IdempotencyStore.HashBytes];
        for (var i = 0; i < names.Length; i++)
            Base64Url.DecodeFromUtf8(names[i].Span, hashes.AsSpan(i * IdempotencyStore.HashBytes));
        var size = state.Size;
        state.Put(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{Prefix}{expiry.Microseconds:D19}.{Encoding.UTF8.GetString(names[0].Span)}"
            ),
            new ExpiryList(bytes, hashes, member)
        );
        Growth.Add(member, state.Size - size);
        FirstExpiry = Instant.Min(FirstExpiry, expiry);
    }

    private long Sweep(Instant now, long budget)
    {
        List<(string Key, ExpiryList List)> due = [];
        var deleted = 0L;
        var from = FirstExpiry.Microseconds.ToString("D19", CultureInfo.InvariantCulture); // skips the tombstones
        FirstExpiry = Instant.Never;
        foreach (var (key, bytes) in state.RangeBytes(Prefix, from))
        {
            if (deleted >= budget || ExpiryOf(key) > now)
            {
                FirstExpiry = ExpiryOf(key);
                break;
            }

            due.Add((key, state.Decode(ExpiryList.Format, bytes)));
            deleted += due[^1].List.Bytes;
        }

        var store = new IdempotencyStore(state, now);
        foreach (var (key, list) in due)
        {
            var size = state.Size;
            // An id that was spent again after its expiry stays, and is in a later list too.
            foreach (var id in KeysOf(list))
                store.TryFree(id);
            state.Delete(key);
            Growth.Add(list.Member, state.Size - size);
        }

        return deleted;
    }
}

/// <summary>Some ids that expire at the same time.</summary>
/// <param name="Bytes">The size of the ids' rows and of this list.</param>
/// <param name="Ids">The hashes of the ids, one after the other.</param>
/// <param name="Member">The member that was charged for the ids; null for none.</param>
internal sealed record ExpiryList(long Bytes, byte[] Ids, string? Member = null) : IStoredRecord<ExpiryList>
{
    public static ExpiryList Map(ref RecordCodec c, ExpiryList? r) =>
        new(
            c.Of("bytes"u8, r?.Bytes),
            c.Of("ids"u8, r?.Ids, Formats.Bytes),
            c.Of("member"u8, r?.Member, Presence.Optional)
        );
}

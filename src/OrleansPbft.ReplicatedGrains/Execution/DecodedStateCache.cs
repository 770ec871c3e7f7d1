namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Keeps the recently used large states of grains as objects, because copying a state is several times quicker than
/// decoding it. Not thread-safe.
/// </summary>
/// <remarks>
/// <para><b>Nothing that replicas agree on depends on this cache.</b> An entry is used only for the bytes that it
/// stands for, so nothing has to be invalidated. Grains get copies, and are charged as if the bytes were decoded. A
/// state is not cached if decoding it runs code of the application, or if <see cref="ValueCopier"/> gives up.</para>
/// <para>Copies share their strings with the entry, whereas decoding makes new strings. A grain could tell the
/// difference with <c>ReferenceEquals</c>. So an entry has strings of its own (<see cref="ObjectRecycler"/>), and
/// serves a transaction only once.</para>
/// </remarks>
internal sealed class DecodedStateCache
{
    /// <summary>About how much memory the cache may take.</summary>
    public const long MaxBytes = 32 << 20;

    /// <summary>A state with fewer stored bytes is decoded about as quickly as it is found and copied.</summary>
    private const int MinStateBytes = 1024;

    /// <summary>A larger state, as bytes or as objects, would leave too little room for others.</summary>
    private const long MaxStateBytes = MaxBytes / 4;

    private const int EntryOverheadBytes = 256;

    private readonly Dictionary<StateId, LinkedListNode<Entry>> _entries = [];
    private readonly LinkedList<Entry> _byLastUse = [];
    private long _transaction;

    public long Bytes { get; private set; }

    public void BeginTransaction() => _transaction++;

    /// <summary>Decodes a member of a grain's record.</summary>
    /// <param name="target">For a grain's fields, the grain; otherwise null.</param>
    /// <inheritdoc cref="ValueReader.ReadStored" path="/exception"/>
    public object? Read(StateId id, Codec codec, ReadOnlyMemory<byte> stored, ValueReader reader, object? target) =>
        UseState(id, stored) is { } entry ? Copy(entry, codec, target) : Decode(id, codec, stored, reader, target);

    /// <summary>Like <see cref="Read"/>, for a read-only method. The cached objects serve as the snapshot.</summary>
    /// <param name="snapshot">
    /// Valid during this transaction, and charged like <see cref="ValueSnapshot.TryCopy"/>. Null if the state was not
    /// cached. The caller must then take the snapshot.
    /// </param>
    /// <remarks>
    /// The method still gets a copy, because a comparison misses changes such as a list's capacity.
    /// The caller could only encode a large state, which is slow. So such a state has its snapshot from here, whether it
    /// was cached or not. That costs nothing beyond the decoding, which takes longer than both copies.
    /// </remarks>
    public object? ReadWithSnapshot(
        StateId id,
        Codec codec,
        ReadOnlyMemory<byte> stored,
        ValueReader reader,
        object? target,
        out ValueSnapshot? snapshot
    )
    {
        snapshot = null;
        var cached = UseState(id, stored);
        var copy = cached is null ? Decode(id, codec, stored, reader, target) : Copy(cached, codec, target);
        if ((cached ?? FindLarge(id, stored)) is not { } entry)
            return copy;
        GrainMeter.Charge(entry.IsLarge ? 0 : entry.CopyingSteps);
        snapshot = ValueSnapshot.Of(codec, entry.Value);
        entry.SnapshotTransaction = _transaction;
        entry.Share(stored);
        return copy;
    }

    /// <summary>Encodes a member of a grain's record.</summary>
    /// <inheritdoc cref="ValueWriter.Encode" path="/exception"/>
    public byte[] Write(StateId id, Codec codec, object? value, ObjectOwners owners)
    {
        var stored = ValueWriter.EncodeMeasured(codec, value, ValueUse.State, id.Name, owners, out var memory);
        Keep(id, codec, stored, value, memory);
        return stored;
    }

    /// <summary>Returns the object that <see cref="Add"/> has kept for exactly these bytes; otherwise null.</summary>
    public object? Find(StateId id, ReadOnlyMemory<byte> stored) => Use(id, stored)?.Value;

    /// <summary>
    /// Returns the object that <see cref="Add"/> has last kept, whatever is stored now; null for none. This differs
    /// between replicas, so no ordered call may use it.
    /// </summary>
    public object? FindUnchecked(StateId id) => _entries.TryGetValue(id, out var node) ? Touch(node).Value : null;

    /// <summary>Keeps an immutable object that was computed from stored bytes, and that no grain will see.</summary>
    /// <remarks>One that is larger than the cache stays until the next entry, or each part of it would compute it again.</remarks>
    /// <param name="memory">The size of the object, in bytes.</param>
    public void Add(StateId id, ReadOnlyMemory<byte> stored, object value, long memory)
    {
        Remove(id);
        var bytes = EntryOverheadBytes + id.Bytes + stored.Length + memory;
        Insert(new(id, stored.ToArray(), value, new(), DecodingMemory: 0) { Bytes = bytes });
    }

    private static object? Copy(Entry entry, Codec codec, object? target)
    {
        ValueDecoder.Charge(entry.DecodingMemory);
        var copier = new ValueCopier(isSnapshot: true, MaxStateBytes) { Target = target, IsMeasured = true };
        var copy = codec.CopyObject(ref copier, entry.Value);
        Invariant.Require(!copier.HasGivenUp, "a copy can be copied again");
        return copy;
    }

    private object? Decode(StateId id, Codec codec, ReadOnlyMemory<byte> stored, ValueReader reader, object? target)
    {
        var value = reader.ReadMeasured(codec, stored, ValueUse.State, id.Name, target, out var memory);
        Keep(id, codec, stored, value, memory);
        return value;
    }

    private Entry? UseState(StateId id, ReadOnlyMemory<byte> stored) =>
        stored.Length >= MinStateBytes ? Use(id, stored) : null;

    private Entry? FindLarge(StateId id, ReadOnlyMemory<byte> stored) =>
        _entries.GetValueOrDefault(id)?.Value is { IsLarge: true } entry && entry.Stored.Span.SequenceEqual(stored.Span)
            ? entry
            : null;

    private Entry? Use(StateId id, ReadOnlyMemory<byte> stored)
    {
        if (
            !_entries.TryGetValue(id, out var node)
            || node.Value.LastTransaction == _transaction
            || !node.Value.Stored.Span.SequenceEqual(stored.Span)
        )
            return null;
        node.Value.LastTransaction = _transaction;
        return Touch(node);
    }

    private Entry Touch(LinkedListNode<Entry> node)
    {
        _byLastUse.Remove(node);
        _byLastUse.AddLast(node);
        return node.Value;
    }

    /// <param name="decodingMemory">What decoding the bytes is charged; null if decoding may run other code.</param>
    private void Keep(StateId id, Codec codec, ReadOnlyMemory<byte> stored, object? value, long? decodingMemory)
    {
        if (
            stored.Length < MinStateBytes
            || decodingMemory is not { } memory
            || Math.Max(stored.Length, memory) > MaxStateBytes
        )
            return;
        var previous = _entries.GetValueOrDefault(id)?.Value;
        if (previous?.Stored.Span.SequenceEqual(stored.Span) == true)
            return;
        Remove(id);

        var recycler = previous is null || previous.SnapshotTransaction == _transaction ? new() : previous.Recycler;
        var copier = new ValueCopier(isSnapshot: false, MaxStateBytes) { Recycler = recycler };
        var copy = codec.CopyObject(ref copier, value);
        if (copier.HasGivenUp)
            return;

        recycler.Finish();

        // The bytes may be a slice of a much larger record, which the entry must not keep alive.
        var bytes = previous?.Buffer?.Length == stored.Length ? previous.Buffer : new byte[stored.Length];
        stored.CopyTo(bytes);
        var entry = new Entry(id, bytes, copy, recycler, memory)
        {
            Bytes = EntryOverheadBytes + id.Bytes + stored.Length + copier.Memory,
            CopyingSteps = copier.Steps,
            IsLarge = copier.IsLarge,
            LastTransaction = _transaction,
        };
        Insert(entry);
    }

    private void Insert(Entry entry)
    {
        _entries.Add(entry.Id, _byLastUse.AddLast(entry));
        Bytes += entry.Bytes;
        while (Bytes > MaxBytes && _byLastUse.Count > 1)
            Remove(_byLastUse.First!.Value.Id);
    }

    private void Remove(StateId id)
    {
        if (!_entries.Remove(id, out var node))
            return;
        _byLastUse.Remove(node);
        Bytes -= node.Value.Bytes;
    }

    private sealed record Entry(StateId Id, byte[]? Buffer, object? Value, ObjectRecycler Recycler, long DecodingMemory)
    {
        /// <summary>The entry's own copy of <see cref="Stored"/>; null after <see cref="Share"/>.</summary>
        public byte[]? Buffer { get; private set; } = Buffer;

        public ReadOnlyMemory<byte> Stored { get; private set; } = Buffer;

        public double CopyingSteps { get; init; }

        /// <inheritdoc cref="ValueCopier.IsLarge"/>
        public bool IsLarge { get; init; }

        public long Bytes { get; init; }

        public long LastTransaction { get; set; }

        /// <summary>The last transaction that used the objects as a snapshot. It must not recycle them.</summary>
        public long SnapshotTransaction { get; set; } = -1;

        /// <summary>
        /// Refers to the equal bytes of a row, unless that row is much larger. Rows are immutable, and comparing bytes
        /// with themselves takes no time.
        /// </summary>
        public void Share(ReadOnlyMemory<byte> stored)
        {
            if (
                !MemoryMarshal.TryGetArray(stored, out var row)
                || row.Array!.Length - row.Count > EntryOverheadBytes / 2
            )
                return;
            Stored = stored;
            Buffer = null;
        }
    }
}

/// <summary>Identifies a grain's fields, or one of its states.</summary>
/// <param name="Member">The name in the <see cref="GrainRecord"/>.</param>
/// <param name="FeedKey">For a value that was converted for a projection, its key in the replicated state.</param>
internal readonly record struct StateId(GrainPath Grain, string Member, string? FeedKey = null)
{
    public int Bytes => sizeof(char) * (Grain.Key.Length + (FeedKey?.Length ?? 0));

    public ValueName Name => new("The state", Grain);
}

namespace OrleansPbft.Core;

/// <summary>Brings a <see cref="StateStore"/> to one certified checkpoint, the target. The donors need not be trusted.</summary>
/// <remarks>
/// <para>The download follows the chain of headers from the target back to the stored checkpoint, and applies the
/// change sets in between. If the stored rows were verified, it is then done. Otherwise, or if the change sets are
/// unavailable, it fetches the target's range index, verifies each local range, and fetches the ranges that
/// differ.</para>
/// <para>Every chunk is verified by a chain of digests. The certificate proves the target's header. A header proves the
/// previous header, its own change set and its range index. The range index proves each range. Progress is stored as it
/// is made, so it is not lost with a later target or a restart. The class is not thread-safe.</para>
/// </remarks>
internal sealed class StateDownload
{
    /// <summary>
    /// Change sets are applied in order, and wait in memory until then. So only about this many bytes are requested
    /// ahead.
    /// </summary>
    private const int MaxBytesAhead = 16 << 20;

    private readonly ReplicatedState _local;
    private readonly StateStore _store;
    private readonly ReplicaContext? _context;
    private readonly Dictionary<ChunkId, ContentDescriptor> _wants = []; // the missing chunks of the current phase
    private readonly SortedSet<long> _ready = []; // the numbers of the missing chunks that are not requested yet
    private readonly List<ChainedCheckpoint> _chain = []; // the checkpoints that are not applied yet, the oldest last
    private readonly Dictionary<long, ChangeSet> _arrived = [];
    private ChunkKind _phase = ChunkKind.Header;
    private CheckpointId? _stored; // the store's checkpoint after this download's last write
    private StateHeader? _header;
    private int _chainWanted; // how many checkpoints, from the end of _chain, have had their change sets requested
    private long _bytesAhead;
    private IEnumerator<int>? _applying;
    private Job<StateSnapshot?>? _hashing; // hashes the change set that is being applied
    private StateRange[] _ranges = [];
    private int _visited;

    /// <param name="local">The replica's own state. It is not changed, but its store is.</param>
    /// <param name="context">Starts the jobs that hash change sets; null to hash within <see cref="Walk"/>.</param>
    public StateDownload(CheckpointId target, ReplicatedState local, ReplicaContext? context = null)
    {
        _context = context;
        Id = target;
        _local = local;
        _store = local.Store;
        _stored = local.Store.Id;
        if (_stored != target)
        {
            Want(ChunkId.Header(target.Sequence), new(0, target.Digest));
            return;
        }

        _header = _store.Header;
        SkipHistory();
    }

    public CheckpointId Id { get; }

    public SequenceNumber Sequence => Id.Sequence;

    /// <summary>The target, once the store has all of it.</summary>
    public StateSnapshot? Result => _stored == Id ? _store.State : null;

    public bool HasHeader => _header is not null;

    /// <summary>True if other code has moved the store to a different checkpoint. This download must not be used any more.</summary>
    public bool IsOvertaken => _store.Id != _stored;

    /// <summary>True while the download needs earlier headers or change sets, which donors keep only for a limited time.</summary>
    public bool NeedsHistory => HasHeader && _phase is ChunkKind.Header or ChunkKind.Changes;

    /// <summary>The checkpoint after which the download may need headers and change sets.</summary>
    public SequenceNumber Since =>
        _phase <= ChunkKind.Changes && _stored?.Sequence < Sequence ? _stored.Value.Sequence : Sequence;

    public bool CanWalk =>
        _phase == ChunkKind.Changes
            ? _chain is [.., var next] && _arrived.ContainsKey(next.Id.Sequence.Value) && _hashing?.IsDone != false
            : _visited < _ranges.Length;

    public long ChunksTaken { get; private set; }

    public long BytesTaken { get; private set; }

    /// <summary>How many bytes of the change sets or of the ranges are present, and how many there are.</summary>
    public (long Done, long Total) Progress { get; private set; }

    /// <summary>Applies change sets or verifies local ranges, until about <paramref name="maxRows"/> rows are handled.</summary>
    /// <returns>The number of handled rows.</returns>
    public long Walk(long maxRows)
    {
        var rows = 0L;
        while (rows < maxRows && CanWalk)
            rows += _phase == ChunkKind.Changes ? ApplyNext() : VisitNext();
        return rows;
    }

    /// <summary>Gets the next chunk to request. False if all that are known to be missing are outstanding.</summary>
    public bool TryNextWanted(out ChunkId id)
    {
        id = new(_phase, _ready.Min);
        return _ready.Remove(id.Number);
    }

    /// <summary>Returns true when a chunk is missing, whether it is outstanding or not.</summary>
    public bool Wants(ChunkId id) => _wants.ContainsKey(id);

    /// <summary>Returns the certified length of a missing chunk; 0 for a header, which always arrives whole.</summary>
    public int BytesOf(ChunkId id) => _wants[id].Bytes;

    /// <summary>Lets another donor be asked for a chunk. A late answer is still accepted.</summary>
    public void Release(ChunkId id)
    {
        if (Wants(id))
            _ready.Add(id.Number);
    }

    /// <summary>Verifies and stores a whole chunk. Never throws. A bad chunk changes nothing.</summary>
    public ChunkOutcome Offer(ChunkId id, ReadOnlyMemory<byte> bytes)
    {
        if (!_wants.Remove(id, out var certified))
            return ChunkOutcome.NotWanted;
        _ready.Remove(id.Number);
        var isTaken = id.Kind switch
        {
            ChunkKind.Header => TryTakeHeader(new(new(id.Number), certified.Digest), bytes),
            ChunkKind.Range => TryTakeRange((int)id.Number, bytes.Span),
            _ when ContentDescriptor.Of(bytes.Span) != certified => false,
            ChunkKind.Changes => _arrived.TryAdd(id.Number, ChangeSet.Decode(bytes.Span)),
            _ => TryTakeIndex(bytes.Span),
        };
        if (!isTaken)
        {
            Want(id, certified);
            return ChunkOutcome.Bad;
        }

        if (id.Kind == ChunkKind.Changes)
            Progress = (Progress.Done + bytes.Length, Progress.Total); // it may wait long for an earlier change set
        (ChunksTaken, BytesTaken) = (ChunksTaken + 1, BytesTaken + bytes.Length);
        return ChunkOutcome.Accepted;
    }

    /// <summary>
    /// Stops using change sets. Unless the target is complete, the download continues by comparing the stored ranges
    /// with the target's range index, and fetching the ranges that differ.
    /// </summary>
    public void SkipHistory()
    {
        _wants.Clear();
        _ready.Clear();
        _chain.Clear();
        _arrived.Clear();
        (_phase, Progress) = (ChunkKind.Index, (0, _header!.Value.Bytes));
        if (Result is not null)
            return;
        if (_stored == Id && _store.Ranges is { } known)
            BeginRanges(known);
        else
            Want(ChunkId.Index, _header.Value.Index);
    }

    private void Want(ChunkId id, ContentDescriptor certified)
    {
        _wants.Add(id, certified);
        _ready.Add(id.Number);
    }

    private bool TryTakeHeader(CheckpointId id, ReadOnlyMemory<byte> bytes)
    {
        if (
            !StateHeader.TryRead(bytes, out var header)
            || header.ComputeDigest(_local.Configuration, id.Sequence) != id.Digest
        )
            return false;
        _header ??= header;
        _chain.Add(new(id, header));
        Progress = (0, Progress.Total + header.Changes.Bytes);
        var cost = Progress.Total + (_chain.Count * (long)bytes.Length);
        if (cost > Math.Max(_header.Value.Bytes, _local.Options.MinHistoryBytes))
            SkipHistory(); // fetching the ranges is cheaper than fetching all these change sets
        else if (header.Previous == _stored)
            WantChanges();
        else if (header.Previous.Sequence > _stored?.Sequence)
            Want(ChunkId.Header(header.Previous.Sequence), new(0, header.Previous.Digest));
        else
            SkipHistory();
        return true;
    }

    private void WantChanges()
    {
        _phase = ChunkKind.Changes;
        while (_chainWanted < _chain.Count && _bytesAhead < MaxBytesAhead)
        {
            var (id, header) = _chain[^++_chainWanted];
            _bytesAhead += header.Changes.Bytes;
            if (header.Changes.Bytes == 0)
                _arrived.Add(id.Sequence.Value, new([]));
            else
                Want(ChunkId.Changes(id.Sequence), header.Changes);
        }
    }

    private int ApplyNext()
    {
        var (id, header) = _chain[^1];
        try
        {
            _applying ??= Apply(id, header, _arrived[id.Sequence.Value]).GetEnumerator();
            if (_applying.MoveNext())
                return _applying.Current;
        }
        catch (DamagedStateException)
        {
            // The store is still at the old checkpoint, so the check below reports the damage.
        }

        _applying = null;
        _arrived.Remove(id.Sequence.Value);
        if ((_stored = _store.Id) != id)
        {
            _store.Storage.ReportDamage(); // the next download verifies all rows
            return 1;
        }

        _chain.RemoveAt(_chain.Count - 1);
        (_chainWanted, _bytesAhead) = (_chainWanted - 1, _bytesAhead - header.Changes.Bytes);
        if (_chain.Count > 0)
            WantChanges();
        else
            SkipHistory();
        return 1;
    }

    /// <summary>
    /// Moves the store to the next checkpoint, step by step, and yields the number of rows in each step. If verified
    /// rows plus the change set do not give the certified digest, the store stays unchanged.
    /// </summary>
    private IEnumerable<int> Apply(CheckpointId id, StateHeader header, ChangeSet changes)
    {
        if (_store.State is not { } verified)
        {
            yield return changes.Tables.Sum(static table => table.Rows.Length);
            _store.WriteChanges(id, header, changes);
            yield break;
        }

        var buffer = new StateBuffer(verified);
        foreach (var (table, rows, _) in changes.Tables)
        {
            foreach (var row in rows)
            {
                buffer.Tables[table].Apply(row, isOfChangeSet: true);
                yield return 1;
            }
        }

        foreach (var (table, named) in buffer.Tables.Zip(header.Tables))
            table.Header = named.Header;
        var builder = buffer.Seal(id.Sequence, header.Timestamp, _local.Configuration, _local.Options.RangeBytes);
        _hashing = _context?.StartJob(verified, builder.TryBuild);
        yield return 1;
        var next = _hashing is null ? builder.TryBuild(verified.Rows) : _hashing.Result;
        _hashing = null;
        if (next?.Id == id)
            _store.Save(next);
    }

    private bool TryTakeIndex(ReadOnlySpan<byte> bytes)
    {
        if (StateRange.ReadIndex(Row.DecodeAll(bytes), _header!.Value) is not { } ranges)
            return false;

        // If the verified local state has a range with the same keys and checksum, that range need not be read or
        // hashed again.
        var known = (_store.State?.Ranges ?? [])
            .Where(static range => range.Count > 0)
            .ToDictionary(static range => range.Checksum);
        BeginRanges(
            [
                .. ranges.Select(range =>
                    known.GetValueOrDefault(range.Checksum) is { } same && same.Keys == range.Keys ? same : range
                ),
            ],
            trustsHashes: true
        );
        return true;
    }

    private void BeginRanges(ImmutableArray<StateRange> ranges, bool trustsHashes = false)
    {
        _store.Begin(Id, _header!.Value, ranges);
        (_phase, _stored) = (ChunkKind.Range, Id);
        _ranges = [.. ranges.Select(range => trustsHashes ? range : range with { Hash = null })];
    }

    private long VisitNext()
    {
        var (position, range) = (_visited, _ranges[_visited++]);
        var rows = range.Hash is null ? range.TryRead(_store.Storage.Current) : null;
        if ((range.Hash is null ? range.Verify(rows) : range) is { } verified)
            OnVerified(position, verified);
        else if (range.Count == 0)
            TryTakeRange(position, []);
        else
            Want(ChunkId.Range(position), new((int)range.Size, range.Checksum));
        return 1 + (rows?.Count ?? 0) + (rows is null ? 0 : range.Size / LtHash.Bytes);
    }

    private bool TryTakeRange(int position, ReadOnlySpan<byte> bytes)
    {
        var rows = Row.DecodeAll(bytes);
        if (_ranges[position].Verify(rows) is not { } verified)
            return false;
        _store.WriteRange(verified, rows!);
        OnVerified(position, verified);
        return true;
    }

    private void OnVerified(int position, StateRange range)
    {
        _ranges[position] = range;
        Progress = (Progress.Done + range.Size, Progress.Total);
        if (_visited == _ranges.Length && _wants.Count == 0)
            _store.Finish([.. _ranges]);
    }

    /// <summary>A checkpoint between the stored one and the target.</summary>
    private sealed record ChainedCheckpoint(CheckpointId Id, StateHeader Header);
}

/// <summary>The result of processing a chunk that a donor sent.</summary>
internal enum ChunkOutcome
{
    /// <summary>The chunk was wanted and is verified. It was taken.</summary>
    Accepted,

    /// <summary>The chunk does not match its digest, so the donor is faulty. It is wanted again, from another donor.</summary>
    Bad,

    /// <summary>The chunk is not wanted, or no longer. It was not verified, so this says nothing about its sender.</summary>
    NotWanted,
}

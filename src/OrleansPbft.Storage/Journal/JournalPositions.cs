namespace OrleansPbft.Storage;

/// <summary>
/// The file <c>positions</c> of an open journal (docs/reference/journal-format.md). It says where each recent run of
/// this journal began, and keeps the last position that each peer has signed.
/// </summary>
/// <remarks>
/// The runs reveal an older copy even after the copy has grown longer than the original. If the file is missing or
/// damaged, earlier runs are unknown, and only the number of records is compared. That can overlook a copy, but never
/// blames the real journal. One caller at a time, except for <see cref="Close"/>.
/// </remarks>
internal sealed class JournalPositions
{
    public const int MaxRuns = 256;

    private const int PeerBytes = sizeof(byte) + SignedPosition.Bytes;

    private readonly IJournalStorage _storage;
    private readonly LogWriter _log;
    private readonly JournalOptions _options;
    private readonly Action<Exception> _onFailed;
    private readonly JournalPosition[] _runs; // the first position of each run, in order; the last run is this one
    private readonly SignedPosition?[] _peers = new SignedPosition?[ClusterSize.MaxReplicas];
    private readonly Lock _saving = new();
    private Task _saved = Task.CompletedTask;
    private volatile bool _hasChanged;
    private bool _isClosed; // guarded by _saving

    /// <param name="onFailed">Called on any thread if the disk fails while the peers' positions are saved.</param>
    public JournalPositions(IJournalStorage storage, LogWriter log, JournalOptions options, Action<Exception> onFailed)
    {
        (_storage, _log, _options, _onFailed) = (storage, log, options, onFailed);
        var start = new JournalPosition(log.FencingToken, unchecked((long)options.DrawNonce()), log.DurableRecords);
        // The file has later runs than the segments if only the segments were replaced.
        _runs = [.. Read().Where(run => run.Run < start.Run).TakeLast(MaxRuns - 1), start];
    }

    /// <summary>The end of what is flushed. It may be signed once <see cref="BeginRun"/> has returned.</summary>
    public JournalPosition Current => _runs[^1] with { Records = _log.DurableRecords };

    /// <summary>The position that a peer has last asked this replica to keep; null for none.</summary>
    public SignedPosition? KeptOf(ReplicaId peer) => _peers[peer.Index];

    /// <summary>Returns false if this journal has never been at the position.</summary>
    public bool Contains(JournalPosition position)
    {
        var index = Array.FindIndex(_runs, run => run.Run == position.Run);
        if (index < 0)
            return position.Run < _runs[0].Run && position.Records <= _runs[0].Records;
        var end = index + 1 < _runs.Length ? _runs[index + 1] : Current;
        return position.Nonce == _runs[index].Nonce && position.Records <= end.Records;
    }

    /// <summary>Makes this run durable, so that the journal recognizes the run's positions after any crash.</summary>
    /// <exception cref="JournalException">The disk is full, or has failed.</exception>
    public void BeginRun() => JournalAccessException.Guard(_storage.Name, () =>
        {
            try
            {
                Write();
            }
            catch (StorageFullException full)
            {
                throw JournalOutOfSpaceException.AtStart(_storage.Name, _options.SegmentBytes, full);
            }
        });

    /// <summary>Replaces a peer's position in memory, unless the kept one is further in the same run.</summary>
    public void Keep(ReplicaId peer, SignedPosition position)
    {
        var next = position.Position;
        if (KeptOf(peer)?.Position is { } kept && kept.Nonce == next.Nonce && kept.Records >= next.Records)
            return;
        Volatile.Write(ref _peers[peer.Index], position);
        _hasChanged = true;
    }

    /// <summary>Saves changed positions in the background. Returns false if an earlier save is still under way.</summary>
    public bool TryBeginSave()
    {
        if (!_saved.IsCompleted)
            return false;
        if (_options.Inline)
            Save();
        else if (_hasChanged)
            _saved = Task.Run(Save);
        return true;
    }

    /// <summary>Durably marks the journal as an older copy.</summary>
    public void MarkOutdated(string reason) => _storage.WriteText(FileNames.Outdated, reason + "\n");

    /// <summary>Waits for a save under way. Nothing is written afterwards, because that could erase the next run.</summary>
    public void Close(bool saves)
    {
        if (saves)
            Save();
        lock (_saving)
            _isClosed = true;
    }

    private void Save()
    {
        try
        {
            if (_hasChanged)
                Write();
        }
        catch (StorageFullException)
        {
            _hasChanged = true; // the next save tries again, and the journal's own flush reports the full disk
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            _onFailed(failure);
        }
    }

    private void Write()
    {
        lock (_saving)
        {
            if (_isClosed)
                return;
            _hasChanged = false;
            var bytes = new byte[
                (2 * sizeof(uint)) + (_runs.Length * JournalPosition.Bytes) + (_peers.Length * PeerBytes)
            ];
            var writer = new WireWriter(bytes.AsSpan(sizeof(uint)));
            writer.WriteLength(_runs.Length);
            foreach (var run in _runs)
                run.Write(ref writer);
            for (var peer = 0; peer < _peers.Length; peer++)
            {
                if (Volatile.Read(ref _peers[peer]) is not { } kept)
                    continue;
                writer.WriteByte((byte)peer);
                SignedPosition.Write(ref writer, kept);
            }

            BinaryPrimitives.WriteUInt32LittleEndian(bytes, Crc32C.Of(bytes.AsSpan(sizeof(uint), writer.Position)));
            _storage.Replace(FileNames.Positions, bytes.AsSpan(0, sizeof(uint) + writer.Position)).Dispose();
        }
    }

    /// <summary>Fills <see cref="_peers"/>, and returns the runs.</summary>
    private List<JournalPosition> Read()
    {
        List<JournalPosition> runs = [];
        var bytes = _storage.ReadBytes(FileNames.Positions) ?? [];
        var reader = new WireReader(bytes);
        if (
            !reader.TryReadLength(out var checksum)
            || checksum != Crc32C.Of(bytes.AsSpan(sizeof(uint)))
            || !reader.TryReadLength(out var count)
        )
            return runs;
        while (runs.Count < count && JournalPosition.TryRead(ref reader, out var run))
            runs.Add(run);
        while (
            reader.TryReadByte(out var peer) && peer < _peers.Length && SignedPosition.TryRead(ref reader, out var kept)
        )
            _peers[peer] = kept;
        return runs;
    }
}

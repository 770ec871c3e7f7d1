namespace OrleansPbft.Storage;

/// <summary>
/// Owns the state databases of an <see cref="OfflineTask"/>, such as a disaster recovery: the databases of the stopped
/// replicas (the sources), opened read-only, and working databases in a temporary directory.
/// </summary>
internal sealed class RecoveryStorage : IDisposable
{
    private readonly DirectoryInfo _temporary = Directory.CreateTempSubdirectory("orleanspbft-state-");
    private readonly List<BufferedStateStorage> _storages = [];
    private readonly List<IStateStorage> _own = []; // the working databases, which are also in _storages

    /// <summary>Opens the state database in a replica's directory, read-only.</summary>
    public IStateStorage Add(IJournalStorage source) => Keep(source.CreateEngine(isReadOnly: true));

    /// <summary>
    /// Opens the damaged database that a replica set aside after copying its readable data into a new database. Returns
    /// null if the directory has no such database.
    /// </summary>
    public IStateStorage? AddOriginal(DirectoryStorage source) =>
        Directory.Exists(Path.Combine(source.Name, RocksEngine.OriginalName))
            ? Keep(new RocksEngine(source.Name, isReadOnly: true, RocksEngine.OriginalName))
            : null;

    public IStateStorage Create()
    {
        _own.Add(Keep(new DirectoryStorage(_temporary.CreateSubdirectory($"{_own.Count}").FullName).CreateEngine()));
        return _own[^1];
    }

    /// <summary>Returns a verified, writable copy of a state.</summary>
    /// <remarks>
    /// Each key range is taken from any source in which the range is intact, so the sources may be damaged in different
    /// places.
    /// </remarks>
    /// <exception cref="DamagedStateException">A range is damaged or missing in all sources.</exception>
    public StateSnapshot Assemble(StateSnapshot state)
    {
        IRowReader[] sources = [state.Rows, .. _storages.Select(static storage => storage.Current)];
        // A state in a working database came from a backup file, and was verified when it was copied.
        var isOwn = _own.Contains(state.Storage);
        return isOwn
            ? state
            : new StateStore(Create()).Import(state.Id, state.Header, state.Ranges, state.Ranges.Select(Find));

        (StateRange, List<Row>) Find(StateRange range)
        {
            foreach (var rows in sources.Select(source => range.Count == 0 ? [] : range.TryRead(source)))
            {
                if (range.Verify(rows) is { } verified)
                    return (verified, rows!);
            }

            throw new DamagedStateException($"It is in the {range}.");
        }
    }

    public void Dispose()
    {
        _storages.ForEach(static storage => storage.Dispose());
        _temporary.Delete(recursive: true);
    }

    private BufferedStateStorage Keep(IStorageEngine engine)
    {
        _storages.Add(new(engine));
        return _storages[^1];
    }
}

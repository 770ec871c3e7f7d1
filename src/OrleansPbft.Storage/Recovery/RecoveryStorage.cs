using OrleansPbft.Core;

namespace OrleansPbft.Storage;

/// <summary>The states of an offline task: its sources', read-only, and its own in a temporary directory.</summary>
internal sealed class RecoveryStorage : IDisposable
{
    private readonly DirectoryInfo _temporary = Directory.CreateTempSubdirectory("orleanspbft-state-");
    private readonly List<BufferedStateStorage> _storages = [];
    private readonly List<IStateStorage> _own = []; // some of those

    /// <summary>Opens the state of a member's directory.</summary>
    public IStateStorage Add(IJournalStorage source) => Keep(source.CreateEngine(isReadOnly: true));

    /// <summary>Opens what a member's directory had before a salvage that was never repaired; null if there is none.</summary>
    public IStateStorage? AddOriginal(DirectoryStorage source) =>
        Directory.Exists(Path.Combine(source.Name, RocksEngine.OriginalName))
            ? Keep(new RocksEngine(source.Name, isReadOnly: true, RocksEngine.OriginalName))
            : null;

    /// <summary>Makes an empty storage.</summary>
    public IStateStorage Create()
    {
        _own.Add(Keep(new DirectoryStorage(_temporary.CreateSubdirectory($"{_own.Count}").FullName).CreateEngine()));
        return _own[^1];
    }

    /// <summary>Returns a verified copy of a state, to go on from.</summary>
    /// <remarks>A range comes from any source that has it intact, so damage in different places does no harm.</remarks>
    /// <exception cref="DamagedStateException">None has.</exception>
    public StateSnapshot Assemble(StateSnapshot state)
    {
        IRowReader[] sources = [state.Rows, .. _storages.Select(static storage => storage.Current)];
        // A backup was verified when it was copied.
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

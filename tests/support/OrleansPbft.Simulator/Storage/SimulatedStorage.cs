using OrleansPbft.Node;
using OrleansPbft.Storage;

namespace OrleansPbft.Simulator.Storage;

/// <summary>A directory on a simulated disk. It keeps exactly what file systems promise, and
/// no more. Deterministic from a seed. Thread-safe.</summary>
/// <remarks>
/// In a crash, each unflushed write survives, is lost, or survives in part, independently of the others. The same holds
/// for each file name that was created, changed or removed since the directory was last flushed, except that names do
/// not survive in part. A crash can be set before or after any operation that changes something.
/// </remarks>
internal sealed class SimulatedStorage : IJournalStorage
{
    private readonly Lock _gate;
    private readonly Dictionary<string, SimulatedInode> _names;
    private readonly Dictionary<string, SimulatedInode> _durableNames;
    private readonly List<NameChange> _changes; // since the directory was last flushed, in order
    private readonly HashSet<string> _locks = [];
    private bool _isDown;

    /// <summary>Makes an empty directory.</summary>
    public SimulatedStorage(string name = "disk")
        : this(name, new(), [], [], []) { }

    private SimulatedStorage(
        string name,
        Lock gate,
        Dictionary<string, SimulatedInode> names,
        Dictionary<string, SimulatedInode> durableNames,
        List<NameChange> changes
    )
    {
        Name = name;
        _gate = gate;
        _names = names;
        _durableNames = durableNames;
        _changes = changes;
    }

    /// <inheritdoc/>
    public string Name { get; }

    /// <summary>How many operations have changed something or made it durable.</summary>
    public long Operations { get; private set; }

    /// <summary>
    /// The number of the operation, from 0, instead of which the machine crashes. By default it never does.
    /// </summary>
    public long CrashAt { get; set; } = long.MaxValue;

    /// <summary>True if the machine crashes right after that operation, not instead of it.</summary>
    public bool CrashesAfter { get; set; }

    /// <summary>The most bytes that all files may take together. Unlimited by default.</summary>
    public long MaxBytes { get; set; } = long.MaxValue;

    /// <summary>Makes the flush of some files fail. Their unflushed data is then lost, although it can still be
    /// read, and the next flush succeeds, as on Linux.</summary>
    public Func<string, bool> FailsFlushOf { get; set; } = static _ => false;

    /// <summary>Makes the deletion of some files fail. They stay.</summary>
    public Func<string, bool> FailsDeleteOf { get; set; } = static _ => false;

    /// <summary>The names of the files that were flushed, in order. An empty name stands for the directory.</summary>
    public List<string> Flushed { get; } = [];

    /// <summary>How many bytes were written to its files.</summary>
    public long BytesWritten { get; private set; }

    /// <summary>How many bytes all files take together.</summary>
    public long BytesUsed
    {
        get
        {
            lock (_gate)
                return _names.Values.Distinct().Sum(static inode => inode.Length);
        }
    }

    /// <inheritdoc/>
    public IReadOnlyList<string> List()
    {
        lock (_gate)
        {
            RequireUp();
            return
            [
                .. _names
                    .Keys.Where(static name => !name.Contains('/', StringComparison.Ordinal))
                    .Order(StringComparer.Ordinal),
            ];
        }
    }

    /// <inheritdoc/>
    public IJournalFile Create(string name) =>
        Change(() =>
        {
            var inode = new SimulatedInode();
            Apply(new(From: null, name, inode));
            return new SimulatedFile(this, inode, name);
        });

    /// <inheritdoc/>
    public IJournalFile Open(string name)
    {
        lock (_gate)
        {
            RequireUp();
            return new SimulatedFile(this, InodeOf(name), name);
        }
    }

    /// <inheritdoc/>
    public void Rename(string from, string to) =>
        Change(() =>
        {
            Apply(new(from, to, InodeOf(from)));
            return true;
        });

    /// <inheritdoc/>
    public void Delete(string name)
    {
        lock (_gate)
        {
            if (!_names.ContainsKey(name))
                return;
            if (FailsDeleteOf(name))
                throw new IOException($"Could not delete {Name}/{name}.");
        }

        Change(() =>
        {
            Apply(new(name, To: null, Inode: null));
            return true;
        });
    }

    /// <inheritdoc/>
    public void FlushDirectory() =>
        Change(() =>
        {
            Flushed.Add("");
            foreach (var change in _changes)
                change.ApplyTo(_durableNames);
            _changes.Clear();
            return true;
        });

    /// <inheritdoc/>
    public IJournalStorage Subdirectory(string name) => new Nested(this, name + "/");

    /// <inheritdoc/>
    public IStorageEngine CreateEngine(bool isReadOnly = false) => Engine = new(this, isReadOnly);

    /// <summary>The engine that was made last.</summary>
    public SimulatedEngine? Engine { get; private set; }

    /// <inheritdoc/>
    public IDisposable? TryLock(string name)
    {
        lock (_gate)
        {
            RequireUp();
            return _locks.Add(name) ? new HeldLock(this, name) : null;
        }
    }

    /// <summary>Forgets who holds which lock, as a network file system may.</summary>
    public void BreakLocks()
    {
        lock (_gate)
            _locks.Clear();
    }

    /// <summary>Makes another disk with the same files, all durable. This one stays usable.</summary>
    public SimulatedStorage Copy()
    {
        lock (_gate)
        {
            var copies = _names.ToDictionary(
                static file => file.Key,
                static file => file.Value.Copy(),
                StringComparer.Ordinal
            );
            return new(Name, new(), copies, new(copies, StringComparer.Ordinal), []) { MaxBytes = MaxBytes };
        }
    }

    /// <summary>Copies disks that are in use at one moment. Otherwise the later copies would show the earlier ones to be outdated.</summary>
    public static SimulatedStorage[] CopyAllDurable(SimulatedStorage[] disks)
    {
        if (disks is not [var first, .. var others])
            return [];
        lock (first._gate)
            return [first.CopyDurable(), .. CopyAllDurable(others)];
    }

    /// <summary>Makes another disk with only what is durable here. This one stays usable.</summary>
    public SimulatedStorage CopyDurable()
    {
        lock (_gate)
        {
            var copies = _durableNames.ToDictionary(
                static file => file.Key,
                static file => file.Value.AfterCrash(new(0), CrashOutcome.Lost),
                StringComparer.Ordinal
            );
            return new(Name, new(), copies, new(copies, StringComparer.Ordinal), []);
        }
    }

    /// <summary>Ends the process, but not the machine. The next process finds everything that was written,
    /// flushed or not. This object can no longer be used.</summary>
    public SimulatedStorage AfterKill()
    {
        lock (_gate)
        {
            _isDown = true;
            return new(Name, _gate, _names, _durableNames, _changes) { MaxBytes = MaxBytes };
        }
    }

    /// <summary>
    /// Cuts the machine's power, and returns the disk as it is afterwards. This object can no longer be used.
    /// </summary>
    /// <param name="random">
    /// Decides what happens to unflushed data if <paramref name="outcome"/> leaves it open.
    /// </param>
    /// <param name="outcome">What happens to unflushed data.</param>
    public SimulatedStorage AfterCrash(Prng random, CrashOutcome outcome = CrashOutcome.Torn)
    {
        ArgumentNullException.ThrowIfNull(random);
        if (outcome == CrashOutcome.Killed)
            return AfterKill();
        lock (_gate)
        {
            _isDown = true;
            var found = new Dictionary<string, SimulatedInode>(_durableNames, StringComparer.Ordinal);
            foreach (var change in _changes)
            {
                if (
                    outcome is CrashOutcome.Kept or CrashOutcome.NamesOnly
                    || (outcome == CrashOutcome.Torn && random.Chance(500))
                )
                    change.ApplyTo(found);
            }

            var inodes = new Dictionary<SimulatedInode, SimulatedInode>();
            foreach (var name in found.Keys.Order(StringComparer.Ordinal).ToList())
            {
                if (!inodes.TryGetValue(found[name], out var after))
                    inodes.Add(found[name], after = found[name].AfterCrash(random, outcome));
                found[name] = after;
            }

            return new(Name, new(), found, new(found, StringComparer.Ordinal), []) { MaxBytes = MaxBytes };
        }
    }

    /// <summary>The current contents of a file.</summary>
    public byte[] Contents(string name)
    {
        lock (_gate)
            return InodeOf(name).Read();
    }

    /// <summary>Changes the contents of a file on the disk, as if the disk were damaged.</summary>
    public void Damage(string name, Func<byte[], byte[]> change)
    {
        ArgumentNullException.ThrowIfNull(change);
        lock (_gate)
            InodeOf(name).Replace(change(InodeOf(name).Read()));
    }

    internal int Read(SimulatedInode inode, long offset, Span<byte> buffer)
    {
        lock (_gate)
        {
            RequireUp();
            return inode.Read(offset, buffer);
        }
    }

    internal long LengthOf(SimulatedInode inode)
    {
        lock (_gate)
            return inode.Length;
    }

    internal void Write(SimulatedInode inode, long offset, byte[] bytes) =>
        Change(() =>
        {
            var growth = Math.Max(0, offset + bytes.Length - inode.Length);
            if (growth > 0 && BytesUsed + growth > MaxBytes)
            {
                var room = (int)Math.Clamp(MaxBytes - BytesUsed + inode.Length - offset, 0, bytes.Length);
                inode.Write(offset, bytes[..room]); // only what fits
                throw new StorageFullException($"No space left on {Name}.");
            }

            inode.Write(offset, bytes);
            BytesWritten += bytes.Length;
            return true;
        });

    internal void Flush(SimulatedInode inode, string name) =>
        Change(() =>
        {
            Flushed.Add(name);
            if (FailsFlushOf(name))
            {
                inode.LoseUnflushed();
                throw new IOException($"Input/output error on {Name}/{name}.");
            }

            inode.Flush();
            return true;
        });

    private T Change<T>(Func<T> operation)
    {
        lock (_gate)
        {
            RequireUp();
            if (Operations >= CrashAt && !CrashesAfter)
                throw Crash();
            Operations++;
            var result = operation();
            if (Operations > CrashAt && CrashesAfter)
                throw Crash();
            return result;
        }
    }

    private SimulatedCrashException Crash()
    {
        _isDown = true;
        return new();
    }

    private void RequireUp()
    {
        if (_isDown)
            throw new SimulatedCrashException();
    }

    private SimulatedInode InodeOf(string name) =>
        _names.TryGetValue(name, out var inode)
            ? inode
            : throw new FileNotFoundException($"There is no file {Name}/{name}.");

    private void Apply(NameChange change)
    {
        change.ApplyTo(_names);
        _changes.Add(change);
    }

    /// <summary>One change of a file name. It survives a crash as a whole or not at all.</summary>
    private sealed record NameChange(string? From, string? To, SimulatedInode? Inode)
    {
        public void ApplyTo(Dictionary<string, SimulatedInode> names)
        {
            if (From is not null)
                names.Remove(From);
            if (To is not null)
                names[To] = Inode!;
        }
    }

    /// <summary>A subdirectory: the files whose names begin with a prefix.</summary>
    private sealed class Nested(SimulatedStorage disk, string prefix) : IJournalStorage
    {
        public string Name => $"{disk.Name}/{prefix[..^1]}";

        public IReadOnlyList<string> List()
        {
            lock (disk._gate)
            {
                disk.RequireUp();
                return
                [
                    .. disk
                        ._names.Keys.Where(name => name.StartsWith(prefix, StringComparison.Ordinal))
                        .Select(name => name[prefix.Length..])
                        .Order(StringComparer.Ordinal),
                ];
            }
        }

        public IJournalFile Create(string name) => disk.Create(prefix + name);

        public IJournalFile Open(string name) => disk.Open(prefix + name);

        public void Rename(string from, string to) => disk.Rename(prefix + from, prefix + to);

        public void Delete(string name) => disk.Delete(prefix + name);

        public void FlushDirectory() => disk.FlushDirectory();

        public IJournalStorage Subdirectory(string name) => disk.Subdirectory(prefix + name);

        public IStorageEngine CreateEngine(bool isReadOnly = false) => new SimulatedEngine(this, isReadOnly);

        public IDisposable? TryLock(string name) => disk.TryLock(prefix + name);
    }

    private sealed class HeldLock(SimulatedStorage storage, string name) : IDisposable
    {
        public void Dispose()
        {
            lock (storage._gate)
                storage._locks.Remove(name);
        }
    }
}

using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Ledger;

/// <summary>
/// An auditor's copy of a ledger. The files follow c2sp.org/tlog-tiles (docs/reference/ledger-format.md): a tile is a
/// block of up to 256 hashes or leaves, and a checkpoint is the log's signed size and root.
/// </summary>
/// <remarks>
/// Appended entries stay in memory until they match a root that a quorum has signed. The checkpoint file is written
/// last, so a crash leaves the previous checkpoint valid. Damage to the folder is reported as an
/// <see cref="IOException"/>, so that it is not mistaken for a forged receipt or ledger.
/// </remarks>
internal sealed class AuditFolder : MerkleLog
{
    private const string Entries = "entries";
    private const string Bodies = "bodies";
    private const string CheckpointFile = "checkpoint";
    private const string FirstFile = "first";
    private const int MaxCachedTiles = 64;

    private readonly string _root;
    private readonly Dictionary<(string Level, long Number), ArrayBufferWriter<byte>> _unsaved = [];
    private readonly Dictionary<(string Level, long Number), byte[]> _cached = [];
    private long _first; // the index of the first entry that was copied

    private AuditFolder(string root, ClusterInfo cluster, CertifiedCheckpoint? pinned)
    {
        _root = root;
        Cluster = cluster;
        Pinned = pinned;
        Size = pinned?.Note.Size ?? 0;
    }

    /// <summary>
    /// The cluster as it was when the audit began. Each later epoch is trusted because a quorum of the previous epoch
    /// has signed a certificate for it.
    /// </summary>
    public ClusterInfo Cluster { get; }

    /// <summary>
    /// The epoch of the <see cref="Pinned"/> checkpoint. Later checkpoints are verified from this epoch on, because the
    /// retired keys of earlier epochs may have been stolen.
    /// </summary>
    public ClusterInfo PinnedEpoch => Pinned?.Verify(Cluster).Epoch ?? Cluster;

    /// <summary>The newest checkpoint that was verified; null before the first one.</summary>
    public CertifiedCheckpoint? Pinned { get; private set; }

    /// <summary>The number of entries in the log, including appended entries that are not saved yet.</summary>
    public long Size { get; private set; }

    public string CheckpointPath => Path.Combine(_root, CheckpointFile);

    private string FirstPath => Path.Combine(_root, FirstFile);

    private string ArchivedCountPath => Path.Combine(_root, Bodies, "count");

    /// <summary>Opens the folder of an audit, and verifies its checkpoint.</summary>
    /// <param name="cluster">The cluster to trust if the audit is new; null if the audit must already exist.</param>
    /// <exception cref="InvalidDataException">The folder has no audit, and no cluster is given.</exception>
    /// <exception cref="IOException">The folder is damaged.</exception>
    public static async Task<AuditFolder> OpenAsync(string root, ClusterInfo? cluster, CancellationToken cancelled)
    {
        var (trusted, checkpoint) = (Path.Combine(root, "trusted.json"), Path.Combine(root, CheckpointFile));
        if (!File.Exists(checkpoint))
        {
            if (File.Exists(Path.Combine(root, FirstFile)))
                throw Damaged(root, $"{checkpoint} is missing.", ", or delete it to begin a new audit");
            if (cluster is null)
                throw new InvalidDataException($"{root} has no checkpoint. 'ledger audit' makes such a folder.");
            Write(trusted, Encoding.UTF8.GetBytes(cluster.ToJson()));
            return new(root, cluster, pinned: null);
        }

        cluster = await ClusterInfo.LoadAsync(trusted, cancelled);
        try
        {
            var folder = new AuditFolder(root, cluster, ReadCheckpoint(checkpoint));
            folder.Pinned!.Verify(cluster);
            folder._first =
                ReadNumber(folder.FirstPath) is { } first && first % TileWidth == 0 && first < folder.Size
                    ? first
                    : throw Damaged(root, $"{folder.FirstPath} does not contain the index at which the audit began.");
            return folder.GetRoot(folder.Size) == folder.Pinned.Note.Root
                ? folder
                : throw Damaged(root, "Its tiles do not lead to its root.");
        }
        catch (InvalidDataException wrong)
        {
            throw Damaged(root, $"{checkpoint} cannot be used. {wrong.Message}");
        }
    }

    /// <summary>Reads the checkpoint file of an audit folder with its epoch certificates, without verifying them.</summary>
    /// <exception cref="InvalidDataException">A file is malformed.</exception>
    public static CertifiedCheckpoint ReadCheckpoint(string path)
    {
        var note = LedgerCheckpoint.Parse(NoteEncoding.SplitLines(InputFile.ReadText(path, TextKind.Note)));
        var epochs = EpochsPathOf(Path.GetDirectoryName(path)!, note.Size);
        return new(note, CertifiedCheckpoint.DecodeEpochs(File.Exists(epochs) ? InputFile.ReadOwnBytes(epochs) : []));
    }

    /// <summary>
    /// Begins a new copy at <paramref name="first"/>, which must be the first entry of a tile. Fetches the subtree
    /// hashes that cover all earlier entries.
    /// </summary>
    public async Task BeginAtAsync(long first, LedgerClient ledger, CancellationToken cancelled)
    {
        _unsaved.Clear();
        for (var level = 1; level < Levels; level++)
        {
            var (number, width) = Math.DivRem(first >> (level * TileHeight), TileWidth);
            var tile = new ReadTiles(level, number * TileWidth * Digest.Bytes, (int)width * Digest.Bytes);
            if (width > 0)
                Edit($"{level}", number).Write((await ledger.ReadTilesAsync(tile, cancelled)).Span);
        }

        Size = _first = first;
    }

    /// <summary>Appends leaves in the format of a tlog-tiles entry bundle, in which each leaf has a length prefix.</summary>
    public void Append(ReadOnlySpan<byte> bundled)
    {
        for (; !bundled.IsEmpty; bundled = bundled[LedgerLeaf.BundledBytes..], Size++)
        {
            var leaf = bundled[LedgerLeaf.BundlePrefix.Length..LedgerLeaf.BundledBytes];
            Edit(Entries, Size / TileWidth).Write([.. LedgerLeaf.BundlePrefix, .. leaf]);
            AppendLeaf(Size, leaf);
        }
    }

    /// <summary>Saves the appended entries, and makes the checkpoint that covers them the <see cref="Pinned"/> checkpoint.</summary>
    public void Save(CertifiedCheckpoint checkpoint)
    {
        var before = Pinned?.Note.Size;
        string[] replaced = before is null
            ? []
            :
            [
                .. _unsaved.Keys.Select(key => PathOf(key.Level, key.Number, before.Value)),
                EpochsPathOf(_root, before.Value),
            ];
        foreach (var ((level, number), tile) in _unsaved)
            Write(PathOf(level, number, Size), tile.WrittenMemory);
        if (checkpoint.Epochs.Length > 0)
            Write(EpochsPathOf(_root, Size), checkpoint.EncodeEpochs());
        if (before is null)
            WriteNumber(FirstPath, _first);
        Write(CheckpointPath, Encoding.UTF8.GetBytes(checkpoint.Note.ToString()));
        Pinned = checkpoint;
        _unsaved.Clear();
        _cached.Clear();
        foreach (var path in replaced.Where(File.Exists))
        {
            File.Delete(path);
            if (Path.GetDirectoryName(path) is { } partials && !Directory.EnumerateFileSystemEntries(partials).Any())
                Directory.Delete(partials);
        }
    }

    /// <summary>
    /// Adds bodies to a <em>page</em>: the private file with the bodies of one tile's entries. Several threads may save
    /// different pages.
    /// </summary>
    /// <param name="bodies">By the entry's index. An empty body leaves the archived body of that entry as it is.</param>
    public void SaveBodies(long page, IEnumerable<(long Index, ReadOnlyMemory<byte> Body)> bodies)
    {
        var (path, archived) = (PagePathOf(page), ReadPage(page));
        foreach (var (index, body) in bodies.Where(static entry => !entry.Body.IsEmpty))
            archived[index] = body;
        if (archived.Count == 0)
            return;
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        FileSync.Replace(path, file => JsonSerializer.Serialize(file, archived, AuditJson.Default.Page));
    }

    /// <summary>Reads the index of the first entry whose body the audit has not yet tried to archive.</summary>
    /// <exception cref="InvalidDataException">The file is damaged.</exception>
    public long ReadArchivedCount() =>
        !File.Exists(ArchivedCountPath)
            ? 0
            : ReadNumber(ArchivedCountPath)
                ?? throw new InvalidDataException(
                    $"{ArchivedCountPath} is damaged. Delete it, to archive all bodies again."
                );

    public void SaveArchivedCount(long count) => WriteNumber(ArchivedCountPath, count);

    /// <summary>Checks every entry, hash and archived body against the pinned root.</summary>
    /// <remarks>
    /// <see cref="OpenAsync"/> has checked the tiles at the right edge of the tree. Every other tile is checked against
    /// its hash in the parent tile.
    /// </remarks>
    /// <exception cref="IOException">Something is damaged or missing.</exception>
    public void CheckAll(OfflineProgress progress, CancellationToken cancelled)
    {
        for (var level = Levels - 2; level >= 0; level--)
        {
            var shift = (level + 1) * TileHeight;
            for (var number = _first >> shift; number < Size >> shift; number++)
            {
                cancelled.ThrowIfCancellationRequested();
                if (HashRange(level, number * TileWidth, TileWidth) != ReadHash(level + 1, number))
                    throw Damaged(_root, $"{PathOf($"{level}", number, Size)} does not lead to its root.");
            }
        }

        var archived = ReadArchivedCount(); // an interrupted audit of 1.0.0-rc.4 may have left partial bodies beyond
        for (var first = _first; first < Size; first += TileWidth)
        {
            cancelled.ThrowIfCancellationRequested();
            progress.Show("checking the copy", first - _first, Size - _first);
            var page = ReadPage(first / TileWidth);
            for (var index = first; index < Math.Min(Size, first + TileWidth); index++)
            {
                var leaf = ReadLeaf(index);
                if (index < archived)
                    ReadBody(page, index, leaf);
            }
        }
    }

    /// <summary>Makes the receipt of an entry under the pinned checkpoint. Its body is there if it was archived.</summary>
    /// <exception cref="InvalidDataException">The folder does not have the entry.</exception>
    /// <exception cref="IOException">The folder is damaged.</exception>
    public Receipt GetReceipt(long index)
    {
        if (index < _first || index >= Size)
            throw new InvalidDataException(
                $"{_root} does not contain the entry {index}. It ends with entry {Size - 1}, and begins where its audit began."
            );
        var receipt = Prove(index);
        return receipt.WithBody(ReadBody(ReadPage(index / TileWidth), index, receipt.Leaf));
    }

    /// <summary>
    /// Verifies a receipt against the pinned checkpoint. The receipt of a later entry is verified with
    /// <see cref="PinnedEpoch"/> as the trusted epoch. A copied entry never ages, because the checkpoint was pinned while
    /// its keys were in use.
    /// </summary>
    /// <exception cref="InvalidDataException">The receipt is not valid.</exception>
    /// <exception cref="UsageException">The entry is older than the first entry of this audit.</exception>
    /// <exception cref="IOException">The folder is damaged.</exception>
    public VerifiedReceipt Verify(Receipt receipt, bool trustRetiredKeys = false)
    {
        if (receipt.Index >= Size || receipt.Checkpoint.Note.Origin != Pinned!.Note.Origin)
            return receipt.Verify(PinnedEpoch, trustRetiredKeys);
        if (receipt.Index < _first)
            throw new UsageException(
                $"The audit in {_root} began after entry {receipt.Index}, so it cannot check this receipt. Use --cluster."
            );
        var own = Prove(receipt.Index);
        return own.Leaf == receipt.Leaf
            ? own.WithBody(receipt.Body).Verify(Cluster, trustRetiredKeys: true)
            : throw new InvalidDataException($"The audited ledger has a different entry at {receipt.Index}.");
    }

    /// <summary>Verifies a checkpoint that the cluster has just signed, so that the audit never goes back to retired keys.</summary>
    /// <exception cref="InvalidDataException">It is not valid, or was signed before <see cref="PinnedEpoch"/>.</exception>
    public void RequireNoOlderEpoch(CertifiedCheckpoint signed)
    {
        var trusted = PinnedEpoch;
        var epoch = signed.Verify(trusted).Epoch.Epoch;
        if (epoch < trusted.Epoch)
            throw new InvalidDataException(
                $"The ledger was signed in epoch {epoch}, and this audit has reached epoch {trusted.Epoch}. Give the client the newest cluster file."
            );
    }

    protected override Digest ReadHash(int level, long index) =>
        new(Read($"{level}", index / TileWidth).Span.Slice((int)(index % TileWidth) * Digest.Bytes, Digest.Bytes));

    protected override void AppendHash(int level, in Digest hash)
    {
        var tile = Edit($"{level}", (((Size + 1) >> (level * TileHeight)) - 1) / TileWidth);
        hash.CopyTo(tile.GetSpan(Digest.Bytes));
        tile.Advance(Digest.Bytes);
    }

    private static IOException Damaged(string root, string problem, string otherRemedy = "") =>
        new($"The audit's folder {root} is damaged. {problem} Restore the folder from a copy{otherRemedy}.");

    /// <summary>Reads a non-negative number from a file; null if the file is missing or malformed.</summary>
    private static long? ReadNumber(string path) =>
        File.Exists(path)
        && long.TryParse(InputFile.ReadOwnBytes(path), CultureInfo.InvariantCulture, out var number)
        && number >= 0
            ? number
            : null;

    private static void WriteNumber(string path, long number) => Write(path, Encoding.UTF8.GetBytes($"{number}\n"));

    private static string EpochsPathOf(string root, long size) => Path.Combine(root, "epochs", $"{size}.json");

    private static void Write(string path, ReadOnlyMemory<byte> bytes)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        // These files have only hashes. They follow the rights of the folder, whose owner may publish it.
        FileSync.ReplacePublic(path, file => file.Write(bytes.Span));
    }

    /// <summary>Writes a number as groups of three digits, all but the last with an x: x001/x234/067.</summary>
    private static string PathOfNumber(long number)
    {
        var path = (number % 1000).ToString("000", CultureInfo.InvariantCulture);
        for (number /= 1000; number > 0; number /= 1000)
            path = Path.Combine((number % 1000).ToString("'x'000", CultureInfo.InvariantCulture), path);
        return path;
    }

    /// <summary>How many hashes or entries a tile has in a log of some size.</summary>
    private static int WidthOf(string level, long number, long size)
    {
        var count = level == Entries ? size : size >> (int.Parse(level, CultureInfo.InvariantCulture) * TileHeight);
        return (int)Math.Clamp(count - (number * TileWidth), 0, TileWidth);
    }

    /// <summary>Makes the receipt of an entry without its body, and checks it against the pinned root.</summary>
    private Receipt Prove(long index)
    {
        var (leaf, path) = (ReadLeaf(index), GetInclusionProof(index, Size));
        return ComputeRoot(leaf.Hash, index, Size, path) == Pinned!.Note.Root
            ? new(index, leaf, default, path, Pinned)
            : throw Damaged(_root, $"The hashes above entry {index} do not lead to its root.");
    }

    /// <summary>Reads a leaf, and checks it against its stored hash.</summary>
    private LedgerLeaf ReadLeaf(long index)
    {
        var (number, place) = Math.DivRem(index, TileWidth);
        var bundled = Read(Entries, number).Slice((int)place * LedgerLeaf.BundledBytes, LedgerLeaf.BundledBytes);
        var leaf = bundled[LedgerLeaf.BundlePrefix.Length..];
        if (!bundled.Span.StartsWith(LedgerLeaf.BundlePrefix) || HashLeaf(leaf.Span) != ReadHash(level: 0, index))
            throw Damaged(_root, $"Entry {index} in {PathOf(Entries, number, Size)} does not match its hash.");
        var reader = new WireReader(leaf);
        return LedgerLeaf.Read(ref reader);
    }

    /// <summary>
    /// Reads an entry's archived body, and checks it against the hash in the entry's leaf. Empty if the body is not
    /// archived.
    /// </summary>
    private ReadOnlyMemory<byte> ReadBody(Dictionary<long, ReadOnlyMemory<byte>> page, long index, in LedgerLeaf leaf)
    {
        if (page.TryGetValue(index, out var body))
            return Digest.Of(body.Span) == leaf.Body ? body : throw WrongBody(PagePathOf(index / TileWidth), index);
        var path = Path.Combine(_root, Bodies, PathOfNumber(index)); // 1.0.0-rc.4 writes a file for each body
        if (!File.Exists(path))
            return default;
        body = InputFile.ReadOwnBytes(path);
        return Digest.Of(body.Span) == leaf.Body ? body : throw WrongBody(path, index);
    }

    private IOException WrongBody(string path, long index) =>
        Damaged(_root, $"{path} does not have the call of entry {index}.", ", or delete that file");

    private Dictionary<long, ReadOnlyMemory<byte>> ReadPage(long page)
    {
        var path = PagePathOf(page);
        try
        {
            using var file = File.Exists(path) ? InputFile.Open(path) : null;
            return file is null
                ? []
                : JsonSerializer.Deserialize(file, AuditJson.Default.Page) ?? throw new JsonException();
        }
        catch (JsonException)
        {
            throw Damaged(_root, $"{path} is malformed.", ", or delete that file");
        }
    }

    private string PagePathOf(long page) => Path.Combine(_root, Bodies, $"{PathOfNumber(page)}.json");

    private string PathOf(string level, long number, long size)
    {
        var (path, width) = (Path.Combine(_root, "tile", level, PathOfNumber(number)), WidthOf(level, number, size));
        return width < TileWidth ? Path.Combine($"{path}.p", $"{width}") : path;
    }

    private ArrayBufferWriter<byte> Edit(string level, long number)
    {
        if (_unsaved.TryGetValue((level, number), out var tile))
            return tile;
        tile = new();
        tile.Write(Read(level, number).Span);
        return _unsaved[(level, number)] = tile;
    }

    private ReadOnlyMemory<byte> Read(string level, long number)
    {
        if (_unsaved.TryGetValue((level, number), out var unsaved))
            return unsaved.WrittenMemory;
        if (_cached.TryGetValue((level, number), out var bytes))
            return bytes;
        var size = Pinned?.Note.Size ?? 0;
        var (path, width) = (PathOf(level, number, size), WidthOf(level, number, size));
        bytes = width > 0 && File.Exists(path) ? InputFile.ReadOwnBytes(path) : [];
        if (bytes.Length != width * (level == Entries ? LedgerLeaf.BundledBytes : Digest.Bytes))
            throw Damaged(_root, $"{path} is missing, or has the wrong length.");
        if (_cached.Count == MaxCachedTiles)
            _cached.Clear();
        return _cached[(level, number)] = bytes;
    }
}

[JsonSerializable(typeof(Dictionary<long, ReadOnlyMemory<byte>>), TypeInfoPropertyName = "Page")]
internal sealed partial class AuditJson : JsonSerializerContext;

namespace OrleansPbft.Storage;

/// <summary>
/// A <em>backup file</em>: the replicated state at one checkpoint, with the certificates that prove the state. The file
/// is read and written as a stream (docs/reference/cluster-file.md#backups).
/// </summary>
/// <remarks>
/// The first line names the format. Frames of length (u32) ‖ bytes follow: the <see cref="BackupHead"/> as JSON, a
/// frame of id ‖ bytes for each chunk, and an empty frame at the end.
/// </remarks>
internal sealed class BackupFile : IDisposable
{
    /// <summary>Tells the operator what to do with the data of a local cluster, where a command needs that of members.</summary>
    public const string LocalClusterAdvice =
        "To restore a local cluster, give 'cluster recover' only its --backup and --out. To move it to a federation, see 'pbft docs pilot'.";

    private const string Title = "OrleansPbft backup ";
    private const int Version = 7;
    private const int VersionWithSilo = 8; // older builds would take the unknown property for damage
    private const int MaxFrameBytes = 128 << 20; // twice the limit for an operation's result, which the state may hold

    private readonly Stream _stream;
    private readonly ClusterFile? _cluster;
    private long _framedBytes;

    private BackupFile(Stream stream, bool isCertified)
    {
        _stream = stream;
        var line = new byte[MagicOf(Version).Length];
        var words = Encoding.ASCII.GetString(line, 0, stream.ReadAtLeast(line, line.Length, throwOnEndOfStream: false));
        if (!MagicOf(Version).SequenceEqual(line) && !MagicOf(VersionWithSilo).SequenceEqual(line))
            throw new InvalidDataException(
                words.StartsWith(Title, StringComparison.Ordinal)
                && int.TryParse(words.AsSpan(Title.Length), out var version)
                && version is not (Version or VersionWithSilo)
                    ? FormatVersions.DescribeOther("The backup", version, version < Version ? Version : VersionWithSilo)
                    : "The file is not an OrleansPbft backup."
            );
        var head = ReadHead();
        Signers = [.. head.State.Signatures.Keys];
        switch (head)
        {
            case { Cluster: { } content, Local: null }:
                _cluster = ClusterFile.Of(content, allowsUnsigned: !isCertified);
                if (FormatVersions.FindUnsupported(_cluster.Current.Options) is { } unsupported)
                    throw new InvalidDataException(unsupported);
                (ClusterId, Id) = (_cluster.Id, head.State.Read().Id);
                if (isCertified && (Id != _cluster.Start || Signers.Length > 0))
                    head.State.Verify(_cluster.Current);
                break;
            case { Cluster: null, Local: { } local }:
                (ClusterId, Id) = local.Verify(head.State, isCertified);
                Local = local;
                break;
            default:
                throw new InvalidDataException("The backup file's header must describe one cluster.");
        }

        State = new(ReadChunks());
        if (!State.Header.Encode().AsSpan().SequenceEqual(head.State.Header))
            throw new InvalidDataException("The backup file's state is not the one that was signed.");
    }

    /// <summary>
    /// The caller must compare this id with a trusted id, because anybody can create a valid backup file of a cluster
    /// of their own.
    /// </summary>
    public ClusterId ClusterId { get; }

    /// <summary>True for the backup of a local cluster, whose one process has made all signatures.</summary>
    public bool IsLocal => _cluster is null;

    /// <summary>Describes the cluster; null unless the backup <see cref="IsLocal"/>.</summary>
    public LocalClusterContent? Local { get; }

    /// <summary>The cluster file in the backup file.</summary>
    /// <exception cref="InvalidDataException">The backup <see cref="IsLocal"/>.</exception>
    public ClusterFile Cluster =>
        _cluster
        ?? throw new InvalidDataException(
            $"It is the backup of a local cluster, which has no members. {LocalClusterAdvice}"
        );

    public CheckpointId Id { get; }

    /// <summary>
    /// The names of the members whose replicas signed the checkpoint. May be empty for the initial state of an epoch,
    /// which the cluster file proves.
    /// </summary>
    public string[] Signers { get; }

    /// <summary>If set, shows how much of the file <see cref="State"/> has read.</summary>
    public OfflineProgress? Progress { get; set; }

    /// <summary>Reads and verifies the state's rows.</summary>
    public StateReader State { get; }

    /// <summary>Opens a file, and verifies everything but the state's rows.</summary>
    /// <param name="isCertified">
    /// False to accept the output of an offline disaster recovery, which nobody has signed yet.
    /// </param>
    /// <exception cref="InvalidDataException">The backup is damaged or forged, or has an unsupported version.</exception>
    public static BackupFile Open(string path, bool isCertified = true) => Open(File.OpenRead(path), isCertified);

    /// <inheritdoc cref="Open(string, bool)"/>
    /// <param name="stream">A file or a pipe, which the result owns.</param>
    public static BackupFile Open(Stream stream, bool isCertified = true)
    {
        try
        {
            return new(stream, isCertified);
        }
        catch
        {
            stream.Dispose();
            throw;
        }
    }

    /// <summary>Encodes a backup file, piece by piece.</summary>
    /// <param name="cluster">The cluster, up to the epoch of the state.</param>
    /// <param name="chunks">The result of <see cref="StateSnapshot.ReadAll"/>.</param>
    public static IEnumerable<ReadOnlyMemory<byte>> Encode(
        ClusterFile cluster,
        CertifiedState state,
        IEnumerable<Chunk> chunks
    ) => Encode(new(cluster.ToContent(), state), chunks);

    /// <inheritdoc cref="Encode(ClusterFile, CertifiedState, IEnumerable{Chunk})"/>
    public static IEnumerable<ReadOnlyMemory<byte>> Encode(BackupHead content, IEnumerable<Chunk> chunks)
    {
        var head = JsonSerializer.SerializeToUtf8Bytes(content, BackupJson.Default.BackupHead);
        yield return MagicOf(content.Local?.Silo is null ? Version : VersionWithSilo);
        yield return LengthOf(head.Length);
        yield return head;
        foreach (var chunk in chunks)
        {
            yield return StartOf(chunk);
            yield return chunk.Bytes;
        }

        yield return LengthOf(0);
    }

    /// <summary>Writes a state that nobody has signed to a new file.</summary>
    public static void Save(string path, ClusterFile cluster, StateSnapshot state) =>
        Save(path, new BackupHead(cluster.ToContent(), new(state.Sequence.Value, state.Header.Encode(), [])), state);

    /// <inheritdoc cref="Save(string, ClusterFile, StateSnapshot)"/>
    public static void Save(string path, BackupHead head, StateSnapshot state) => FileSync.Replace(path, file =>
        {
            foreach (var piece in Encode(head, state.ReadAll()))
                file.Write(piece.Span);
        });

    /// <summary>Copies the whole state into a storage.</summary>
    /// <exception cref="InvalidDataException">The backup is damaged.</exception>
    public StateSnapshot CopyTo(IStateStorage storage) => State.CopyTo(storage, Id);

    public void Dispose()
    {
        State.Dispose();
        _stream.Dispose();
    }

    private static byte[] MagicOf(int version) => Encoding.ASCII.GetBytes($"{Title}{version}\n");

    private static byte[] LengthOf(int bytes)
    {
        var length = new byte[sizeof(uint)];
        BinaryPrimitives.WriteInt32LittleEndian(length, bytes);
        return length;
    }

    private static byte[] StartOf(Chunk chunk)
    {
        var start = new byte[sizeof(uint) + ChunkId.EncodedBytes];
        var writer = new WireWriter(start);
        writer.WriteLength(ChunkId.EncodedBytes + chunk.Bytes.Length);
        chunk.Id.Write(ref writer);
        return start;
    }

    private static Chunk ChunkOf(byte[] frame)
    {
        var reader = new WireReader(frame);
        return ChunkId.TryRead(ref reader, out var id)
            ? new(id, frame.AsMemory(reader.Position))
            : throw new InvalidDataException("A chunk of the state is malformed.");
    }

    private BackupHead ReadHead()
    {
        try
        {
            return JsonSerializer.Deserialize(ReadFrame(), BackupJson.Default.BackupHead) ?? throw new JsonException();
        }
        catch (JsonException wrong)
        {
            throw new InvalidDataException("The backup file's header is malformed.", wrong);
        }
    }

    private IEnumerable<Chunk> ReadChunks()
    {
        while (ReadFrame() is { Length: > 0 } frame)
        {
            Progress?.Show("reading the state", _framedBytes, _stream.CanSeek ? _stream.Length : State.Header.Bytes);
            yield return ChunkOf(frame);
        }

        if (_stream.ReadByte() >= 0)
            throw new InvalidDataException("The backup file has trailing bytes.");
    }

    private byte[] ReadFrame()
    {
        Span<byte> length = stackalloc byte[sizeof(uint)];
        Fill(length);
        var left = _stream.CanSeek ? _stream.Length - _stream.Position : long.MaxValue;
        if (BinaryPrimitives.ReadUInt32LittleEndian(length) > Math.Min(MaxFrameBytes, left))
            throw Truncated();
        var frame = new byte[BinaryPrimitives.ReadInt32LittleEndian(length)];
        Fill(frame);
        return frame;

        void Fill(Span<byte> bytes)
        {
            if (_stream.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false) < bytes.Length)
                throw Truncated();
            _framedBytes += bytes.Length;
        }

        static InvalidDataException Truncated() => new("The backup file is truncated.");
    }
}

namespace OrleansPbft.Services;

/// <summary>
/// The ledger: the replicated service that records ordered operations in a Merkle log
/// (docs/internals/trust.md#the-ledger). It answers queries for entries, for inclusion proofs, and for the entries that
/// changed a key of the key-value store.
/// </summary>
/// <remarks>
/// All replicas give the same answers, except to <see cref="SignCheckpoint"/>. That command works only as an unordered
/// read, which each replica answers with its own signature.
/// </remarks>
/// <param name="names">The names of all services of the cluster, in their order.</param>
/// <param name="application">The application's services, which come first in <paramref name="names"/>.</param>
/// <param name="authority">The clients that may erase bodies.</param>
/// <param name="clients">The cluster's list of clients, if it has one.</param>
internal sealed class LedgerService(
    ProtocolOptions options,
    IReadOnlyList<string> names,
    IReplicatedService[] application,
    RoleAuthorityList authority,
    ClientRegister? clients = null
) : IStateMachine, ILedger, ICountedService
{
    /// <summary>
    /// How many bytes at the end of an encoded request seed the salts. That always includes the client's signature,
    /// even if the MACs for the largest cluster follow the signature.
    /// </summary>
    private const int SaltSourceBytes = 4096;

    /// <summary>
    /// The size above which the ledger keeps only the hash of an unprivileged operation, which is an operation that
    /// failed or needed no right to write. The reason for a refusal counts towards the size.
    /// </summary>
    private const int MaxUnprivilegedBytes = 1024;

    private const int MaxAbridgedReasonBytes = 256;

    private readonly byte[][] _names = [.. names.Select(Encoding.UTF8.GetBytes)];
    private readonly string[] _applicationNames = [.. names.Take(application.Length)];
    private readonly bool _hasGrains = application.Any(static service => service is IEndorsedService and ILedgerAccess);
    private LedgerStore _store = LedgerStore.Open(new())!;
    private byte[] _body = [];
    private ReadOnlyMemory<byte> _salts; // the salts for the remaining operations of the request
    private long _ownSteps; // the work of this request, except for the reads that _store counts

    public string Name => ILedger.TableName;

    public StateTable State => _store.State;

    /// <summary>
    /// The cluster's id and the key for signing the ledger's size and Merkle root. If null, the service refuses to
    /// sign.
    /// </summary>
    public (ClusterId Cluster, KeyPair Key)? Signer { get; set; }

    public long Retention { get; set; } = options.LedgerBytes;

    public LedgerRange Range => new(_store.First, _store.Count);

    /// <inheritdoc cref="LedgerStore.Size"/>
    public long Size => _store.Size;

    public int Steps => (int)Math.Min(int.MaxValue, _store.BytesVisited + _ownSteps);

    public bool WasLastPrivileged { get; private set; }

    public void BeginRequest()
    {
        _store.BeginRequest();
        _ownSteps = 0;
    }

    public bool Restore(StateTable state)
    {
        var store = LedgerStore.Open(state);
        _store = store ?? _store;
        return store is not null;
    }

    public bool DependsOnProgram(Request request)
    {
        try
        {
            return _hasGrains
                && request.Operations.All(operation =>
                    ServiceAddress.IsFor(operation.Span, application.Length)
                    && DependsOnProgram(LedgerCommand.Decode(operation.Span[1..]))
                );
        }
        catch (Exception malformed) when (!ReplicatedState.IsOfThisMachine(malformed))
        {
            return false; // executing the request reports the malformed operation
        }
    }

    /// <remarks>
    /// Derives a salt for each operation. The salts must be equal at all replicas, but unpredictable for outsiders. So
    /// they are the entry indexes, encrypted with an AES key that is a hash over the client's signature. One AES call
    /// for the whole request is much cheaper than a hash for each operation.
    /// </remarks>
    public long Begin(Request request)
    {
        var envelope = request.Envelope.Span;
        var counters = new byte[request.Operations.Length * LedgerBody.SaltBytes];
        for (var i = 0; i < request.Operations.Length; i++)
            BinaryPrimitives.WriteInt64LittleEndian(counters.AsSpan(i * LedgerBody.SaltBytes), _store.Count + i);
        using var aes = Aes.Create();
        aes.Key = SHA256.HashData(envelope[Math.Max(0, envelope.Length - SaltSourceBytes)..]);
        _salts = aes.EncryptEcb(counters, PaddingMode.None);
        return _store.Count;
    }

    public bool TryAppend(
        in OperationContext context,
        ReadOnlySpan<byte> operation,
        OperationResult result,
        bool isPrivileged
    )
    {
        _ownSteps += Work.OfLedgerEntry + ((operation.Length + result.Data.Length) / Work.RowBytesPerUnit);
        var place = ServiceAddress.Find(operation, names.Count);
        var service = place is null ? [] : _names[place.Value];
        operation = place is null ? operation : operation[1..];
        var isDone = result.Status == ExecutionStatus.Done;
        // The results of the ledger's own commands are not recorded. They can contain the bodies of other entries, and
        // such copies would survive an erasure.
        if (place == application.Length && isDone)
            result = result with { Data = default };

        var isAbridged = !isPrivileged && operation.Length + (isDone ? 0 : result.Data.Length) > MaxUnprivilegedBytes;
        if (isAbridged)
            operation = SHA256.HashData(operation);
        if (isAbridged && !isDone)
            result = result with { Data = result.Data[..Math.Min(result.Data.Length, MaxAbridgedReasonBytes)] };

        var length = LedgerBody.MinBytes + service.Length + operation.Length + result.Data.Length;
        if (!TryReserve(LedgerStore.EntryOverheadBytes + length, hasRights: isPrivileged || IsNamed(context.Client)))
            return false;
        if (_body.Length < length)
            _body = new byte[length];
        LedgerBody.Write(_body, _salts.Span, service, operation, result, isAbridged);
        _salts = _salts[LedgerBody.SaltBytes..];
        _store.Append(context, _body.AsSpan(0, length));
        if (isDone && SourceAt(place) is KeyValueStore { LastChangedKey: [_, ..] key })
            _store.AppendChange(key);
        return true;
    }

    /// <summary>Drops the oldest entries that exceed the retention.</summary>
    void IReplicatedService.EndBatch() => _store.Prune(Retention);

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        var command = Decode(operation);
        // This read shares its request with other operations, so its result would be kept in the state. The status
        // makes the client send the read again, and finally alone.
        if (DependsOnProgram(command))
            throw new NotExecutedException();
        WasLastPrivileged = command is EraseBody;
        if (command is not EraseBody erase)
        {
            Read(command, context.Client, result);
            return;
        }

        RequireErasable(erase.Index, context.Client);
        _store.Erase(erase.Index);
    }

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) =>
        Query(operation, client: default, result);

    public void Query(ReadOnlySpan<byte> operation, ClientId client, IBufferWriter<byte> result)
    {
        var command = Decode(operation);
        if (command is SignCheckpoint sign)
            Sign(Retained(sign.Index), result);
        else
            Read(command, client, result);
    }

    /// <summary>Runs a read for this replica's operator, to whom no access rule applies. Call this only between requests.</summary>
    /// <exception cref="OperationRejectedException">The command is invalid, or asks for data that is not retained.</exception>
    public byte[] Inspect(ReadOnlySpan<byte> operation)
    {
        using var culture = CommonCulture.Enter();
        var result = new ArrayBufferWriter<byte>();
        BeginRequest();
        Read(Decode(operation), reader: null, result);
        return result.WrittenSpan.ToArray();
    }

    private static void Require(bool holds, string code, params object?[] arguments)
    {
        if (!holds)
            throw BuiltInError.Reject(code, arguments);
    }

    /// <summary>
    /// Returns true for the record of a successful erasure. Every client may read such a record, and nobody can erase
    /// it.
    /// </summary>
    private static bool IsErasure(LedgerBody call) =>
        call is { Service: ILedger.ServiceName, Result.Status: ExecutionStatus.Done, IsAbridged: false }
        && LedgerCommand.Decode(call.Operation.Span) is EraseBody;

    private void RequireErasable(long index, ClientId eraser)
    {
        var rules = new ErasureRules(authority, application.OfType<IDomainSource>().FirstOrDefault(), clients);
        rules.RequireAuthority(eraser);
        if (Existing(index) < _store.First || _store.ReadBody(index) is not [_, ..] body)
            return; // nobody can read what is left of this entry
        var call = LedgerBody.Read(body);
        Require(!IsErasure(call), "entry-is-erasure");
        var leaf = new WireReader(_store.ReadLeaf(index));
        var source = application.ElementAtOrDefault(IndexOfService(call.Service)) as IDomainSource;
        rules.RequireErasable(eraser, LedgerLeaf.Read(ref leaf).Client, call, source);
    }

    /// <summary>
    /// Charges a new entry to the allowance, a byte budget for calls that any stranger can make: operations that fail
    /// or need no right to write, from clients that the application has not registered under a name. Returns false if
    /// the allowance is used up, in which case the operation is not recorded.
    /// </summary>
    /// <remarks>
    /// <para>The oldest entries are dropped when the ledger exceeds its size limit (<see cref="Retention"/>). The
    /// allowance keeps strangers from pushing real entries out that way. The allowance is a quarter of the limit, and
    /// every other entry refills it by half of that entry's size. So consecutive entries can exceed the limit only if
    /// the other entries among them take more than half of the limit.</para>
    /// <para>All strangers share one allowance, because anybody can create new keys. Time does not refill the
    /// allowance, because a patient client could then displace the whole ledger of a quiet cluster.</para>
    /// </remarks>
    private bool TryReserve(int bytes, bool hasRights)
    {
        if (!hasRights && _store.UsedAllowance + bytes > Retention / 4)
            return false;
        _store.UsedAllowance = hasRights
            ? Math.Max(0, _store.UsedAllowance - (bytes / 2))
            : _store.UsedAllowance + bytes;
        return true;
    }

    private bool DependsOnProgram(LedgerCommand command) => _hasGrains && command is ReadEntry;

    private bool IsNamed(ClientId client) => application.OfType<ILedgerAccess>().Any(source => source.IsNamed(client));

    private int RoomIn(IBufferWriter<byte> result) =>
        (result as OperationResultsBuilder)?.Remaining ?? options.MaxResultBytes;

    private ILedgerAccess? SourceAt(int? place) =>
        place is >= 0 and var at && at < application.Length ? application[at] as ILedgerAccess : null;

    private int IndexOfService(string service) => Array.IndexOf(_applicationNames, service);

    private LedgerCommand Decode(ReadOnlySpan<byte> operation)
    {
        if (Steps >= Work.OfCommandsInRequest)
            throw new NotExecutedException();
        _ownSteps += Work.OfLedgerCommand + operation.Length;
        return LedgerCommand.Decode(operation);
    }

    // These error messages omit the ledger's current size. The size changes under load, so the replicas' replies to a
    // read would not match.
    private long Existing(long index) =>
        index >= 0 && index < _store.Count ? index : throw BuiltInError.Reject("entry-unknown", index);

    private long Retained(long index) =>
        Existing(index) >= _store.First ? index : throw BuiltInError.Reject("entry-not-retained", index);

    private void Read(LedgerCommand command, ClientId? reader, IBufferWriter<byte> result)
    {
        Action answer = command switch
        {
            ReadLedgerRange => () => Write(Range, LedgerJson.Default.LedgerRange),
            ReadTiles tiles => () => WriteTiles(tiles, result),
            ReadEntry entry => () => WriteEntry(Retained(entry.Index), entry.Offset, reader, result),
            FindEntry call => () => Write(_store.Find(call), LedgerJson.Default.NullableInt64),
            ReadHistory history => () => Write(Find(history), LedgerJson.Default.HistoryPage),
            EraseBody => throw BuiltInError.Reject("erasure-not-read-only"),
            SignCheckpoint => throw BuiltInError.Reject("signature-not-ordered"),
        };
        answer();

        void Write<T>(T value, JsonTypeInfo<T> type) => result.Write(JsonSerializer.SerializeToUtf8Bytes(value, type));
    }

    private void WriteTiles(ReadTiles tiles, IBufferWriter<byte> result)
    {
        Require(tiles is { Level: null or (>= 0 and < MerkleLog.Levels), Length: > 0 }, "tiles-invalid");
        var stream = tiles.Level is { } level ? _store.Hashes(level) : _store.Leaves;
        Require(tiles.Offset >= stream.Start, "tiles-not-retained");
        Require(tiles.Length <= stream.Length - tiles.Offset, "tiles-unknown");
        var length = Math.Clamp(RoomIn(result), 1, tiles.Length);
        stream.Read(tiles.Offset, result.GetSpan(length)[..length]);
        result.Advance(length);
    }

    private void WriteEntry(long index, int offset, ClientId? reader, IBufferWriter<byte> result)
    {
        Require(offset >= 0, "offset-negative");
        var (leaf, body) = (_store.ReadLeaf(index), _store.ReadBody(index));
        var isShown = body.Length == 0 || reader is not { } client || MayRead(client, index, leaf, body);
        var rest = body.AsSpan(isShown ? Math.Min(offset, body.Length) : body.Length);
        var length = Math.Min(rest.Length, Math.Max(1, RoomIn(result) - EntryPart.HeadBytes));
        var writer = new WireWriter(result.GetSpan(EntryPart.HeadBytes + length));
        writer.WriteBytes(leaf);
        writer.WriteInt64(isShown ? body.Length : EntryPart.Withheld);
        writer.WriteBytes(rest[..length]);
        result.Advance(writer.Position);
    }

    private bool MayRead(ClientId client, long index, byte[] leaf, byte[] body)
    {
        var reader = new WireReader(leaf);
        var (sequence, time, caller, _) = LedgerLeaf.Read(ref reader);
        var call = LedgerBody.Read(body);
        if (SourceAt(IndexOfService(call.Service)) is not { } source)
            return caller == client || IsErasure(call);
        // Without grains, the result of this read is stored, and must not depend on a further row's steps.
        var position = _hasGrains ? _store.ReadPosition(index) : 0;
        return source.MayRead(client, new(call.Operation, caller, sequence, position, time, call.Result));
    }

    private HistoryPage Find(ReadHistory history)
    {
        Require(history.Limit is >= 1 and <= ReadHistory.MaxLimit, "page-limit-invalid", ReadHistory.MaxLimit);
        Require(application.OfType<KeyValueStore>().Any(), "no-key-value-store");
        return _store.FindChanges(Encoding.UTF8.GetBytes(history.Key), history, Work.OfCommandsInRequest);
    }

    /// <remarks>
    /// Signing needs no further agreement. Every executed entry has committed, so all correct replicas compute the same
    /// root for the same ledger size.
    /// </remarks>
    private void Sign(long index, IBufferWriter<byte> result)
    {
        var (cluster, key) = Signer ?? throw BuiltInError.Reject("no-signing-key");
        var computed = _store.NodesComputed;
        var path = _store.GetInclusionProof(index, size: index + 1);
        var root = MerkleLog.ComputeRoot(MerkleLog.HashLeaf(_store.ReadLeaf(index)), index, index + 1, path)!.Value;
        _ownSteps += Work.OfLedgerSignature + (Work.OfMerkleNode * (_store.NodesComputed - computed + path.Length));
        var writer = new WireWriter(result.GetSpan(EnvelopeEncoding.SignatureBytes + (path.Length * Digest.Bytes)));
        writer.WriteBytes(new LedgerCheckpoint(LedgerCheckpoint.OriginOf(cluster), index + 1, root).Sign(key));
        foreach (var hash in path)
            writer.WriteDigest(hash);
        result.Advance(writer.Position);
    }
}

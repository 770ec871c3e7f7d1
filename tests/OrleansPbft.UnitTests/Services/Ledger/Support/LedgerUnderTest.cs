using System.Buffers;
using System.Collections.Immutable;
using System.Text.Json;
using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Tests;

namespace OrleansPbft.Services.Tests.Ledger;

/// <summary>
/// A replicated state with a key-value store, a <see cref="PrivateLog"/> and a ledger, without a protocol.
/// </summary>
internal sealed class LedgerUnderTest
{
    public static readonly string[] Names = [nameof(KeyValueStore), nameof(PrivateLog), ILedger.ServiceName];

    public static readonly ProtocolOptions Options = new() { Cluster = new(4), LedgerMiB = 64 };

    /// <summary>The client that calls and reads, unless a test names another.</summary>
    public static readonly ClientId Alice = TestMembers.Key("a/client").PublicKey.ClientId;

    public static readonly ClientId Stranger = Make.Client(2);
    public static readonly ClientId Authority = Make.Client(3);

    private readonly ProtocolOptions _options;
    private readonly RoleAuthorityList _authority;
    private Dictionary<ClientId, long> _numbers = [];

    public LedgerUnderTest(ProtocolOptions? options = null, bool hasAuthority = true)
        : this(options ?? Options, hasAuthority ? [Authority] : [], new(), ReplicatedState.DefaultCacheBytes) { }

    private LedgerUnderTest(ProtocolOptions options, RoleAuthorityList authority, TestStorage storage, long cacheBytes)
    {
        (_options, _authority, Storage) = (options, authority, storage);
        IReplicatedService[] application = [new KeyValueStore(), new PrivateLog()];
        Service = new(options, Names, application, authority);
        State = new(options, new(42), storage, cacheBytes, [.. application, Service]);
    }

    public TestStorage Storage { get; }

    public LedgerService Service { get; }

    public ReplicatedState State { get; }

    /// <summary>The expected contents of the ledger, derived from the replies.</summary>
    public LedgerModel Model { get; private init; } = new();

    /// <summary>A copy of its ledger, without the access rules.</summary>
    public LedgerStore Store => LedgerStore.Open(Service.State.Copy())!;

    /// <summary>Founds a cluster with these services, whose members are named by letters.</summary>
    public static ClusterFile Found(string members = "abcd", int ledgerMiB = 64) =>
        TestMembers.Found(
            [.. members.Select(static name => $"{name}")],
            new() { Cluster = new(members.Length), LedgerMiB = ledgerMiB },
            service: string.Join(',', Names[..^1])
        );

    public static ReadOnlyMemory<byte> ForStore(byte[] operation) => ServiceAddress.Add(operation, 0, Names.Length);

    public static ReadOnlyMemory<byte> Put(string key, int bytes = 1) =>
        ForStore(KeyValueOperation.Put(key, Enumerable.Repeat((byte)'v', bytes).ToArray()));

    public static ReadOnlyMemory<byte> ForPrivateLog(string text) =>
        ServiceAddress.Add(Make.Bytes(text), 1, Names.Length);

    /// <summary>An operation that succeeds although it is longer than any value that the store allows.</summary>
    public static ReadOnlyMemory<byte> LongCall(int bytes) =>
        ForPrivateLog(string.Join(' ', Enumerable.Repeat(new string('v', 9999), bytes / 10_000)));

    public static ReadOnlyMemory<byte> ForLedger(LedgerCommand command) => ForLedger(command.Encode());

    public static ReadOnlyMemory<byte> ForLedger(byte[] operation) => ServiceAddress.Add(operation, 2, Names.Length);

    public static ImmutableArray<OperationResult> Decode(ReadOnlyMemory<byte> encoding)
    {
        Assert.True(OperationResults.TryRead(encoding, out var results));
        return results;
    }

    public static ReadOnlyMemory<byte> AssertDone(OperationResult result)
    {
        Assert.True(result.Status == OrleansPbft.ExecutionStatus.Done, result.ToString());
        return result.Data;
    }

    public static void AssertRejected(string reason, OperationResult result)
    {
        Assert.Equal(OrleansPbft.ExecutionStatus.Rejected, result.Status);
        Assert.Contains(reason, result.ToString(), StringComparison.Ordinal);
    }

    /// <summary>Makes another replica of its state, with nothing in its caches. Both have the same model.</summary>
    public LedgerUnderTest Restart(ProtocolOptions? options = null, long cacheBytes = ReplicatedState.DefaultCacheBytes)
    {
        var next = new LedgerUnderTest(options ?? _options, _authority, Storage, cacheBytes)
        {
            Model = Model,
            _numbers = new(_numbers),
        };
        Assert.True(next.State.Restore(State.TakeSnapshot()));
        return next;
    }

    public Request NextRequest(ClientId client, params ReadOnlyMemory<byte>[] operations)
    {
        var number = _numbers[client] = _numbers.GetValueOrDefault(client) + 1;
        return new(new(client, Make.Session(), number), [.. operations], Make.Bytes($"{client} {number}"));
    }

    /// <summary>Executes a batch, and returns the results of each request; null if the state is lost.</summary>
    public byte[][]? TryExecute(params Request[] requests)
    {
        var output = new EffectBuffer();
        return State.Execute(State.LastExecuted.Next, Make.Batch(Make.Noon, requests), View.Initial, new(0), output)
            ? [.. output.Effects.ToArray().Select(static effect => effect.ReplyMessage.Results.ToArray())]
            : null;
    }

    /// <summary>Executes a batch of new requests, and adds them to the model.</summary>
    public byte[][] Execute(params Request[] requests)
    {
        var replies = TryExecute(requests)!;
        Assert.Equal(requests.Length, replies.Length);
        foreach (var (request, results) in requests.Zip(replies.Select(static reply => Decode(reply))))
        {
            var begun = results.Count(static result => result.Status != ExecutionStatus.NotExecuted);
            Assert.Equal(
                request.Operations.Select((_, index) => index < begun ? Model.Count + index : (long?)null),
                results.Select(static result => result.LedgerIndex)
            );
            Model.Add(
                new(request.Id, request.Operations[..begun], request.Envelope),
                results[..begun],
                State.LastExecuted,
                State.LastTimestamp
            );
        }

        return replies;
    }

    public ImmutableArray<OperationResult> Submit(ClientId client, params ReadOnlyMemory<byte>[] operations) =>
        Decode(Execute(NextRequest(client, operations))[0]);

    public ImmutableArray<OperationResult> Submit(params ReadOnlyMemory<byte>[] operations) =>
        Submit(Alice, operations);

    /// <summary>Puts the keys "key 0", "key 1" and so on, in batches of 100.</summary>
    public LedgerUnderTest Fill(int entries, int valueBytes = 1)
    {
        foreach (var batch in Enumerable.Range(Model.Count, entries).Chunk(100))
            Submit([.. batch.Select(i => Put($"key {i}", valueBytes))]);
        return this;
    }

    public OperationResult Erase(long index) => Submit(Authority, ForLedger(new EraseBody(index)))[0];

    /// <summary>Answers a read; null if the state is lost.</summary>
    public byte[]? Query(ClientId reader, IEnumerable<LedgerCommand> commands, out long work) =>
        State.Query(new(reader, 1, [.. commands.Select(ForLedger)], Make.Bytes("read")), out work);

    public OperationResult Ask(LedgerCommand command, ClientId? reader = null) =>
        Decode(Query(reader ?? Alice, [command], out _))[0];

    public EntryPart ReadEntry(long index, int offset = 0, ClientId? reader = null) =>
        EntryPart.Read(AssertDone(Ask(new ReadEntry(index, offset), reader)));

    /// <summary>Reads a body, part by part.</summary>
    public byte[] ReadBody(long index, ClientId? reader = null)
    {
        List<byte> body = [];
        while (true)
        {
            var entry = ReadEntry(index, body.Count, reader);
            body.AddRange(entry.Part.Span);
            if (body.Count >= entry.BodyBytes)
                return [.. body];
        }
    }

    /// <summary>Reads all pages of a history.</summary>
    public List<HistoryPage> ReadPages(ReadHistory query)
    {
        List<HistoryPage> pages = [];
        for (long? next = query.Before; next is { } before; next = pages[^1].Next)
        {
            var answer = AssertDone(Ask(query with { Before = before }));
            pages.Add(JsonSerializer.Deserialize(answer.Span, LedgerJson.Default.HistoryPage)!);
            Assert.False(pages[^1].Next >= before, "A page must make progress.");
        }

        return pages;
    }

    public long[] ReadHistory(string key) =>
        [.. ReadPages(new(key, long.MaxValue, Limit: 100)).SelectMany(static page => page.Indexes)];

    /// <summary>Makes a receipt that some replicas of a file's last epoch sign, by default the first quorum.</summary>
    /// <param name="file">The cluster.</param>
    /// <param name="index">The entry.</param>
    /// <param name="size">The size of the checkpoint; by default it ends with the entry.</param>
    /// <param name="signers">The replicas.</param>
    public Receipt ReceiptOf(ClusterFile file, long index, long? size = null, int[]? signers = null)
    {
        var (store, members) = (Store, file.Current.Membership);
        var note = new LedgerCheckpoint(
            LedgerCheckpoint.OriginOf(file.Id),
            size ?? index + 1,
            store.GetRoot(size ?? index + 1)
        );
        foreach (var key in (signers ?? Enumerable.Range(0, members.Cluster.Quorum)).Select(i => members.Replicas[i]))
            note = note.TryAdd(key, note.Sign(TestMembers.PairOf(key)))!;
        return new(
            index,
            ReadEntry(index).Leaf,
            store.ReadBody(index),
            store.GetInclusionProof(index, note.Size),
            new(note, [.. file.Certificates])
        );
    }
}

/// <summary>A stateless service that accepts every operation. Only <see cref="PermittedReader"/> may read.</summary>
internal sealed class PrivateLog : IStateMachine, ILedgerAccess
{
    public static readonly ClientId PermittedReader = Make.Client(4);

    public string Name => nameof(PrivateLog);

    public StateTable State { get; } = new();

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result) { }

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) =>
        throw new OperationRejectedException("A diary has no queries.");

    public bool Restore(StateTable state) => state.Count == 0;

    public bool MayRead(ClientId reader, RecordedCall call) => reader == call.Client || reader == PermittedReader;
}

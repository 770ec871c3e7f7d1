using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Storage.Tests;
using OrleansPbft.Tests;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Fuzzing;

/// <summary>
/// Fuzzes receipts and ledger operations. A receipt must cause an <see cref="InvalidDataException"/>, or be fit for
/// display. An operation must succeed or be rejected, and never fail.
/// </summary>
/// <remarks>An input is its <see cref="Form"/> (u8) ‖ the bytes.</remarks>
internal sealed class ReceiptTarget : ITarget
{
    private const int Entries = 300; // more than a tile

    private static readonly ClientId Authority = new(1);

    private readonly ClusterFile _file = Found(["a"]).After(1);
    private readonly ClusterInfo[] _trusted;
    private readonly byte[][] _parts;
    private readonly ReplicatedState _state;
    private readonly StateSnapshot _filled;

    public ReceiptTarget()
    {
        _trusted = [new(_file.Founding), new(_file)];
        _parts = PartsOf(epochs: []);

        var options = new ProtocolOptions { Cluster = new(1), LedgerMiB = 1 };
        var store = new KeyValueStore();
        var ledger = new LedgerService(options, [nameof(KeyValueStore), ILedger.ServiceName], [store], [Authority])
        {
            Signer = (_file.Id, Key("a/voting")),
        };
        _state = new(options, _file.Id, store, ledger);
        var puts = Enumerable
            .Range(0, Entries)
            .Select(static i => ServiceAddress.Add(KeyValueOperation.Put($"{i % 10}", [1]), 0, 2));
        var requests = puts.Chunk(10).Select(static (some, i) => Make.Request(session: 1, i + 1, some));
        _state.Execute(new(1), BatchEncoding.Encode(Make.Noon, [.. requests]), default, default, new());
        Assert.Equal(Entries, ledger.Range.Count);
        _filled = _state.TakeSnapshot();
    }

    private enum Form : byte
    {
        /// <summary>The text of a receipt, which is not repaired.</summary>
        Text,

        /// <summary>
        /// The decoded parts of a receipt (body, leaf, epochs and remaining lines), with separators between them.
        /// Missing parts are taken from a valid receipt.
        /// </summary>
        Parts,

        Operation,
    }

    // An answer of the ledger may have MaxResultBytes, however short the question is.
    public AllocationLimit Limit => new(Fixed: 256 << 10, PerByte: 128);

    public IEnumerable<string> Tokens => ["null", "-", "\"\"", "\\ud800", "2147483647", "9223372036854775807", "\r\n"];

    private static ReadOnlySpan<byte> Separator => "\npart\n"u8;

    public IEnumerable<byte[]> Seeds()
    {
        LedgerCommand[] commands =
        [
            new ReadLedgerRange(),
            new ReadTiles(0, 32, 64),
            new ReadTiles(null, 1, 100),
            new ReadEntry(12, 0),
            new FindEntry(1, 1),
            new ReadHistory("1", 100, 5),
            new EraseBody(12),
            new SignCheckpoint(270),
        ];
        var store = new ReplicatedState(new() { Cluster = new(1) }, default, new KeyValueStore());
        byte[][] operations =
        [
            KeyValueOperation.Put("a", [1], ifVersion: 0),
            KeyValueOperation.Range("", after: "0"),
            KeyValueOperation.Increment("b"),
        ];
        byte[][] parts =
        [
            .. operations.Select(operation =>
            {
                OperationResults.TryRead(store.RunBuiltIn(operation, default, isRead: false), out var results);
                return BodyOf(nameof(KeyValueStore), operation, results[0]);
            }),
            BodyOf(
                GrainCall.Service,
                """{"grain":"A","key":"k","call":"C","args":[1]}"""u8,
                new(default, "2"u8.ToArray())
            ),
            [.. _parts[0], .. Separator, .. _parts[1]],
            Join(_parts),
            Join(PartsOf([.. _file.Certificates])),
        ];
        return
        [
            [(byte)Form.Text, .. Encoding.UTF8.GetBytes(ToText(Join(_parts)))],
            .. parts.Select(static joined => (byte[])[(byte)Form.Parts, .. joined]),
            .. commands.Select(static command => (byte[])[(byte)Form.Operation, .. command.Encode()]),
        ];
    }

    public TestCase Prepare(byte[] input)
    {
        var (form, bytes) = input is [var first, .. var rest] ? ((Form)(first % 3), rest) : (Form.Text, []);
        if (form == Form.Operation)
        {
            Assert.True(_state.Restore(_filled));
            var operation = ServiceAddress.Add(bytes, 1, 2);
            return new(bytes.Length, () => IsDone(operation, isRead: true) | IsDone(operation, isRead: false));
        }

        var text = form == Form.Text ? Encoding.UTF8.GetString(bytes) : Sign(ToText(bytes));
        return new(text.Length, () => IsProven(text, _trusted[0]) & IsProven(text, _trusted[1]));
    }

    private bool IsDone(ReadOnlyMemory<byte> operation, bool isRead)
    {
        _state.OnOperationFailed = static (_, _, failure) => Assert.IsType<OperationRejectedException>(failure);
        var context = new OperationContext(Authority, Make.Noon, new(2), Position: 0, Seed: 0, FormatVersions.Newest);
        Assert.True(OperationResults.TryRead(_state.RunBuiltIn(operation.Span, context, isRead), out var results));
        return results[0].Status == ExecutionStatus.Done;
    }

    private static bool IsProven(string text, ClusterInfo trusted)
    {
        VerifiedReceipt receipt;
        try
        {
            receipt = Receipt.Verify(text, trusted);
        }
        catch (InvalidDataException)
        {
            return false;
        }

        Assert.NotEmpty(receipt.ToString());
        return true;
    }

    /// <summary>Puts the parts together, and repairs the digest of the body in the leaf.</summary>
    private string ToText(byte[] input)
    {
        var given = Repair.Split(input, Separator);
        byte[][] parts = [.. given, .. _parts.Skip(given.Count)];
        var (body, leaf) = (parts[0], parts[1].ToArray());
        if (leaf.Length >= Digest.Bytes && Repair.IsWanted(leaf.AsSpan(^Digest.Bytes)))
            Digest.Of(body).CopyTo(leaf.AsSpan(^Digest.Bytes));
        var extra = Convert.ToBase64String([.. leaf, .. BitConverter.GetBytes(body.Length), .. body, .. parts[2]]);
        return $"c2sp.org/tlog-proof@v1\nextra {extra}\n{Encoding.UTF8.GetString(parts[3])}";
    }

    /// <summary>Lets the member sign the root to which the proof leads, unless the receipt has it.</summary>
    private static string Sign(string text)
    {
        Receipt old;
        try
        {
            old = Receipt.Parse(text);
        }
        catch (InvalidDataException)
        {
            return text; // the decoder must refuse it, too
        }

        var note = old.Checkpoint.Note;
        if (MerkleLog.ComputeRoot(old.Leaf.Hash, old.Index, note.Size, old.Path) is not { } root || root == note.Root)
            return text;
        var signed = old.Checkpoint with { Note = Sign(new LedgerCheckpoint(note.Origin, note.Size, root)) };
        return new Receipt(old.Index, old.Leaf, old.Body, old.Path, signed).ToString();
    }

    private static LedgerCheckpoint Sign(LedgerCheckpoint note) =>
        note.TryAdd(Key("a/voting").PublicKey, note.Sign(Key("a/voting")))!;

    /// <summary>Makes the parts of a valid receipt, for the last of three entries.</summary>
    private byte[][] PartsOf(EpochCertificate[] epochs)
    {
        var body = BodyOf("S", "a"u8, new(ExecutionStatus.Rejected, "b"u8.ToArray()));
        var leaf = new LedgerLeaf(new(1), Make.Noon, Authority, Digest.Of(body));
        Digest[] path = [Digest.Of("sibling"u8)];
        var root = MerkleLog.ComputeRoot(leaf.Hash, index: 2, size: 3, path)!.Value;
        var checkpoint = new CertifiedCheckpoint(
            Sign(new LedgerCheckpoint(LedgerCheckpoint.OriginOf(_file.Id), 3, root)),
            epochs
        );
        var lines = new Receipt(2, leaf, body, path, checkpoint).ToString().Split('\n', 3)[2];
        return [body, leaf.Encode(), checkpoint.EncodeEpochs(), Encoding.UTF8.GetBytes(lines)];
    }

    private static byte[] BodyOf(string service, ReadOnlySpan<byte> operation, OperationResult result)
    {
        var body = new byte[LedgerBody.MinBytes + service.Length + operation.Length + result.Data.Length];
        LedgerBody.Write(body, new byte[LedgerBody.SaltBytes], Encoding.UTF8.GetBytes(service), operation, result);
        return body;
    }

    private static byte[] Join(byte[][] parts) =>
        parts.Aggregate(static (all, part) => [.. all, .. Separator, .. part]);
}

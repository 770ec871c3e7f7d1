using System.Buffers.Binary;
using OrleansPbft.Core;
using OrleansPbft.Simulator.Storage;
using OrleansPbft.Storage;
using OrleansPbft.Storage.Tests;

namespace OrleansPbft.Fuzzing;

/// <summary>
/// Fuzzes the reading of journal segments, at start-up and by the inspector. Start-up may throw only a
/// <see cref="JournalDamagedException"/> or a <see cref="JournalMismatchException"/>. The inspector must never throw.
/// </summary>
/// <remarks>An input has the segments without the zeroes that fill their heads and their ends.</remarks>
internal sealed class JournalTarget : ITarget
{
    private const int FieldBytes = 76;
    private const int HeadBytes = FieldBytes + sizeof(uint); // with the checksum
    private const int LengthOffset = 56;
    private const int MaxSegments = 4;

    private static readonly WireLimits Limits = new(new() { Cluster = new(4) });

    private readonly SimulatedStorage _pages = new();
    private readonly List<byte[]> _seeds = [];

    /// <summary>Makes small journals of what replicas record in view changes and a state transfer.</summary>
    public JournalTarget()
    {
        var records = ClusterRuns.ThroughViewChanges().Records.SelectMany(static journal => journal).ToArray();
        var samples = records
            .Where(static record => record.Subject is not StateSnapshot)
            .GroupBy(static record => record.Kind);
        JournalRecord givenUp = new(JournalRecordKind.ViewsGivenUp, new(3), default, default, null);
        foreach (var sample in samples)
            AddSeed([sample.First(), Make.Prepared(1), sample.Last()]);
        AddSeed([givenUp, .. Enumerable.Range(1, 40).Select(static n => Make.Prepared(n))]); // two segments

        var alone = new JournalingCluster(replicas: 1, checkpointInterval: 1, logWindow: 4).Start();
        alone.Submit(Make.Put(1, "key"));
        AddSeed(alone.Records[0]).CreateEngine().CopyTo(_pages); // with a snapshot
    }

    public AllocationLimit Limit => new(Fixed: 64 << 10, PerByte: 96);

    private static ReadOnlySpan<byte> Separator => "\nsegment\n"u8;

    public IEnumerable<byte[]> Seeds() => _seeds;

    public TestCase Prepare(byte[] input)
    {
        var (storage, bytes) = (_pages.Copy(), 0);
        foreach (var (index, part) in Repair.Split(input, Separator).Take(MaxSegments).Index())
        {
            var segment = part.Length < HeadBytes ? part : Expand(part);
            var number = SegmentHead.Read(segment, out _) is { Segment: >= 1 and <= 9 } head ? head.Segment : index + 1;
            using var file = storage.Create(FileNames.OfSegment(number));
            file.Write(0, segment);
            bytes += segment.Length;
        }

        return new(bytes, () => Decode(storage));
    }

    private static bool Decode(SimulatedStorage storage)
    {
        var inspector = new JournalInspector(storage);
        inspector.Inspect();
        _ = inspector.Records().Count();
        try
        {
            using var directory = JournalDirectory.Acquire(storage, Make.Cluster, new(0), Disk.Options());
            _ = directory.Open().Records.Count();
            return true;
        }
        catch (JournalException refusal) when (refusal is JournalDamagedException or JournalMismatchException)
        {
            return false;
        }
    }

    private static byte[] Expand(byte[] part)
    {
        var segment = new byte[SegmentHead.Bytes + part.Length - HeadBytes + RecordHead.Bytes];
        part.AsSpan(0, FieldBytes).CopyTo(segment);
        part.AsSpan(HeadBytes).CopyTo(segment.AsSpan(SegmentHead.Bytes));
        if (Repair.IsWanted(segment.AsSpan(LengthOffset)))
            BinaryPrimitives.WriteInt64LittleEndian(segment.AsSpan(LengthOffset), segment.Length);
        if (Repair.IsWanted(part.AsSpan(FieldBytes)))
            SegmentHead.WriteChecksum(segment);
        if (SegmentHead.Read(segment, out _) is { } head)
            RepairRecords(segment.AsMemory(SegmentHead.Bytes..^RecordHead.Bytes), head);
        return segment;
    }

    /// <summary>Repairs number, nonce and checksums of each record, and the digest of its batch.</summary>
    private static void RepairRecords(Memory<byte> rest, SegmentHead head)
    {
        for (var number = head.First; rest.Length >= RecordHead.Bytes; number++)
        {
            var record = rest.Span;
            var length = BinaryPrimitives.ReadInt32LittleEndian(record[8..]);
            var fits = length >= 0 && RecordHead.FrameBytesOf(length) <= rest.Length;
            var end = fits ? (int)RecordHead.FrameBytesOf(length) : rest.Length;
            if (fits && length > RecordCodec.HeadBytes)
                RepairBatchDigests(rest.Slice(RecordHead.Bytes, length));
            var checksum = Repair.IsWanted(record[4..])
                ? Crc32C.Of(record[RecordHead.Bytes..end])
                : BinaryPrimitives.ReadUInt32LittleEndian(record[4..]);
            var durable = BinaryPrimitives.ReadInt64LittleEndian(record[24..]);
            if (Repair.IsWanted(record))
                new RecordHead(record[12], length, checksum, number, durable).Write(record, head.Nonce);
            rest = rest[end..];
        }
    }

    private static void RepairBatchDigests(Memory<byte> body)
    {
        if (EnvelopeFrame.TryRead(body[RecordCodec.HeadBytes..], Limits, out var frame) != RejectReason.None)
            return;
        Repair.BatchDigest(frame);
        var digest = body.Span[(RecordCodec.HeadBytes - Digest.Bytes)..];
        if (EnvelopeFrame.HasPayload(frame.Kind) && Repair.IsWanted(digest))
            BatchEncoding.DigestOf(frame.Payload.Span).CopyTo(digest);
    }

    private SimulatedStorage AddSeed(IEnumerable<JournalRecord> records)
    {
        var storage = new SimulatedStorage();
        Disk.Open(storage).Journal.SaveEach(records);
        List<byte> seed = [];
        foreach (var name in storage.List().Where(static name => FileNames.IsSegment(name, out _)))
        {
            var segment = storage.Contents(name).AsSpan();
            if (seed.Count > 0)
                seed.AddRange(Separator);
            seed.AddRange(segment[..HeadBytes]);
            seed.AddRange(segment[SegmentHead.Bytes..(int)RecordHead.Padded(segment.TrimEnd((byte)0).Length)]);
        }

        _seeds.Add([.. seed]);
        return storage;
    }
}

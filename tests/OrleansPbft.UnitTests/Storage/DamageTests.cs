using OrleansPbft.Core;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>
/// A torn tail is cut off. Damage stops the replica, with a message that names file and offset. Nothing is skipped
/// silently.
/// </summary>
public sealed class DamageTests
{
    private const string First = "0000000001.segment";
    private const string Second = "0000000002.segment";

    /// <summary>
    /// The offset of the first record, and the size of a record without a message: its head, view, sequence number and
    /// digest.
    /// </summary>
    private const int HeadBytes = 4096;
    private const int RecordBytes = 40 + 48;

    /// <summary>
    /// Flips a bit in every byte of a journal with a snapshot. Either the damage is found, or the records are read as
    /// they were written.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public void A_flipped_bit_anywhere_is_found_or_harmless()
    {
        var storage = WithSnapshot(out var appended);
        var intact = Disk.Open(storage.Copy()).Records.Described().ToList();
        Assert.Contains("StableState", intact[0], StringComparison.Ordinal);
        var used = new JournalInspector(storage)
            .Inspect()
            .Segments.ToDictionary(static segment => segment.File, static segment => segment.UsedBytes);
        var (found, cut, harmless) = (0, 0, 0);
        foreach (var name in storage.List().Where(static name => name.EndsWith(".segment", StringComparison.Ordinal)))
        {
            var bytes = storage.Contents(name);
            for (var at = 0; at < bytes.Length; at++)
            {
                if (at > 100 && at < 4090 && at % 50 != 0)
                    continue; // the unused bytes of a head all behave alike
                // Of the blank bytes after the records, test only a sample.
                if (at > HeadBytes && IsBlank(bytes, at) && (bytes.Length - at) % 50 != 1)
                    continue;
                var copy = storage.Copy();
                copy.Damage(name, Flip(at, bit: at % 8));
                try
                {
                    var recovered = Disk.Open(copy);
                    var read = recovered.Records.Described().ToList();
                    Assert.Equal(intact, read); // everything was durable, and the journal knows it
                    if (recovered.Torn is null)
                    {
                        // Behind the last record of a segment that is not the last.
                        Assert.True(at >= used[name] && name != used.Keys.Last(), $"{name} at {at}");
                        harmless++;
                    }
                    else
                    {
                        cut++;
                    }
                }
                catch (JournalDamagedException damage)
                {
                    Assert.Equal(Path.Combine(storage.Name, name), damage.File);
                    Assert.InRange(damage.Offset, 0, bytes.Length);
                    found++;
                }
            }
        }

        Assert.True(found > 3000, $"{found} found, {cut} cut, {harmless} harmless");
        Assert.InRange(cut, 1, 400); // the mark at the end, and the room behind it
        Assert.InRange(harmless, 1, 400); // the seal, and the room before it
        Assert.True(appended > 10);

        static bool IsBlank(byte[] bytes, int from) => !bytes.AsSpan(from).ContainsAnyExcept((byte)0);
    }

    /// <summary>The flush of three records never ended. The first record is lost, and the others survived.</summary>
    [Fact]
    public void A_damaged_unconfirmed_record_is_cut_off_with_all_records_after_it()
    {
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage).Journal;
        journal.Save(Make.Prepared(1));
        storage.CrashAt = storage.Operations + 1; // before the flush
        foreach (var n in new[] { 2, 3, 4 })
            journal.Append(Make.Prepared(n));
        Assert.Throws<SimulatedCrashException>(journal.Flush);
        storage = storage.AfterKill();
        var bad = HeadBytes + RecordBytes + 40; // behind the first record and its mark
        storage.Damage(First, Flip(bad, bit: 3));

        var recovered = Disk.Open(storage);

        Assert.Equal([Make.Describe(Make.Prepared(1))], recovered.Records.Described());
        Assert.Equal(new TornTail(Path.Combine("disk", First), bad, Record: 2), recovered.Torn);

        // A new record in that place does not mix with the surviving ones, neither now nor at a later start.
        recovered.Journal.Save(Make.Prepared(5));
        Assert.Equal(new[] { Make.Prepared(1), Make.Prepared(5) }.Described(), Disk.Reread(ref storage).Described());
        Assert.Equal(JournalHealth.Sound, new JournalInspector(storage).Inspect().Health);
    }

    /// <summary>
    /// A record is damaged after its flush had ended and another flush had begun. So the journal knows that the record
    /// was durable.
    /// </summary>
    [Fact]
    public void A_damaged_record_that_was_confirmed_is_reported_and_not_cut_off()
    {
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage).Journal;
        journal.Save(Make.Prepared(1));
        journal.Save(Make.Prepared(2), Make.Prepared(3), Make.Prepared(4));
        var bad = HeadBytes + RecordBytes + 40;
        storage.Damage(First, Flip(bad + 50, bit: 3));

        var damage = Assert.Throws<JournalDamagedException>(() => Disk.Open(storage.AfterKill()));

        Assert.Equal((Path.Combine("disk", First), bad), (damage.File, damage.Offset));
        Assert.Contains(
            $"disk{Path.DirectorySeparatorChar}{First} at byte {bad}",
            damage.Message,
            StringComparison.Ordinal
        );
        // The message says what to do.
        Assert.Contains("fetches the state from the others", damage.Message, StringComparison.Ordinal);
    }

    /// <summary>This is the very last record. Only the mark behind it shows that it was confirmed.</summary>
    [Fact]
    public void The_last_confirmed_record_is_not_cut_off_when_it_is_damaged()
    {
        var storage = new SimulatedStorage();
        Disk.Open(storage).Journal.Save(Make.Prepared(1), Make.Prepared(2));
        storage.Damage(First, Flip(HeadBytes + RecordBytes + 60, bit: 0));

        Assert.Equal(
            HeadBytes + RecordBytes,
            Assert.Throws<JournalDamagedException>(() => Disk.Open(storage.AfterKill())).Offset
        );
    }

    /// <summary>
    /// There is always a mark behind the last record, however little room that leaves in its segment.
    /// </summary>
    [Fact]
    public void The_last_record_of_a_full_segment_is_not_cut_off_when_it_is_damaged()
    {
        var segments = new HashSet<int>();
        for (var valueBytes = 3600; valueBytes < 3850; valueBytes += 8)
        {
            var storage = new SimulatedStorage();
            Disk.Open(storage).Journal.Save(Make.PrePrepared(Make.PrePrepare(1, Make.Put(1, "key", valueBytes))));
            var record = new JournalInspector(storage).Records().First();
            segments.Add((int)(8192 - record.Offset - record.Bytes));
            storage.Damage(record.File, Flip((int)record.Offset + 100, bit: 0));

            Assert.Equal(
                record.Offset,
                Assert.Throws<JournalDamagedException>(() => Disk.Open(storage.AfterKill())).Offset
            );
        }

        Assert.Contains(80, segments); // one record left exactly enough room for the mark and the seal
        // Records that would have left less room got a larger segment.
        Assert.Contains(segments, static left => left < 80);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(HeadBytes)]
    [InlineData(HeadBytes + 200)]
    [InlineData(8191)]
    public void A_file_that_became_shorter_is_damage(int length)
    {
        var storage = new SimulatedStorage();
        Disk.Open(storage).Journal.Save(Make.Prepared(1), Make.Prepared(2));
        storage.Damage(First, bytes => bytes[..length]);

        Assert.EndsWith(
            First,
            Assert.Throws<JournalDamagedException>(() => Disk.Open(storage.AfterKill())).File,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(First)]
    [InlineData(Second)]
    [InlineData("0000000004.segment")]
    public void A_missing_segment_is_damage(string missing)
    {
        var storage = Segments(count: 4);
        storage.Delete(missing);

        var damage = Assert.Throws<JournalDamagedException>(() =>
            Disk.Open(storage.AfterKill(), Disk.Options(snapshotLogBytes: long.MaxValue))
        );

        Assert.EndsWith(missing, damage.File, StringComparison.Ordinal);
    }

    /// <summary>
    /// A crash may come after a new segment gets its file name, but before the previous segment is sealed.
    /// </summary>
    [Theory]
    [InlineData(nameof(CrashOutcome.Lost))]
    [InlineData(nameof(CrashOutcome.Torn))]
    [InlineData(nameof(CrashOutcome.NamesOnly))]
    [InlineData(nameof(CrashOutcome.Killed))]
    public void After_a_crash_at_the_start_of_a_segment_the_journal_opens_and_detects_a_later_loss_of_it(string outcome)
    {
        var large = Make.PrePrepared(Make.PrePrepare(2, Make.Put(1, "key", valueBytes: 5000)));
        var (unsealed, isDone) = (0, false);
        for (var operation = 0; !isDone; operation++)
        {
            var storage = new SimulatedStorage();
            var journal = Disk.Open(storage).Journal;
            journal.Save(Make.Prepared(1));
            storage.CrashAt = storage.Operations + operation;
            isDone = Record.Exception(() => journal.Save(large)) is not SimulatedCrashException;
            storage = storage.AfterCrash(new((ulong)operation), Enum.Parse<CrashOutcome>(outcome));
            if (storage.List().Contains(Second) && !SegmentFile.Read(storage, 1).IsSealed)
                unsealed++;

            var recovered = Disk.Open(storage);
            Assert.Equal(Make.Prepared(1), recovered.Records.First());
            recovered.Journal.Save(large, Make.Prepared(2));
            storage = storage.AfterCrash(new(1), CrashOutcome.Lost);
            var newest = storage.List().Last(static name => name.EndsWith(".segment", StringComparison.Ordinal));
            storage.Delete(newest);

            var damage = Assert.Throws<JournalDamagedException>(() => Disk.Open(storage));
            Assert.EndsWith(newest, damage.File, StringComparison.Ordinal);
        }

        Assert.NotEqual(0, unsealed);
    }

    /// <summary>
    /// The replica can still start, because its votes are intact and it can fetch the rows from its peers.
    /// </summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Missing_or_damaged_rows_are_reported_but_do_not_keep_the_journal_from_opening(bool isMissing)
    {
        var storage = WithSnapshot(out _);
        var intact = Disk.Open(storage.Copy()).Records.Skip(1).Described().ToList();
        if (isMissing)
            storage.Delete(SimulatedEngine.FileName);
        else
            storage.Damage(SimulatedEngine.FileName, Flip(at: 60, bit: 0));

        var report = new JournalInspector(storage).Inspect();

        Assert.Equal(JournalHealth.Damaged, report.Health);
        Assert.Contains("fetches what it lacks from the others", report.Problem, StringComparison.Ordinal);
        Assert.Equal(intact, Disk.Open(storage.AfterKill()).Records.Skip(1).Described());
    }

    /// <summary>
    /// A record in an older segment is damaged. Whatever follows it there, the head of the next segment shows that it
    /// was durable.
    /// </summary>
    [Fact]
    public void A_bad_record_before_the_last_segment_is_damage()
    {
        var storage = Segments(count: 3);
        storage.Damage(Second, static bytes => [.. bytes[..5000], .. new byte[bytes.Length - 5000]]);

        var damage = Assert.Throws<JournalDamagedException>(() =>
            Disk.Open(storage.AfterKill(), Disk.Options(snapshotLogBytes: long.MaxValue))
        );

        Assert.EndsWith(Second, damage.File, StringComparison.Ordinal);
        Assert.InRange(damage.Offset, 4900, 5000);
    }

    /// <summary>
    /// A client's message contains bytes that look like a record. They are not read as a record, and do not make a torn
    /// tail look like damage.
    /// </summary>
    [Fact]
    public void Journal_bytes_inside_a_message_are_not_read_as_records()
    {
        var another = new SimulatedStorage();
        Disk.Open(another, Disk.Options(seed: 99)).Journal.Save(Make.Prepared(7), Make.Prepared(8));
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage, Disk.Options(segmentBytes: 64 << 10)).Journal;
        journal.Save(Make.Prepared(1));
        storage.CrashAt = storage.Operations + 1;
        journal.Append(Make.PrePrepared(Make.PrePrepare(2, Make.Request(1, 1, another.Contents(First)))));
        Assert.Throws<SimulatedCrashException>(journal.Flush);
        storage = storage.AfterKill();
        storage.Damage(First, Flip(HeadBytes + RecordBytes + 40 + 8, bit: 1));

        var recovered = Disk.Open(storage);

        Assert.Single(recovered.Records);
        Assert.Equal(2, recovered.Torn!.Record);
    }

    /// <summary>
    /// The record that names the snapshot shows that older segments are not needed. If it is damaged, they seem to be
    /// missing. The message must name the damage.
    /// </summary>
    [Fact]
    public void The_error_names_the_damaged_file_and_not_a_file_that_only_seems_missing()
    {
        var storage = WithSnapshot(out _, requests: 60);
        var segments = storage
            .List()
            .Where(static name => name.EndsWith(".segment", StringComparison.Ordinal))
            .ToList();
        Assert.DoesNotContain(First, segments);
        var found = 0;
        foreach (var name in segments)
        {
            for (var at = HeadBytes; at < HeadBytes + 1500; at += 2)
            {
                var copy = storage.Copy();
                copy.Damage(name, Flip(at, bit: at % 8));
                try
                {
                    Disk.Open(copy);
                }
                catch (JournalDamagedException damage)
                {
                    Assert.Equal(Path.Combine(storage.Name, name), damage.File);
                    found++;
                }
            }
        }

        Assert.True(found > 300, $"{found} found");
    }

    [Fact]
    public void A_journal_of_another_cluster_or_replica_is_refused()
    {
        var storage = new SimulatedStorage();
        Disk.Open(storage).Journal.Save(Make.Prepared(1));
        storage = storage.AfterKill();

        Assert.Contains(
            "to r0, but this is r1",
            Assert.Throws<JournalMismatchException>(() => Disk.Open(storage, replica: 1)).Message,
            StringComparison.Ordinal
        );
        storage = storage.AfterKill();
        var refusal = Assert.Throws<JournalMismatchException>(() =>
            JournalDirectory.Acquire(storage, new(43), new(0), Disk.Options()).Open()
        );
        Assert.Contains("to cluster", refusal.Message, StringComparison.Ordinal);
    }

    /// <summary>
    /// A journal in another format version must not be reported as damaged. If operators moved it away at every
    /// replica, as they do after damage, the cluster would lose its data (docs/internals/persistence.md#the-journal).
    /// </summary>
    [Theory]
    [InlineData(1, "use the build that wrote it")]
    [InlineData(99, "Use a newer release")]
    public void Another_version_of_the_format_is_refused_and_the_message_says_what_to_do(byte version, string advice)
    {
        var storage = JournalOfVersion(version);

        var refusal = Assert.Throws<JournalMismatchException>(() => Disk.Open(storage));

        Assert.Contains($"version {version} ", refusal.Message, StringComparison.Ordinal);
        Assert.Contains(advice, refusal.Message, StringComparison.Ordinal);
    }

    private static SimulatedStorage JournalOfVersion(byte version)
    {
        var storage = new SimulatedStorage();
        Disk.Open(storage).Journal.Save(Make.Prepared(1));
        storage.Damage(First, bytes =>
        {
            bytes[8] = version;
            BitConverter.TryWriteBytes(bytes.AsSpan(4092), Crc32C.Of(bytes.AsSpan(0, 4092)));
            return bytes;
        });
        return storage.AfterKill();
    }

    private static Func<byte[], byte[]> Flip(int at, int bit) =>
        bytes =>
        {
            bytes[at] ^= (byte)(1 << bit);
            return bytes;
        };

    private static SimulatedStorage Segments(int count)
    {
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage, Disk.Options(snapshotLogBytes: long.MaxValue)).Journal;
        for (
            var n = 1;
            storage.List().Count(static name => name.EndsWith(".segment", StringComparison.Ordinal)) < count;
            n++
        )
            journal.Save(Make.Prepared(n));
        return storage;
    }

    /// <summary>A snapshot, followed by records.</summary>
    private static SimulatedStorage WithSnapshot(out int appended, int requests = 5)
    {
        var cluster = new JournalingCluster(replicas: 1).Start();
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= requests; i++)
            cluster.Submit(Make.Put(i, $"key {i % 3}", valueBytes: 60));
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage, Disk.Options()).Journal;
        foreach (var record in cluster.Records[0])
            journal.Save(record);
        appended = cluster.Records[0].Count;
        return storage;
    }
}

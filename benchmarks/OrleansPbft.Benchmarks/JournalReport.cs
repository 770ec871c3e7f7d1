using System.Diagnostics;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Storage;

namespace OrleansPbft.Benchmarks;

/// <summary>
/// Measures a journal on one disk: flushing votes, flushing proposals, and recovering after a restart. The flushes are
/// compared with plain file writes on the same disk.
/// </summary>
internal static class JournalReport
{
    private const int Seconds = 3;
    private const int RecoveryBytes = 100 << 20;

    private static readonly byte[] ClientKey =
    [
        .. Enumerable.Range(1, EnvelopeEncoding.KeyBytes).Select(static i => (byte)i),
    ];
    private static readonly ClusterId Cluster = new(42);
    private static readonly SessionId Session = SessionId.Create(
        new Instant(0).Plus(TimeSpan.FromMinutes(9)),
        random: 1
    );

    public static void Print(string parent)
    {
        var folder = Directory.CreateDirectory(Path.Combine(parent, $"pbft-journal-benchmark-{Environment.ProcessId}"));
        try
        {
            Console.WriteLine($"Journals in {folder.FullName}; {Seconds} s each.");
            PrintVotes(folder.FullName);
            PrintBatches(folder.FullName);
            PrintRecovery(folder.FullName);
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    /// <summary>Measures iterations that each append some votes and flush once, as a replica's loop does.</summary>
    private static void PrintVotes(string folder)
    {
        var plain = PlainFlushes(Path.Combine(folder, "plain"), bytes: 96);
        Console.WriteLine(
            $"\nvotes of 88 bytes            records/s   flushes/s   records/flush   flushes beside plain   ({plain:N0} plain writes with a flush each/s)"
        );
        foreach (var votes in new[] { 1, 2, 8, 64, 512 })
        {
            using var directory = JournalDirectory.Acquire(
                new DirectoryStorage(Path.Combine(folder, $"votes-{votes}")),
                Cluster,
                new(0)
            );
            using var journal = directory.Open().Journal;
            var until = Stopwatch.GetTimestamp() + (Seconds * Stopwatch.Frequency);
            var before = journal.Statistics;
            for (var n = 1; Stopwatch.GetTimestamp() < until; n++)
            {
                for (var vote = 0; vote < votes; vote++)
                    journal.Append(new(JournalRecordKind.Prepared, new(vote), new(n), default, null));
                journal.Flush();
            }

            var records = journal.Statistics.RecordsAppended - before.RecordsAppended;
            var flushes = journal.Statistics.Flushes - before.Flushes;
            Console.WriteLine(
                $"{votes, 4} votes {records / Seconds, 28:N0} {flushes / Seconds, 11:N0} {(double)records / flushes, 15:F1} {flushes / (double)Seconds / plain, 22:P0}"
            );
        }
    }

    /// <summary>Measures appending proposals of several sizes, with one flush for each proposal.</summary>
    private static void PrintBatches(string folder)
    {
        Console.WriteLine(
            "\nproposals, a flush each        MB/s   beside plain writes of the same size with a flush each"
        );
        foreach (var bytes in new[] { 4 << 10, 64 << 10, 1 << 20 })
        {
            var plain = PlainFlushes(Path.Combine(folder, "plain"), bytes) * bytes / 1e6;
            using var directory = JournalDirectory.Acquire(
                new DirectoryStorage(Path.Combine(folder, $"batches-{bytes}")),
                Cluster,
                new(0)
            );
            using var journal = directory.Open().Journal;
            var proposal = Proposal(1, bytes);
            var until = Stopwatch.GetTimestamp() + (Seconds * Stopwatch.Frequency);
            var start = Stopwatch.GetTimestamp();
            while (Stopwatch.GetTimestamp() < until)
            {
                journal.Append(proposal);
                journal.Flush();
            }

            var rate = journal.Statistics.BytesAppended / Stopwatch.GetElapsedTime(start).TotalSeconds / 1e6;
            Console.WriteLine($"{bytes, 8} bytes {rate, 21:N0} {rate / plain, 8:P0}");
        }
    }

    /// <summary>Measures a restart from about 100 MB of committed batches without a snapshot.</summary>
    private static void PrintRecovery(string folder)
    {
        var path = Path.Combine(folder, "recovery");
        var options = new ProtocolOptions { Cluster = new(4) };
        using (var directory = JournalDirectory.Acquire(new DirectoryStorage(path), Cluster, new(0)))
        {
            using var journal = directory.Open().Journal;
            // The batches are executed here only to compute the state digest for the checkpoint certificate.
            var state = new ReplicatedState(options, Cluster, new KeyValueStore());
            var n = 0L;
            while (journal.Statistics.BytesAppended < RecoveryBytes || n % options.CheckpointInterval != 0)
            {
                n++;
                ReadOnlyMemory<byte>[] puts =
                [
                    .. Enumerable
                        .Range(0, 64)
                        .Select(i => (ReadOnlyMemory<byte>)KeyValueOperation.Put($"key {(n * 64) + i}", new byte[100])),
                ];
                state.Execute(new(n), AppendCommitted(journal, n, [Request(n, puts)]), View.Initial, new(0), new());
            }

            var stable = new CheckpointId(new(n), state.ComputeDigest());
            var certificate = new CheckpointCertificate(
                stable,
                [
                    .. Enumerable
                        .Range(0, options.Cluster.Quorum)
                        .Select(i => new Checkpoint(stable.Sequence, stable.Digest, new(i))),
                ]
            );
            journal.Append(
                new(
                    JournalRecordKind.Certificate,
                    View.Initial,
                    stable.Sequence,
                    stable.Digest,
                    new StableCheckpoint(certificate, new(0))
                )
            );
            journal.Flush();
        }

        using var again = JournalDirectory.Acquire(new DirectoryStorage(path), Cluster, new(0));
        var clock = Stopwatch.StartNew();
        var recovered = again.Open();
        var opened = clock.Elapsed;
        var records = recovered.Records.Count();
        var read = clock.Elapsed - opened;
        clock.Restart();
        var replica = new Replica(new(0), options, new(options, Cluster, new KeyValueStore()));
        replica.Recover(recovered.Records);
        replica.Start(new(0), new());
        Console.WriteLine(
            $"\nstart again from {RecoveryBytes / 1e6:N0} MB, {records:N0} records, {replica.LastExecuted.Value * 64:N0} operations, no snapshot"
        );
        Console.WriteLine(
            $"opened and verified in {opened.TotalMilliseconds:N0} ms; read once in {read.TotalMilliseconds:N0} ms; "
                + $"recovered in {clock.Elapsed.TotalMilliseconds:N0} ms, executing all of it again"
        );
        recovered.Journal.Dispose();
    }

    private static Batch AppendCommitted(ReplicaJournal journal, long n, Request[] requests)
    {
        var batch = BatchEncoding.Encode(new(n), [.. requests]);
        journal.Append(
            new(
                JournalRecordKind.PrePrepared,
                View.Initial,
                new(n),
                batch.Digest,
                new PrePrepare(View.Initial, new(n), batch, new(0))
            )
        );
        journal.Append(new(JournalRecordKind.Prepared, View.Initial, new(n), batch.Digest, null));
        journal.Append(new(JournalRecordKind.Committed, View.Initial, new(n), batch.Digest, null));
        return batch;
    }

    private static JournalRecord Proposal(long n, int bytes)
    {
        var batch = BatchEncoding.Encode(new(n), [Request(n, new byte[bytes])]);
        return new(
            JournalRecordKind.PrePrepared,
            View.Initial,
            new(n),
            batch.Digest,
            new PrePrepare(View.Initial, new(n), batch, new(0))
        );
    }

    /// <summary>Encodes a request in the wire format, but without a valid signature.</summary>
    private static Request Request(long number, params ReadOnlyMemory<byte>[] operations)
    {
        var bodyBytes =
            MessageEncoding.MinRequestBodyBytes
            + operations.Sum(static operation => MessageEncoding.OperationHeaderBytes + operation.Length);
        var envelope = new byte[EnvelopeEncoding.SignedBytes(MessageKind.Request) + bodyBytes];
        var writer = new WireWriter(envelope);
        EnvelopeEncoding.WriteHeader(ref writer, Cluster, ClientKey, bodyBytes);
        MessageEncoding.WriteRequest(ref writer, Session, number, operations);
        writer.WriteByte((byte)TagType.Signature);
        return new(new(ClientId.Of(ClientKey), Session, number), [.. operations], envelope);
    }

    /// <summary>
    /// How many writes of this size a growing file accepts in a second, one after another, each with its own flush.
    /// </summary>
    private static double PlainFlushes(string path, int bytes)
    {
        var buffer = new byte[bytes];
        Random.Shared.NextBytes(buffer);
        using var file = File.OpenHandle(path, FileMode.Create, FileAccess.ReadWrite);
        var clock = Stopwatch.StartNew();
        var count = 0;
        for (; clock.Elapsed.TotalSeconds < Seconds; count++)
        {
            RandomAccess.Write(file, buffer, (long)count * bytes);
            RandomAccess.FlushToDisk(file);
        }

        return count / clock.Elapsed.TotalSeconds;
    }
}

using OrleansPbft.Core;
using OrleansPbft.Node;
using OrleansPbft.Simulator;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>
/// The power fails before every single operation of a run with appends, flushes, new segments, snapshots and deletions.
/// A seed decides whether unflushed data is lost, kept or torn. Afterwards everything confirmed is there, in order, and
/// nothing else, and the journal continues.
/// </summary>
public sealed class CrashTests
{
    private const int SeedsOfEach = 4;

    private static readonly JournalRecord[] Script = Records(requests: 34);

    private static readonly (SequenceNumber Sequence, string Text)[] Described =
    [
        .. Script.Select(static record => (record.Sequence, Make.Describe(WithoutState(record)))),
    ];

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public void A_crash_at_any_point_loses_no_confirmed_record()
    {
        var whole = new SimulatedStorage();
        Assert.Equal(Script.Length, Run(whole, fencingToken: 1));
        Assert.DoesNotContain("0000000001.segment", whole.List()); // old segments were deleted
        Assert.Equal(32, Disk.SavedIn(whole));
        Assert.InRange(whole.Operations, 150, 2000);

        var (torn, unconfirmed, snapshots) = (0, 0, 0);
        for (var crashAt = 0L; crashAt < whole.Operations; crashAt++)
        {
            for (var seed = 0UL; seed < SeedsOfEach; seed++)
            {
                var storage = new SimulatedStorage { CrashAt = crashAt };
                var confirmed = Run(storage, fencingToken: 1);
                storage = storage.AfterCrash(new(((ulong)crashAt * SeedsOfEach) + seed));

                var recovered = Disk.Open(storage, Disk.Options(seed: 2));
                JournalRecord[] read = [.. recovered.Records];
                var length = RequirePrefix(read, confirmed, $"crash at {crashAt}, seed {seed}");
                if (recovered.Torn is not null)
                    torn++;
                if (length > confirmed)
                    unconfirmed++;
                if (read is [{ Subject: StateSnapshot }, ..])
                    snapshots++;
                RequireState(read, recovered.State, length);
                GoOn(storage, recovered.Journal, length);
            }
        }

        // The run must have covered enough cases of each kind.
        Assert.True(
            torn > 50 && unconfirmed > 5 && snapshots > 200,
            $"{torn} torn, {unconfirmed} unconfirmed, {snapshots} with a snapshot"
        );
    }

    /// <summary>The machine crashes again while it restarts, any number of times.</summary>
    [Fact]
    public void A_crash_while_the_journal_opens_loses_no_confirmed_record()
    {
        var random = new Prng(7);
        for (var crashAt = 10L; crashAt < 400; crashAt += 13)
        {
            var storage = new SimulatedStorage { CrashAt = crashAt };
            var confirmed = Run(storage, fencingToken: 1);
            for (var openCrashAt = 0L; ; openCrashAt++)
            {
                storage = storage.AfterCrash(random.Fork());
                storage.CrashAt = openCrashAt;
                try
                {
                    var read = Disk.Open(storage, Disk.Options(seed: (ulong)openCrashAt)).Records;
                    // Records that were read once count as confirmed.
                    confirmed = RequirePrefix(
                        [.. read],
                        confirmed,
                        $"crash at {crashAt}, and at {openCrashAt} of the opening"
                    );
                    break;
                }
                catch (SimulatedCrashException)
                {
                    Assert.InRange(openCrashAt, 0, 30);
                }
            }
        }
    }

    /// <summary>Appends the script from the end of the journal on, with a flush for about every third record.</summary>
    /// <returns>How many records were confirmed.</returns>
    private static int Run(SimulatedStorage storage, ulong fencingToken)
    {
        var confirmed = 0;
        try
        {
            var journal = Disk.Open(storage, Disk.Options(seed: fencingToken)).Journal;
            confirmed = Append(journal, from: 0, Script.Length);
        }
        catch (SimulatedCrashException crash) when (crash.Data["confirmed"] is int before)
        {
            confirmed = before;
        }
        catch (SimulatedCrashException)
        {
            // The crash came before the first append.
        }

        return confirmed;
    }

    private static int Append(ReplicaJournal journal, int from, int to)
    {
        var confirmed = from;
        try
        {
            for (var i = from; i < to; i++)
            {
                journal.AppendWithState(Script[i]);
                if (i % 3 != 0 && i % 7 != 0 && i != to - 1)
                    continue;
                journal.Flush();
                confirmed = i + 1;
            }
        }
        catch (SimulatedCrashException crash)
        {
            crash.Data["confirmed"] = confirmed;
            throw;
        }

        return confirmed;
    }

    /// <summary>The reopened journal accepts the next records, and still has them after the next crash.</summary>
    private static void GoOn(SimulatedStorage storage, ReplicaJournal journal, int length)
    {
        var to = Math.Min(Script.Length, length + 12);
        var confirmed = Append(journal, length, to);
        Assert.Equal(to, confirmed);
        storage = storage.AfterCrash(new((ulong)length));
        RequirePrefix([.. Disk.Open(storage, Disk.Options(seed: 3)).Records], confirmed, "after it went on");
    }

    /// <summary>
    /// The records must be a prefix of the script that includes everything confirmed, without the records that the
    /// snapshot covers.
    /// </summary>
    private static int RequirePrefix(JournalRecord[] read, int confirmed, string when)
    {
        var snapshot = read is [{ Kind: JournalRecordKind.StableState } state, ..]
            ? state.Sequence
            : SequenceNumber.Zero;
        var (certified, after) = (
            read.LastOrDefault(static record => record.Kind == JournalRecordKind.Certificate),
            read.Skip(snapshot > SequenceNumber.Zero ? 1 : 0)
        );
        Assert.True(certified.Sequence >= snapshot, $"{when}: the state at {snapshot} has no certificate.");
        var described = after
            .Where(record => record.Kind != JournalRecordKind.Certificate || record.Sequence > snapshot)
            .Described()
            .ToArray();
        for (var length = Script.Length; length >= confirmed; length--)
        {
            if (
                described.SequenceEqual(
                    Described.Take(length).Where(entry => entry.Sequence > snapshot).Select(static entry => entry.Text)
                )
            )
                return length;
        }

        Assert.Fail(
            $"{when}: {described.Length} records behind {snapshot} are no prefix of the script of at least {confirmed}."
        );
        return 0;
    }

    private static void RequireState(JournalRecord[] read, IStateStorage rows, int length)
    {
        var expected = TestMember.From(0, Options, Script.Take(length));
        var actual = TestMember.From(0, Options, read, rows);
        Assert.Equal(expected.Replica.Snapshot(), actual.Replica.Snapshot());
    }

    private static JournalRecord WithoutState(JournalRecord record) =>
        record.Kind == JournalRecordKind.StableState ? record with { Subject = null } : record;

    private static ProtocolOptions Options => new JournalingCluster(replicas: 1).Options;

    /// <summary>The records of a single replica that executes this many requests, large and small.</summary>
    private static JournalRecord[] Records(int requests)
    {
        var cluster = new JournalingCluster(replicas: 1).Start();
        cluster.Submit(Make.Ping());
        for (var i = 1; i <= requests; i++)
            cluster.Submit(Make.Put(i, $"key {i % 6}", valueBytes: i * 97 % 900));
        Assert.Equal(requests + 1, cluster.Members[0].Replica.LastExecuted.Value);
        return [.. cluster.Records[0]];
    }
}

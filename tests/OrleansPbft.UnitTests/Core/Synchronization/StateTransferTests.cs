using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// A fetched state is equal to the donor's and behaves like it. Only the parts that differ were fetched.
/// </summary>
public sealed class StateTransferTests
{
    private const int RangeBytes = 8192;

    private enum Receiver
    {
        Empty,
        Older,
        Newer,
        Corrupted,
        Another,
    }

    /// <summary>
    /// Random states are fetched from whatever the receiver had. The digests are equal, and so are all later answers,
    /// evictions and digests.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public void A_restored_replica_equals_its_donor_and_gives_the_same_later_answers()
    {
        var (restored, fetched, executed) = (0, 0L, 0);
        for (var seed = 0; seed < PropertyCheck.Rounds(40); seed++)
        {
            var random = new Random(seed);
            var keys = 1 + random.Next(seed % 3 == 0 ? 1500 : 30);
            var before = StateUnderTest.Load(random, random.Next(200), keys);
            var after = StateUnderTest.Load(random, 40, keys, from: before.Count);
            var rangeBytes = 1 << random.Next(9, 16);
            var donor = new StateUnderTest(rangeBytes: rangeBytes);
            donor.Execute(before);
            var snapshot = donor.State.TakeSnapshot();
            Assert.Equal((donor.State.LastExecuted, donor.Digest), (snapshot.Sequence, snapshot.Digest));
            donor.Saves = false; // so the donor's stored change sets still end at the fetched state
            var answers = after.Select(donor.Execute).ToArray();

            foreach (var kind in Enum.GetValues<Receiver>())
            {
                var receiver = Make(kind, random, before, after, keys, rangeBytes);
                var download = snapshot.To(receiver).Fetch(snapshot);

                Assert.True(receiver.State.Restore(download.Result!));
                Assert.Equal((snapshot.Sequence, snapshot.Digest), (receiver.State.LastExecuted, receiver.Digest));
                Assert.Equal(answers, after.Select(receiver.Execute));
                Assert.Equal(
                    (donor.Digest, donor.State.LastTimestamp, donor.State.Sessions),
                    (receiver.Digest, receiver.State.LastTimestamp, receiver.State.Sessions)
                );
                restored++;
                fetched += download.ChunksTaken;
            }

            executed += answers.Sum(static replies =>
                replies.Count(static reply => reply.Contains(" Executed ", StringComparison.Ordinal))
            );
        }

        if (!PropertyCheck.IsThorough(usual: 40))
            return;
        Assert.True(
            restored == 5 * 40 && fetched > 1000 && executed > 150,
            $"restored {restored}, fetched {fetched}, executed {executed}"
        );
    }

    [Fact]
    public void A_snapshot_does_not_change_while_its_replica_continues()
    {
        for (var seed = 0; seed < 20; seed++)
        {
            var random = new Random(seed);
            var donor = new StateUnderTest();
            donor.Execute(StateUnderTest.Load(random, 100, keys: 500));
            var snapshot = donor.State.TakeSnapshot();
            var chunks = snapshot.ReadAll().ToList();

            donor.Execute(StateUnderTest.Load(random, 50, keys: 500, from: 100));
            var next = donor.State.TakeSnapshot();
            donor.Execute(StateUnderTest.Load(random, 50, keys: 500, from: 150));

            Assert.NotEqual(snapshot.Digest, next.Digest);
            Assert.NotEqual(next.Digest, donor.Digest);
            Assert.Equal(Text(chunks), Text(snapshot.ReadAll().ToList()));
            Assert.NotNull(next.To(new()).Fetch(next).Result);
        }
    }

    [Fact]
    public void A_replica_that_is_behind_applies_the_change_sets_and_reads_only_their_rows()
    {
        var (donor, receiver) = (Filled(2000), Filled(2000));
        donor.Execute([
            StateUnderTest.Count(21, 1, 2),
            Tests.Make.Batch(Tests.Make.Noon),
            StateUnderTest.Count(22, 1, 3),
        ]);
        var snapshot = donor.State.TakeSnapshot();
        receiver.Storage.Reads = 0;

        var download = snapshot.To(receiver).Fetch(snapshot);

        Assert.Equal(3 + 2, download.ChunksTaken); // the empty change set is not fetched
        Assert.InRange(receiver.Storage.Reads, 6, 100); // with a range that is split
        Assert.Equal(snapshot.Id, download.Result!.Id);
        Assert.Equal(
            snapshot.Read(ChunkId.Changes(snapshot.Sequence)),
            download.Result.Read(ChunkId.Changes(snapshot.Sequence))
        );
        Assert.Equal(0, snapshot.To(receiver).Fetch(snapshot).ChunksTaken);
    }

    [Fact]
    public void Without_the_change_sets_only_the_ranges_that_differ_are_read_and_fetched()
    {
        var (donor, receiver) = (Filled(2000), Filled(2000));
        donor.Execute(StateUnderTest.Count(21, 1));
        donor.Storage.Write(donor.State.Store.History.Clear());
        var snapshot = donor.State.TakeSnapshot();
        receiver.Storage.Reads = 0;

        var download = snapshot.To(receiver).Fetch(snapshot);

        Assert.InRange(download.ChunksTaken, 4, 5); // header, index, the sessions and the counter's range
        Assert.InRange(receiver.Storage.Reads, 1, 200);
        Assert.Equal((snapshot.Header.Bytes, snapshot.Header.Bytes), download.Progress);
        download.Result!.Verify();
    }

    [Fact]
    public void A_change_set_that_meets_a_wrong_row_stores_nothing_and_counts_as_damage()
    {
        var (donor, receiver) = (Filled(200), Filled(200));
        donor.Execute(Tests.Make.Batch(Tests.Make.Noon, StateUnderTest.Write(3, KeyValueOperation.Delete("key/7"))));
        receiver.Storage.Corrupt(1, new("key/7"u8, 1, new byte[16]));
        var (snapshot, before) = (donor.State.TakeSnapshot(), receiver.State.Store.Id);

        var download = snapshot.To(receiver).Fetch(snapshot);

        Assert.Equal((null, before, true), (download.Result, receiver.State.Store.Id, receiver.State.IsLost));
    }

    /// <summary>Each restart finds the rows unverified, and a target in which every range has changed.</summary>
    [Fact]
    public void A_replica_that_is_killed_again_and_again_fetches_no_range_twice()
    {
        var (donor, storage, bytes) = (Filled(1000), new TestStorage(), 0L);
        for (var kills = 0; ; kills++)
        {
            Assert.InRange(kills, 0, 8);
            var (snapshot, receiver) = (
                donor.State.TakeSnapshot(),
                new StateUnderTest(rangeBytes: RangeBytes, storage: storage)
            );
            Assert.Null(receiver.State.Store.State);
            var download = snapshot.To(receiver).Fetch(snapshot, chunks: 10);
            bytes += download.BytesTaken;
            if (download.Result is not null)
                break;
            donor.Execute(
                Tests.Make.Batch(
                    Tests.Make.Noon,
                    StateUnderTest.Write(
                        11 + kills,
                        [
                            .. Enumerable
                                .Range(0, 40)
                                .Select(i => KeyValueOperation.Put(StateUnderTest.Key(25 * i), new byte[16])),
                        ]
                    )
                )
            );
        }

        Assert.InRange(bytes, donor.State.Size, 2 * donor.State.Size);
        Assert.Equal(donor.Digest, new StateStore(storage).State!.Digest);
        new StateStore(storage).State!.Verify();
    }

    /// <summary>
    /// The replica's peers may not have a newer state. Then only its own rows and its journal can rebuild the stable
    /// checkpoint.
    /// </summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_restart_reuses_unverified_rows_only_if_they_are_intact(bool isSound)
    {
        var before = new StateUnderTest();
        before.Execute(StateUnderTest.Fill(200));
        var stored = before.State.Store.Id!.Value;
        before.State.Store.Invalidate();
        if (!isSound)
            before.Storage.Corrupt(1, new(Tests.Make.Bytes(StateUnderTest.Key(7)), 1, []));
        var after = new StateUnderTest(storage: before.Storage);
        var stable = CheckpointCertificate.OfStart(stored with { Sequence = stored.Sequence.Next });

        _ = new CommittedReplay(
            after.State,
            new(stable, new Dictionary<SequenceNumber, Digest> { [stored.Sequence] = stored.Digest }, null)
        );

        Assert.Equal(isSound ? stored.Sequence : SequenceNumber.Zero, after.State.LastExecuted);
    }

    [Fact]
    public void A_failed_restore_changes_nothing()
    {
        var donor = new StateUnderTest();
        donor.Execute(StateUnderTest.Fill(200));
        var snapshot = donor.State.TakeSnapshot();
        var picky = new RestoreRefusingService();
        var receiver = new StateUnderTest(picky);
        receiver.Execute(StateUnderTest.Fill(10));
        var before = (receiver.State.LastExecuted, receiver.Digest);

        var download = snapshot.To(receiver).Fetch(snapshot);

        picky.Refuses = true;
        Assert.False(receiver.State.Restore(download.Result!));
        picky.Refuses = false;
        picky.Forgets = true;
        Assert.False(receiver.State.Restore(download.Result!));
        picky.Forgets = false;

        Assert.Equal(before, (receiver.State.LastExecuted, receiver.Digest));
        Assert.True(receiver.State.Restore(download.Result!));
        Assert.Equal(donor.Digest, receiver.Digest);
    }

    private static IEnumerable<string> Text(List<Chunk> chunks) =>
        chunks.Select(static c => $"{c.Id} {Convert.ToHexString(c.Bytes.Span)}");

    /// <summary>A saved state of many ranges.</summary>
    private static StateUnderTest Filled(int keys)
    {
        var state = new StateUnderTest(rangeBytes: RangeBytes);
        state.Execute(StateUnderTest.Fill(keys));
        return state;
    }

    private static StateUnderTest Make(
        Receiver kind,
        Random random,
        IReadOnlyList<Batch> before,
        IReadOnlyList<Batch> after,
        int keys,
        int rangeBytes
    )
    {
        var receiver = new StateUnderTest(rangeBytes: rangeBytes);
        switch (kind)
        {
            case Receiver.Older:
                receiver.Execute(before.Take(random.Next(before.Count + 1)));
                break;
            case Receiver.Newer:
                receiver.Execute([.. before, .. after]);
                break;
            case Receiver.Another:
                receiver.Execute(StateUnderTest.Load(random, 100, keys));
                break;
            case Receiver.Corrupted:
                receiver.Execute(before);
                foreach (var row in receiver.Storage.Current.Scan(1, KeyRange.All).Where(_ => random.Next(10) == 0))
                    receiver.Storage.Corrupt(
                        1,
                        random.Next(2) == 0 ? Row.Removal(row.KeySpan) : new(row.KeySpan, 0, [])
                    );
                receiver.State.Store.Invalidate();
                break;
        }

        return receiver;
    }

    /// <summary>A store that can refuse a state, or falsely claim that it took it.</summary>
    private sealed class RestoreRefusingService : IStateMachine
    {
        private readonly KeyValueStore _store = new();

        public bool Refuses { get; set; }

        public bool Forgets { get; set; }

        public string Name => _store.Name;

        public StateTable State => _store.State;

        public void Apply(
            ReadOnlySpan<byte> operation,
            in OperationContext context,
            System.Buffers.IBufferWriter<byte> result
        ) => _store.Apply(operation, context, result);

        public void Query(ReadOnlySpan<byte> operation, System.Buffers.IBufferWriter<byte> result) =>
            _store.Query(operation, result);

        public bool Restore(StateTable state) => !Refuses && (Forgets || _store.Restore(state));
    }
}

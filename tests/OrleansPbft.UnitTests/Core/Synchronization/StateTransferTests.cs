using OrleansPbft.Tests;

namespace OrleansPbft.Core.Tests;

/// <summary>
/// A fetched state is equal to the donor's and behaves like it. Only the parts that differ were fetched.
/// </summary>
public sealed class StateTransferTests
{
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
            var leafBytes = 1 << random.Next(6, 12);
            var donor = new StateUnderTest(leafBytes: leafBytes);
            donor.Execute(before);
            var snapshot = donor.State.TakeSnapshot();
            Assert.Equal((donor.State.LastExecuted, donor.Digest), (snapshot.Sequence, snapshot.Digest));
            var answers = after.Select(donor.Execute).ToArray();

            foreach (var kind in Enum.GetValues<Receiver>())
            {
                var receiver = Make(kind, random, before, after, keys, leafBytes);
                var download = snapshot.To(receiver).Fetch(snapshot);

                Assert.True(download.IsComplete);
                Assert.True(receiver.State.Restore(download.Target!));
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
            restored == 5 * 40 && fetched > 4000 && executed > 150,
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
            Assert.True(next.To(new()).Fetch(next).IsComplete);
        }
    }

    /// <summary>Three neighbours of 20,000 entries are new. The header, their path and the sessions are fetched.</summary>
    [Fact]
    public void Only_the_pages_that_differ_are_fetched_and_older_ones_are_not_even_read()
    {
        PropertyCheck.NeedsLargeInput();
        var (donor, receiver) = (Filled(20_000), Filled(20_000));
        donor.Execute(StateUnderTest.Count(201, 1, 2, 3));
        var snapshot = donor.State.TakeSnapshot();
        receiver.Storage.Reads = 0;

        var download = snapshot.To(receiver, completeUpTo: receiver.State.LastExecuted).Fetch(snapshot);

        Assert.InRange(download.ChunksTaken, 5, 9);
        Assert.Equal((download.ChunksTaken - 1, snapshot.Bytes), (receiver.Storage.Reads, download.BytesPresent));
        Assert.True(receiver.State.Restore(download.Target!));
        Assert.Equal(donor.Digest, receiver.Digest);
        var again = snapshot.To(receiver).Fetch(snapshot);
        Assert.Equal((1, true), (again.ChunksTaken, again.IsComplete)); // only the header
    }

    [Fact]
    public void A_replica_that_was_killed_during_a_transfer_fetches_no_page_again()
    {
        var snapshot = Filled(3000).State.TakeSnapshot();
        var receiver = new StateUnderTest();
        var first = snapshot.To(receiver).Fetch(snapshot, chunks: 30);
        Assert.False(first.IsComplete);

        var second = snapshot.To(new(storage: receiver.Storage)).Fetch(snapshot);

        Assert.True(second.IsComplete);
        Assert.Equal(snapshot.Pages().Length + 2, first.ChunksTaken + second.ChunksTaken); // the header twice
    }

    /// <summary>
    /// The target changes after every few chunks, and every entry changes now and then. Fetched parts are kept.
    /// </summary>
    [Fact]
    public void A_transfer_keeps_fetched_parts_when_its_target_changes()
    {
        PropertyCheck.NeedsLargeInput();
        var donor = new StateUnderTest();
        donor.Execute(StateUnderTest.Fill(20_000));
        var snapshot = donor.State.TakeSnapshot();
        var whole = snapshot.To(new()).Fetch(snapshot).BytesTaken;
        var receiver = new StateUnderTest();
        var download = snapshot.To(receiver);
        var (bytes, targets) = (0L, 1);
        for (; !download.Fetch(snapshot, chunks: 20).IsComplete && targets < 100; targets++)
        {
            bytes += download.BytesTaken;
            donor.Execute(StateUnderTest.Count(200 + targets, targets));
            snapshot = donor.State.TakeSnapshot();
            download = snapshot.To(receiver);
        }

        Assert.InRange(targets, 3, 50);
        Assert.True(bytes < 2 * whole, $"{bytes} fetched of {whole}");
        Assert.True(receiver.State.Restore(download.Target!));
        Assert.Equal(donor.Digest, receiver.Digest);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Whichever_page_is_missing_or_damaged_only_that_one_is_fetched(bool isMissing)
    {
        var (snapshot, receiver) = (Filled(500).State.TakeSnapshot(), Filled(500));
        Assert.Contains(snapshot.Pages(), static page => !page.IsLeaf);

        foreach (var page in snapshot.Pages())
        {
            if (isMissing)
                receiver.Storage.Delete(page.Id);
            else
                receiver.Storage.Rot(page.Id);

            Assert.Equal(2, snapshot.To(receiver).Fetch(snapshot).ChunksTaken); // with the header
            Assert.Equal(page.Bytes, receiver.Storage.Read(page.Id));
        }
    }

    [Fact]
    public void A_failed_restore_changes_nothing()
    {
        var donor = new StateUnderTest();
        donor.Execute(StateUnderTest.Fill(200));
        var snapshot = donor.State.TakeSnapshot();
        var picky = new PickyService();
        var receiver = new StateUnderTest(picky);
        receiver.Execute(StateUnderTest.Fill(10));
        var before = (receiver.State.LastExecuted, receiver.Digest);

        var download = snapshot.To(receiver).Fetch(snapshot);

        picky.Refuses = true;
        Assert.False(receiver.State.Restore(download.Target!));
        picky.Refuses = false;
        picky.Forgets = true;
        Assert.False(receiver.State.Restore(download.Target!));
        picky.Forgets = false;

        Assert.Equal(before, (receiver.State.LastExecuted, receiver.Digest));
        Assert.True(receiver.State.Restore(download.Target!));
        Assert.Equal(donor.Digest, receiver.Digest);
    }

    /// <summary>A snapshot is not a copy: one write costs one path, and the leaf of the sessions.</summary>
    [Fact]
    public void A_snapshot_costs_only_the_changes_since_the_last_one()
    {
        PropertyCheck.NeedsLargeInput();
        var donor = Filled(20_000);
        var written = donor.State.Pages.Writes;

        donor.Execute(StateUnderTest.Count(201, 1));
        donor.State.TakeSnapshot();

        Assert.InRange(donor.State.Pages.Writes - written, 4, 8);
    }

    private static IEnumerable<string> Text(List<Chunk> chunks) =>
        chunks.Select(static c => $"{c.Id} {Convert.ToHexString(c.Bytes.Span)}");

    /// <summary>A state of several levels, whose pages are written.</summary>
    private static StateUnderTest Filled(int keys)
    {
        var state = new StateUnderTest();
        state.Execute(StateUnderTest.Fill(keys));
        state.State.TakeSnapshot();
        return state;
    }

    private static StateUnderTest Make(
        Receiver kind,
        Random random,
        IReadOnlyList<Batch> before,
        IReadOnlyList<Batch> after,
        int keys,
        int leafBytes
    )
    {
        var receiver = new StateUnderTest(leafBytes: leafBytes);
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
                foreach (var page in receiver.State.TakeSnapshot().Pages().Where(_ => random.Next(10) == 0))
                    receiver.Storage.Rot(page.Id);
                break;
        }

        receiver.State.TakeSnapshot(); // writes its pages
        return receiver;
    }

    /// <summary>A store that can refuse a state, or falsely claim that it took it.</summary>
    private sealed class PickyService : IStateMachine
    {
        private readonly KeyValueStore _store = new();

        public bool Refuses { get; set; }

        public bool Forgets { get; set; }

        public string Name => _store.Name;

        public StateTree State => _store.State;

        public void Apply(
            ReadOnlySpan<byte> operation,
            in OperationContext context,
            System.Buffers.IBufferWriter<byte> result
        ) => _store.Apply(operation, context, result);

        public void Query(ReadOnlySpan<byte> operation, System.Buffers.IBufferWriter<byte> result) =>
            _store.Query(operation, result);

        public bool Restore(StateTree state) => !Refuses && (Forgets || _store.Restore(state));
    }
}

using System.Security.Cryptography;
using System.Text;
using OrleansPbft.Core.Tests;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.Ledger.LedgerUnderTest;

namespace OrleansPbft.Services.Tests.Ledger;

/// <summary>What the ledger answers, to whom, and at which cost.</summary>
public sealed class LedgerServiceTests
{
    private const int Tile = MerkleLog.TileWidth;

    [Fact]
    public void Tiles_and_entry_bundles_match_the_specification()
    {
        var ledger = new LedgerUnderTest().Fill(Tile + 3);
        var leaves = ledger.Model.Leaves;

        Assert.Equal(leaves.SelectMany(static leaf => (byte[])[0, 65, .. leaf]), Read(null, leaves.Count * 67));
        Assert.Equal(leaves.SelectMany(static leaf => SHA256.HashData([0, .. leaf])), Read(0, leaves.Count * 32));
        Assert.Equal(ledger.Model.Tree.Root(Tile), new Digest(Read(1, 32)));

        byte[] Read(int? level, int length) => AssertDone(ledger.Ask(new ReadTiles(level, 0, length))).ToArray();
    }

    [Fact]
    public void Large_refused_or_unprivileged_calls_evict_no_entries()
    {
        var ledger = new LedgerUnderTest(Options with { LedgerMiB = 1 }).Fill(3);
        var padding = Make.Bytes(new string(' ', 250_000));
        ReadOnlyMemory<byte>[] calls =
        [
            padding, // addressed to no service
            ForStore(padding),
            ForLedger(padding),
            ForLedger([.. new ReadLedgerRange().Encode(), .. padding]),
            ForLedger([.. new EraseBody(0).Encode(), .. padding]),
        ];

        foreach (var call in Enumerable.Repeat(calls, 5).SelectMany(static calls => calls))
            ledger.Submit(Stranger, call);

        Assert.InRange(ledger.Service.Size, 1, 20_000);
        Assert.Equal([0], ledger.ReadHistory("key 0"));
        Assert.Equal(ledger.Model.Tree.Root(ledger.Model.Count), ledger.Store.GetRoot(ledger.Model.Count));
        Assert.Equal(ledger.Model.Bodies[6], ledger.ReadBody(6, Stranger));
        AssertDone(ledger.Erase(6));
    }

    [Fact]
    public void Data_longer_than_a_result_is_returned_in_parts()
    {
        var ledger = new LedgerUnderTest(Options with { MaxResultBytes = 8192 });
        ledger.Submit(LongCall(200_000));
        ledger.Fill(Tile);

        Assert.InRange(ledger.ReadEntry(0).Part.Length, 8000, 8192);
        Assert.Equal(ledger.Model.Bodies[0], ledger.ReadBody(0));
        Assert.True(ledger.ReadEntry(0, int.MaxValue).Part.IsEmpty);
        Assert.InRange(AssertDone(ledger.Ask(new ReadTiles(null, 0, Tile * 67))).Length, 8000, 8192);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(10)]
    [InlineData(long.MaxValue)]
    public void The_usual_read_of_an_entry_needs_no_serializer(long index) =>
        Assert.Equal(new ReadEntry(index, 0), ReadEntry.Recognize(new ReadEntry(index, 0).Encode()));

    [Theory]
    [InlineData("""{"$type":"entry","index":,"offset":0}""", "no command")]
    [InlineData("""{"$type":"entry","index":01,"offset":0}""", "no command")]
    [InlineData("""{"$type":"entry","index":+1,"offset":0}""", "no command")]
    [InlineData("""{"$type":"entry","index":9223372036854775808,"offset":0}""", "no command")]
    [InlineData("", "no command")]
    [InlineData("null", "no command")]
    [InlineData("{}", "no command")]
    [InlineData("""{"$type":"drop"}""", "no command")]
    [InlineData("""{"$type":"\ud800"}""", "no command")]
    [InlineData("""{"$type":"entry","index":0}""", "no command")]
    [InlineData("""{"$type":"entry","index":0,"index":1,"offset":0}""", "no command")]
    [InlineData("""{"$type":"history","key":null,"before":1,"limit":1}""", "no command")]
    [InlineData("""{"$type":"entry","index":-1,"offset":0}""", "has no entry -1")]
    [InlineData("""{"$type":"entry","index":3,"offset":0}""", "has no entry 3")]
    [InlineData("""{"$type":"entry","index":0,"offset":-1}""", "negative")]
    [InlineData("""{"$type":"tiles","level":8,"offset":0,"length":1}""", "no such tiles")]
    [InlineData("""{"$type":"tiles","level":-1,"offset":0,"length":1}""", "no such tiles")]
    [InlineData("""{"$type":"tiles","level":0,"offset":0,"length":0}""", "no such tiles")]
    [InlineData("""{"$type":"tiles","level":0,"offset":-1,"length":1}""", "no longer retain")]
    [InlineData("""{"$type":"tiles","level":0,"offset":1,"length":96}""", "does not have")]
    [InlineData("""{"$type":"tiles","level":0,"offset":9223372036854775807,"length":9}""", "does not have")]
    [InlineData("""{"$type":"history","key":"a","before":1,"limit":0}""", "1 to 100")]
    [InlineData("""{"$type":"history","key":"a","before":1,"limit":101}""", "1 to 100")]
    public void A_wrong_command_is_rejected_with_the_same_reason_whether_it_is_ordered_or_not(
        string json,
        string reason
    )
    {
        var (ledger, operation) = (new LedgerUnderTest().Fill(3), ForLedger(Make.Bytes(json)));

        AssertRejected(reason, Decode(ledger.State.Query(new(Alice, 1, [operation], default), out _))[0]);
        AssertRejected(reason, ledger.Submit(operation)[0]);
    }

    [Fact]
    public void An_entry_that_is_no_longer_retained_is_refused()
    {
        var ledger = new LedgerUnderTest(Options with { LedgerMiB = 1 }).Fill(Tile + 60, valueBytes: 20_000);
        ledger.Service.Signer = (new(42), TestMembers.Key("a/voting"));

        Assert.All<LedgerCommand>(
            [new ReadEntry(Tile - 1, 0), new SignCheckpoint(Tile - 1), new ReadTiles(0, (Tile * 32) - 1, 1)],
            command => AssertRejected("no longer retain", ledger.Ask(command))
        );
        AssertDone(ledger.Ask(new SignCheckpoint(Tile)));
    }

    /// <summary>
    /// Signatures differ between replicas, so as results of ordered requests they would make the states diverge.
    /// </summary>
    [Fact]
    public void Signatures_are_never_ordered()
    {
        var ledger = new LedgerUnderTest().Fill(1);
        ledger.Service.Signer = (new(42), TestMembers.Key("a/voting"));

        AssertDone(ledger.Ask(new SignCheckpoint(0)));
        AssertRejected("Only a single replica", ledger.Submit(ForLedger(new SignCheckpoint(0)))[0]);

        AssertRejected("has no entry 3", ledger.Ask(new SignCheckpoint(3)));
    }

    [Fact]
    public void Only_the_role_authority_erases_and_only_with_an_ordered_operation()
    {
        var (ledger, without) = (new LedgerUnderTest().Fill(1), new LedgerUnderTest(hasAuthority: false).Fill(1));

        AssertRejected("Only the role authority", ledger.Submit(Alice, ForLedger(new EraseBody(0)))[0]);
        AssertRejected("not read-only", ledger.Ask(new EraseBody(0), Authority));
        AssertRejected("has no entry 9", ledger.Erase(9));
        AssertRejected("has no entry -1", ledger.Erase(-1));
        AssertRejected("no role authority", without.Erase(0));

        Assert.Equal(ledger.Model.Bodies[0], ledger.ReadBody(0));
    }

    [Fact]
    public void A_body_is_shown_to_its_caller_and_permitted_readers_and_a_leaf_to_everybody()
    {
        var ledger = new LedgerUnderTest();
        ledger.Submit(
            Put("public"),
            ForPrivateLog("private"),
            ForLedger(new ReadLedgerRange()),
            "for no service"u8.ToArray()
        );

        Assert.Equal([0, 1, 2, 3], ShownTo(Alice));
        Assert.Equal([0, 1], ShownTo(PrivateLog.PermittedReader));
        Assert.Equal([0], ShownTo(Stranger));
        Assert.Equal([0], ShownTo(Authority));
        var withheld = EntryPart.Read(AssertDone(ledger.Submit(Stranger, ForLedger(new ReadEntry(1, Offset: 5)))[0]));
        Assert.Equal((EntryPart.Withheld, 0), (withheld.BodyBytes, withheld.Part.Length));
        Assert.Equal(ledger.Model.Leaves[1], withheld.Leaf.Encode());

        IEnumerable<int> ShownTo(ClientId reader) =>
            Enumerable.Range(0, 4).Where(i => ledger.ReadBody(i, reader).SequenceEqual(ledger.Model.Bodies[i]));
    }

    [Fact]
    public void Everybody_sees_an_erasure_and_nobody_can_erase_it()
    {
        var ledger = new LedgerUnderTest();
        ledger.Submit(Put("secret"));
        AssertDone(ledger.Submit(Authority, ForLedger(new EraseBody(0)))[0]);

        AssertRejected("records an erasure", ledger.Submit(Authority, ForLedger(new EraseBody(1)))[0]);
        Assert.Equal(ledger.Model.Bodies[1], ledger.ReadBody(1, Stranger));
    }

    [Fact]
    public void The_operator_reads_a_private_call()
    {
        var ledger = new LedgerUnderTest();
        ledger.Submit(ForPrivateLog("private"));

        Assert.Equal(
            ledger.Model.Bodies[0],
            EntryPart.Read(ledger.Service.Inspect(new ReadEntry(0, 0).Encode())).Part.ToArray()
        );
    }

    [Fact]
    public void An_operation_is_found_by_its_batch_and_position_also_after_its_erasure()
    {
        var ledger = new LedgerUnderTest().Fill(600);
        ledger.Erase(299);

        Assert.All([0, 1, 255, 256, 299, 599], index => Assert.Equal($"{index}", Find((index / 100) + 1, index % 100)));
        Assert.All([Find(0, 0), Find(1, 100), Find(2, -1), Find(8, 0)], static found => Assert.Equal("null", found));

        string Find(long sequence, int operation) =>
            Encoding.UTF8.GetString(AssertDone(ledger.Ask(new FindEntry(sequence, operation))).Span);
    }

    [Fact]
    public void A_history_has_only_the_calls_that_changed_the_key()
    {
        var ledger = new LedgerUnderTest();

        ledger.Submit(
            ForStore(KeyValueOperation.Delete("a")), // the key does not exist
            Put("a"),
            ForStore(KeyValueOperation.Get("a")),
            ForStore(KeyValueOperation.Put("a", [1], ifVersion: 99)),
            ForStore(KeyValueOperation.Increment("a")), // the value is not a number
            Put("ab"),
            ForStore(KeyValueOperation.Delete("a")),
            ForStore([0xff]),
            ForStore(KeyValueOperation.Increment("a"))
        );

        Assert.Equal([8, 6, 1], ledger.ReadHistory("a"));
    }

    [Fact]
    public void Names_with_the_same_checksum_are_distinguished()
    {
        var (names, ledger) = (new Dictionary<uint, string>(), new LedgerUnderTest());
        var random = new Random(1);
        string name;
        do name = random.GetHexString(16);
        while (names.TryAdd(ChecksumOf(name), name));
        var twin = names[ChecksumOf(name)];

        ledger.Submit(Put(name), Put(twin));

        Assert.Equal([0], ledger.ReadHistory(name));
        Assert.Equal([1], ledger.ReadHistory(twin));
        ledger.Erase(0);
        Assert.Equal([1, 0], ledger.ReadHistory(twin)); // now there is only the checksum

        static uint ChecksumOf(string name) =>
            Make.Bytes(name).Aggregate(0u, static (sum, value) => System.Numerics.BitOperations.Crc32C(sum, value));
    }

    [Theory]
    [InlineData(1, 20)]
    [InlineData(7, long.MaxValue)]
    [InlineData(100, 900)]
    [InlineData(100, 899)]
    [InlineData(100, 0)]
    [InlineData(100, long.MinValue)]
    public void Pages_list_each_entry_once(int limit, long before)
    {
        var ledger = new LedgerUnderTest();
        ledger.Submit([.. Enumerable.Range(0, 900).Select(static i => Put(i % 3 == 1 ? "x" : "a"))]);

        var pages = ledger.ReadPages(new("a", before, limit));

        Assert.Equal(
            Enumerable.Range(0, 900).Where(i => i % 3 != 1 && i < before).Select(static i => (long)i).Reverse(),
            pages.SelectMany(static page => page.Indexes)
        );
        Assert.All(pages[..^1], page => Assert.Equal(limit, page.Indexes.Length));
    }

    [Fact]
    public void A_long_search_is_cut_into_pages_of_bounded_work()
    {
        var ledger = new LedgerUnderTest();
        for (var i = 0; i < 50; i++)
            ledger.Submit(Put("old", 32 << 10));
        var query = new ReadHistory("old", long.MaxValue, Limit: 100);

        var pages = ledger.ReadPages(query);
        var results = Decode(ledger.Query(Alice, [query, query], out var work));

        Assert.InRange(pages.Count, 2, 3);
        Assert.Equal(
            Enumerable.Range(0, 50).Reverse(),
            pages.SelectMany(static page => page.Indexes).Select(static index => (int)index)
        );
        Assert.Equal(
            [ExecutionStatus.Done, ExecutionStatus.NotExecuted],
            results.Select(static result => result.Status)
        );
        Assert.InRange(work, 1 << 20, (1 << 20) + (2 * Options.MaxResultBytes));
    }

    [Fact]
    public void A_read_gets_a_limited_number_of_signatures_and_is_charged_for_each()
    {
        var ledger = new LedgerUnderTest().Fill(1);
        ledger.Service.Signer = (new(42), TestMembers.Key("a/voting"));

        var results = Decode(ledger.Query(Alice, Enumerable.Repeat(new SignCheckpoint(0), 1000), out var work));

        Assert.Equal(63, results.Count(static result => result.Status == ExecutionStatus.Done));
        Assert.True(work >= 1 << 20);
    }

    /// <summary>
    /// The counted work decides which operations still run and which requests are deferred, so it must be equal at all
    /// replicas.
    /// </summary>
    [Fact]
    public void An_ordered_operation_takes_the_same_work_whatever_a_replica_has_cached_or_signed()
    {
        var warm = new LedgerUnderTest().Fill(5 * Tile, valueBytes: 100);
        warm.Service.Signer = (new(42), TestMembers.Key("a/voting"));
        LedgerCommand[] commands =
        [
            new ReadEntry(3, 0),
            new ReadEntry((5 * Tile) - 1, 0),
            new ReadTiles(Level: 0, Offset: 100, Length: 20_000),
            new ReadHistory("key 3", Before: 1200, Limit: 5),
            new EraseBody(3),
        ];

        foreach (var command in commands)
        {
            var cold = warm.Restart(cacheBytes: 0);
            warm.Query(Alice, [new SignCheckpoint(1000), command], out _);
            var request = warm.NextRequest(Authority, Put("key"), ForLedger(command));

            Assert.Equal(warm.Execute(request), cold.TryExecute(request));

            Assert.Equal(warm.Service.Steps, cold.Service.Steps);
            Assert.NotEqual(0, cold.Service.Steps);
        }
    }
}

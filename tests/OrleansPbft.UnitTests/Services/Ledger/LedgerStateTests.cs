using OrleansPbft.Core;
using OrleansPbft.Core.Tests;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.Ledger.LedgerUnderTest;

namespace OrleansPbft.Services.Tests.Ledger;

/// <summary>The ledger as a part of the replicated state: what it records, keeps and drops.</summary>
public sealed class LedgerStateTests
{
    private const int MiB = 1 << 20;
    private const int Tile = MerkleLog.TileWidth;

    private static readonly ProtocolOptions Small = Options with { LedgerMiB = 1, MaxResultBytes = 8192 };

    /// <summary>One replica runs on. The other is often restored, with a tiny cache, and answers reads.</summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(1)]
    [InlineData(2, Traits = ["Category", "Nightly", "Category", "Sweep"])]
    public void Random_batches_give_the_ledger_of_the_model_wherever_a_replica_is_restored(int seed)
    {
        var options = Small with { CheckpointInterval = 1 };
        var (random, steady, restored) = (new Random(seed), new LedgerUnderTest(options), new LedgerUnderTest(options));
        var (model, statuses) = (steady.Model, new HashSet<ExecutionStatus>());
        var (erased, changes) = (new HashSet<long>(), new List<(long Index, string Key)>());

        while (model.Count < 8 * Tile)
        {
            Request[] batch =
            [
                .. new[] { Alice, Stranger, Authority }
                    .Where(_ => random.Next(4) > 0)
                    .Select(client =>
                        steady.NextRequest(
                            client,
                            [.. Enumerable.Range(0, 1 + random.Next(30)).Select(_ => Draw(random, model.Count))]
                        )
                    ),
            ];
            var replies = steady.Execute(batch);
            var results = replies.SelectMany(static reply => Decode(reply));
            foreach (var (operation, result) in batch.SelectMany(static request => request.Operations).Zip(results))
                Note(operation, result);

            restored = random.Next(3) == 0 ? restored.Restart(cacheBytes: 64 << 10) : restored;
            Assert.Equal(replies, restored.TryExecute(batch));
            Assert.Equal(steady.State.ComputeDigest(), restored.State.ComputeDigest());
            Assert.InRange(restored.Service.Size, 0, MiB);
            var (first, count) = restored.Service.Range;
            Assert.Equal(model.Count, count);
            var (key, now) = ($"{random.Next(5)}", restored.Store);
            Assert.Equal(
                changes
                    .Where(change => change.Key == key && change.Index >= first)
                    .Select(static change => change.Index)
                    .Where(index => now.ReadBody(index).Length > 0)
                    .Reverse(),
                restored.ReadHistory(key).Where(index => !erased.Contains(index))
            );
            if (first < count)
                AssertProven(now, model, random.Next((int)first, (int)count), model.Count);
        }

        var (store, hasBodies) = (restored.Store, false);
        for (var index = (int)store.First; index < store.Count; index++)
        {
            AssertProven(store, model, index, size: index + 1);
            var body = store.ReadBody(index);
            hasBodies |= body.Length > 0; // the oldest ones may be dropped
            Assert.Equal(hasBodies && !erased.Contains(index) ? model.Bodies[index] : [], body);
        }

        Assert.True(store.First > 0 && hasBodies && erased.Any(position => position >= store.First));
        Assert.Superset(
            new HashSet<ExecutionStatus>
            {
                ExecutionStatus.Done,
                ExecutionStatus.Rejected,
                ExecutionStatus.NotExecuted,
            },
            statuses
        );

        void Note(ReadOnlyMemory<byte> operation, OperationResult result)
        {
            statuses.Add(result.Status);
            if (result.Status != ExecutionStatus.Done)
                return;
            if (ServiceAddress.IsFor(operation.Span, 2) && LedgerCommand.Decode(operation.Span[1..]) is EraseBody erase)
                erased.Add(erase.Index);
            for (var key = 0; key < 5; key++)
            {
                // Address, code, length of the key, and the key.
                if (operation.Span.StartsWith(Put($"{key}").Span[..5]))
                    changes.Add((result.LedgerIndex!.Value, $"{key}"));
            }
        }
    }

    [Fact]
    public void A_repeated_request_gets_its_index_again_and_neither_repeats_nor_reads_add_entries()
    {
        var ledger = new LedgerUnderTest().Fill(3);
        var request = ledger.NextRequest(Alice, Put("a"), Put("b"));
        var replies = ledger.Execute(request);

        Assert.Equal(replies, ledger.TryExecute(request));
        Assert.Null(ledger.Ask(new ReadLedgerRange()).LedgerIndex);
        Assert.Equal("""{"first":0,"count":5}""", ledger.Ask(new ReadLedgerRange()).ToString());
    }

    [Fact]
    public void Equal_calls_with_equal_results_have_different_digests()
    {
        var ledger = new LedgerUnderTest();

        ledger.Submit(ForPrivateLog("same"), ForPrivateLog("same"));
        ledger.Submit(ForPrivateLog("same"));

        Assert.Distinct(Enumerable.Range(0, 3).Select(i => ledger.ReadEntry(i).Leaf.Body));
    }

    [Fact]
    public void The_largest_results_leave_room_for_the_index()
    {
        var ledger = new LedgerUnderTest();
        ledger.Submit(LongCall(200_000));

        var replies = ledger.Execute(ledger.NextRequest(Alice, ForLedger(new ReadEntry(0, 0))));

        AssertDone(Decode(replies[0])[0]);
        Assert.Equal(Options.MaxResultBytes, replies[0].Length);
    }

    [Theory]
    [InlineData(0, 0)] // in the block that is not full yet
    [InlineData(0, 600)]
    [InlineData(5000, 0)] // over several blocks
    [InlineData(5000, 600)]
    public void Erasing_removes_call_and_names_from_all_pages_and_changes_nothing_else(int padding, int later)
    {
        var ledger = new LedgerUnderTest().Fill(10);
        ledger.Submit(
            ForStore(
                KeyValueOperation.Put("secret", Make.Bytes(string.Join(' ', Enumerable.Repeat("secret", 1 + padding))))
            )
        );
        ledger.Fill(later + 1);
        Assert.True(Has(ledger, "secret"));

        AssertDone(ledger.Erase(10));
        var deletion = ledger.Submit(ForStore(KeyValueOperation.Delete("secret")))[0].LedgerIndex!.Value;
        AssertDone(ledger.Erase(deletion));

        Assert.False(Has(ledger, "secret"));
        var restarted = ledger.Restart();
        Assert.Equal(0, restarted.ReadEntry(10).BodyBytes);
        Assert.All([9, 11, later + 12], i => Assert.Equal(ledger.Model.Bodies[i], restarted.Store.ReadBody(i)));
        AssertProven(restarted.Store, ledger.Model, index: 10, ledger.Model.Count);
        Assert.Equal([deletion, 10], restarted.ReadHistory("secret"));
    }

    [Fact]
    public void An_ordered_read_of_a_body_leaves_no_copy_in_the_ledger()
    {
        var ledger = new LedgerUnderTest();
        ledger.Submit(ForPrivateLog("secret"));
        Assert.True(AssertDone(ledger.Submit(ForLedger(new ReadEntry(0, 0)))[0]).Span.EndsWith("secret"u8));

        AssertDone(ledger.Erase(0));

        Assert.DoesNotContain(ledger.Service.State.Rows, static row => row.Value.Span.IndexOf("secret"u8) >= 0);
    }

    /// <summary>
    /// The oldest retained block of bodies can begin with the bodies of entries that are no longer retained.
    /// </summary>
    [Fact]
    public void Erasing_an_entry_that_is_no_longer_retained_removes_its_remaining_bytes()
    {
        var ledger = new LedgerUnderTest(Small).Fill(Tile - 1);
        ledger.Submit(ForPrivateLog("secret"));
        while (ledger.Service.Range.First == 0)
            ledger.Submit(Put("key", ledger.Service.Size < MiB - 100_000 ? 50_000 : 2000));
        Assert.True(Has(ledger, "secret"));

        AssertDone(ledger.Erase(Tile - 1));

        Assert.False(Has(ledger, "secret"));
        Assert.Equal(ledger.Model.Bodies[Tile], ledger.ReadBody(Tile));
    }

    [Fact]
    public void A_batch_that_is_larger_than_the_retention_loses_its_oldest_bodies_but_not_their_proofs()
    {
        var ledger = new LedgerUnderTest(Small);

        ledger.Submit([.. Enumerable.Repeat(Put("key", 60_000), 20)]);

        Assert.InRange(ledger.Service.Size, MiB - (17 << 10), MiB);
        Assert.Equal(Enumerable.Range(3, 17), Enumerable.Range(0, 20).Where(i => ledger.ReadBody(i).Length > 0));
        Assert.Equal(17, ledger.ReadHistory("key").Length);
        AssertProven(ledger.Store, ledger.Model, index: 0, size: 1);
        AssertDone(ledger.Erase(0)); // nothing of this body is left
        AssertDone(ledger.Erase(2)); // the end of this body is left
        Assert.Equal(ledger.Model.Bodies[4], ledger.ReadBody(4));
    }

    [Fact]
    [Trait("Category", "Long")]
    public void Pruning_drops_the_tiles_of_all_levels_that_no_retained_proof_needs()
    {
        var (store, leaves) = (LedgerStore.Open(new())!, new List<byte[]>());
        var definition = new Rfc6962(leaves);

        while (store.Count < (Tile + 4) * Tile)
        {
            store.Append(new(Alice, new(1), new(1), Position: 0, Seed: 0, FormatVersions.Newest), [1]);
            store.AppendChange("key"u8);
            leaves.Add(store.ReadLeaf(store.Count - 1));
            if (store.Count % Tile is not (0 or 100))
                continue;
            store.Prune(maxBytes: 0);
            Assert.Equal(store.Count / Tile * Tile, store.First);
            Assert.InRange(store.Size, 1, 64 << 10);
            if (store.Count % Tile == 0 || store.First / Tile is > 2 and < Tile - 2)
                continue;
            store = LedgerStore.Open(store.State.Copy())!;
            Assert.Equal(
                definition.Path((int)store.First, leaves.Count),
                store.GetInclusionProof(store.First, store.Count)
            );
        }

        Assert.Equal(Tile * Digest.Bytes, store.Hashes(level: 1).Start);
    }

    [Fact]
    public void A_lower_retention_prunes_one_MiB_per_batch_equally_at_a_restarting_replica()
    {
        var steady = new LedgerUnderTest().Fill(900, valueBytes: 5000).Restart(Options with { LedgerMiB = 1 });
        var (restarting, batches) = (steady, 0);

        for (var before = steady.Service.Size; before > MiB; before = steady.Service.Size, batches++)
        {
            restarting = restarting.Restart();
            var request = steady.NextRequest(Alice, LongCall(50_000));
            steady.Execute(request);
            restarting.TryExecute(request);
            var target = Math.Max(MiB, before - MiB);
            Assert.InRange(steady.Service.Size, target - (48 << 10), target);
            Assert.Equal(steady.Service.State.Root, restarting.Service.State.Root);
        }

        Assert.Equal(4, batches);
    }

    [Fact]
    public void The_ledger_does_not_count_against_the_quota_and_works_in_a_full_state()
    {
        var ledger = new LedgerUnderTest(Options with { MaxStateMiB = 1 });
        ledger.Submit([.. Enumerable.Repeat(Put("one", 60_000), 20)]);
        Assert.True(ledger.Service.Size > MiB);
        AssertDone(ledger.Submit(Put("two"))[0]);
        ledger.Fill(18, valueBytes: 60_000);

        var refused = ledger.Submit(Put("three"))[0];

        Assert.Equal(ExecutionStatus.Rejected, refused.Status);
        Assert.Equal(ledger.Model.Bodies[^1], ledger.ReadBody(refused.LedgerIndex!.Value));
        Assert.Empty(ledger.ReadHistory("three"));
        AssertDone(ledger.Erase(0));
    }

    [Fact]
    public void With_any_row_of_the_ledger_damaged_a_replica_gives_the_right_answer_or_none()
    {
        var sound = new LedgerUnderTest().Fill(Tile + 50, valueBytes: 100);
        var snapshot = sound.State.TakeSnapshot();
        var table = (byte)(snapshot.Header.Tables.Length - 1);
        var rows = snapshot.Rows.Scan(table, KeyRange.All).ToArray();
        LedgerCommand[] reads =
        [
            new ReadEntry(3, 0),
            new ReadTiles(Level: 0, Offset: 0, Length: 100),
            new ReadHistory("key 3", long.MaxValue, Limit: 1),
        ];
        Assert.True(sound.State.Restore(snapshot));
        var request = sound.NextRequest(Authority, ForLedger(new EraseBody(3)), Put("key"));
        var (answer, replies) = (sound.Query(Alice, reads, out _)!, sound.Execute(request));
        var (lostReads, lostBatches) = (0, 0);

        foreach (var row in rows)
        {
            var (reader, writer) = (Damaged(row), Damaged(row));
            if (reader.Query(Alice, reads, out _) is { } read)
                Assert.Equal(answer, read);
            else
                lostReads++;
            if (writer.TryExecute(request) is not { } results)
            {
                lostBatches++;
                writer.Storage.Corrupt(table, row);
                writer.Storage.RepairedDamage = writer.Storage.Damage;
                Assert.True(writer.State.Restore(snapshot));
                results = writer.TryExecute(request);
            }

            Assert.Equal(replies, results);
            Assert.Equal(sound.State.ComputeDigest(), writer.State.ComputeDigest());
        }

        Assert.InRange(lostReads, 1, rows.Length - 1);
        Assert.InRange(lostBatches, 1, rows.Length - 1);

        LedgerUnderTest Damaged(Row row)
        {
            var replica = new LedgerUnderTest();
            Assert.True(replica.State.Restore(snapshot));
            replica.Storage.MakeUnreadable(table, row.KeySpan);
            return replica;
        }
    }

    [Fact]
    public void A_table_that_is_no_ledger_is_refused_and_changes_nothing()
    {
        var (ledger, other) = (new LedgerUnderTest().Fill(3), new StateTable());
        other.Set("key"u8, "value"u8);

        Assert.False(ledger.Service.Restore(other));

        Assert.Equal(new LedgerRange(0, 3), ledger.Service.Range);
    }

    [Theory]
    [InlineData(0, "1", false)]
    [InlineData(64, "0", false)]
    [InlineData(64, "1", true)]
    [InlineData(64, "65", true)]
    public void A_proposal_can_change_the_retention_but_not_whether_there_is_a_ledger(
        int now,
        string next,
        bool isValid
    )
    {
        var (current, changes) = (Found(ledgerMiB: now).Current, TestMembers.Changes(("option:LedgerMiB", next)));

        if (isValid)
            Assert.Equal(next, $"{ConfigurationRules.Check(current, changes).Options.LedgerMiB}");
        else
            Assert.Contains(
                "LedgerMiB cannot change from or to 0",
                Assert.Throws<InvalidDataException>(() => ConfigurationRules.Check(current, changes)).Message,
                StringComparison.Ordinal
            );
    }

    private static ReadOnlyMemory<byte> Draw(Random random, int count)
    {
        var (key, recent) = ($"{random.Next(5)}", count - random.Next(-5, 300));
        return random.Next(200) switch
        {
            < 1 => Put(key, random.Next(250_000)), // mostly refused, and abridged
            < 2 => LongCall(random.Next(250_000)),
            < 4 => new byte[random.Next(2)], // addressed to no service
            < 8 => ForLedger("nonsense"u8.ToArray()),
            < 20 => ForLedger(new EraseBody(recent)),
            < 26 => ForLedger(new ReadEntry(recent, 0)),
            < 30 => ForLedger(new ReadHistory(key, recent, Limit: 10)),
            < 33 => ForLedger(new ReadTiles(Level: null, recent * LedgerLeaf.BundledBytes, Length: 10_000)),
            < 40 => ForStore(KeyValueOperation.Get(key)),
            < 60 => ForPrivateLog($"{key} {key}"),
            _ => Put(key, random.Next(100)),
        };
    }

    private static void AssertProven(LedgerStore store, LedgerModel model, int index, int size)
    {
        Assert.Equal(model.Leaves[index], store.ReadLeaf(index));
        Assert.Equal(model.Tree.Path(index, size), store.GetInclusionProof(index, size));
        Assert.Equal(model.Tree.Root(size), store.GetRoot(size));
    }

    private static bool Has(LedgerUnderTest ledger, string text) =>
        ledger.State.TakeSnapshot().ReadAll().Any(chunk => chunk.Bytes.Span.IndexOf(Make.Bytes(text)) >= 0);
}

namespace OrleansPbft.Receipts.Tests;

/// <summary>Receipts and histories through the library.</summary>
public sealed class ReceiptClientTests(LedgerSilo silo) : IClassFixture<LedgerSilo>
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_receipt_proves_the_caller_the_operation_the_time_and_the_result()
    {
        var call = silo.Client.WithReceipt();
        var before = DateTimeOffset.UtcNow;

        var answer = await new KeyValueClient(call).PutAsync("a", "b"u8.ToArray(), cancellationToken: Cancelled);
        var proven = await silo.VerifyAsync($"{await call.GetReceiptAsync(Cancelled)}");

        var entry = proven.Entry;
        Assert.Equal(
            (answer.LedgerIndex, answer.Sequence, silo.Client.Id),
            (entry.Index, entry.Sequence, entry.Client)
        );
        Assert.InRange(entry.Time, before.AddMinutes(-1), DateTimeOffset.UtcNow.AddMinutes(1));
        Assert.Equal(KeyValueOperation.Put("a", "b"u8), entry.Call!.Operation.ToArray());
        Assert.Equal($"put \"a\" = \"b\" -> Written, version {answer.Result.Version}", $"{entry.Call}");
        Assert.Equal((silo.Client.Cluster.Id, 3), (proven.Cluster, proven.Signers.Count));
    }

    [Fact]
    public async Task A_wrapper_sees_the_calls_of_each_service_and_keeps_the_receipts()
    {
        var wrapper = new CountingClient(silo.Client);
        var call = wrapper.WithReceipt();

        await new KeyValueClient(call).PutAsync("wrapped", "b"u8.ToArray(), cancellationToken: Cancelled);
        await new KeyValueClient(wrapper).GetAsync("wrapped", cancellationToken: Cancelled);
        var proven = await silo.VerifyAsync($"{await call.GetReceiptAsync(Cancelled)}");

        Assert.Equal((1, 1), (wrapper.Requests, wrapper.Reads));
        Assert.Equal(wrapper.Id, proven.Entry.Client);
        Assert.Equal(proven.Entry.Index, (await wrapper.GetReceiptAsync(proven.Entry.Index, Cancelled)).Index);
    }

    [Fact]
    public async Task A_read_that_asks_for_a_receipt_is_ordered()
    {
        await silo.PutAsync("read", "seen");
        var call = silo.Client.WithReceipt();

        var answer = await new KeyValueClient(call).GetAsync("read", cancellationToken: Cancelled);
        var proven = await silo.VerifyAsync($"{await call.GetReceiptAsync(Cancelled)}");

        Assert.Equal(AnswerPath.Ordered, answer.Path);
        Assert.StartsWith("get \"read\" -> Found \"seen\"", $"{proven.Entry.Call}", StringComparison.Ordinal);
    }

    [Fact]
    public async Task Callers_that_share_requests_each_get_the_receipt_of_their_own_call()
    {
        var proven = await Task.WhenAll(
            Enumerable.Range(0, 40).Select(async i => await silo.ProveAsync(await silo.PutAsync("shared", $"{i}")))
        );

        Assert.All(proven, static (proof, i) =>
            Assert.Equal($"put \"shared\" = \"{i}\"", proof.Entry.Call!.OperationText)
        );
        Assert.Contains(proven.CountBy(static proof => proof.Entry.Sequence), static batch => batch.Value > 1);
    }

    [Fact]
    public async Task The_client_grain_gives_the_receipt_of_each_operation_of_a_bundle()
    {
        var call = silo.Grains.ClientOfGrain("one").WithReceipt();

        var outcome = await call.SubmitAsync([KeyValueOperation.Increment("bundled", 7), new byte[] { 99 }], Cancelled);
        var last = await silo.VerifyAsync($"{await call.GetReceiptAsync(Cancelled)}");
        var first = await silo.ProveAsync(outcome.Results[0].LedgerIndex!.Value);

        Assert.Equal("increment \"bundled\" by 7", first.Entry.Call!.OperationText);
        Assert.Equal((first.Entry.Index + 1, first.Entry.Client), (last.Entry.Index, last.Entry.Client));
        Assert.Equal(new byte[] { 99 }, last.Entry.Call!.Operation.ToArray());
    }

    [Fact]
    public async Task A_receipt_has_the_digest_of_a_long_call_that_was_refused()
    {
        var operation = new byte[200_000];
        new Random(1).NextBytes(operation);

        var outcome = await silo.Client.SubmitAsync([operation], Cancelled);
        var proven = await silo.ProveAsync(outcome.Results[0].LedgerIndex!.Value);

        Assert.Equal(System.Security.Cryptography.SHA256.HashData(operation), proven.Entry.Call!.Operation.ToArray());
    }

    [Fact]
    public async Task There_is_no_receipt_for_an_entry_that_does_not_exist()
    {
        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => silo.ProveAsync(1_000_000));

        Assert.Equal("The ledger has no entry 1000000.", refusal.Message);
        await Assert.ThrowsAsync<InvalidOperationException>(() => silo.Client.WithReceipt().GetReceiptAsync(Cancelled));
    }

    [Fact]
    public async Task A_history_has_only_the_calls_that_changed_its_key_also_over_several_pages()
    {
        await silo.PutAsync("filler", "first");
        await silo.PutAsync("other", "no change of it");
        await silo.Store.GetAsync("filler", ordered: true, Cancelled);
        await silo.Store.PutAsync("filler", "refused"u8.ToArray(), ifVersion: 0, Cancelled);
        var last = await silo.FillAsync(150);
        await silo.Store.DeleteAsync("filler", cancellationToken: Cancelled);
        var ledger = new LedgerClient(silo.Client);

        var all = await ledger.GetKeyHistoryAsync("filler", cancellationToken: Cancelled).ToArrayAsync(Cancelled);
        var older = await ledger.GetKeyHistoryAsync("filler", before: last, Cancelled).ToArrayAsync(Cancelled);

        Assert.Equal(
            [
                "delete \"filler\"",
                .. Enumerable.Repeat("put \"filler\" = \"\\u0000\"", 150),
                "put \"filler\" = \"first\"",
            ],
            all.Select(static entry => entry.Call!.OperationText)
        );
        Assert.Equal(all[2..].Select(static entry => entry.Index), older.Select(static entry => entry.Index));
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("wrong")]
    [InlineData("lie")]
    [InlineData("stuck")]
    [InlineData("forge")]
    [InlineData("crash")]
    public async Task One_faulty_replica_corrupts_neither_receipts_nor_histories(string mode)
    {
        await silo.SetFaultAsync(3, mode);
        try
        {
            List<long> indexes = [];
            for (var i = 0; i < 8; i++)
            {
                indexes.Insert(0, await silo.PutAsync(mode, $"{i}"));
                var proven = await silo.ProveAsync(indexes[0]);
                Assert.Equal($"put \"{mode}\" = \"{i}\"", proven.Entry.Call!.OperationText);
            }

            var history = new LedgerClient(silo.Client).GetKeyHistoryAsync(mode, cancellationToken: Cancelled);
            Assert.Equal(indexes, await history.Select(static entry => entry.Index).ToListAsync(Cancelled));
        }
        finally
        {
            await silo.SetFaultAsync(3, mode: null);
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_receipt_is_unavailable_with_two_replicas_until_a_third_is_back()
    {
        var index = await silo.PutAsync("few", "signers");
        await using var hasty = await PbftClient.ConnectAsync(
            new() { Endpoints = [new(silo.Address)], RequestTimeout = TimeSpan.FromMilliseconds(300) },
            Cancelled
        );
        await Task.WhenAll(silo.SetFaultAsync(2, "silent"), silo.SetFaultAsync(3, "silent"));

        var patient = silo.ProveAsync(index);
        var failure = await Record.ExceptionAsync(() => hasty.GetReceiptAsync(index, Cancelled));
        await silo.SetFaultAsync(2, mode: null);
        var proven = await patient;
        await silo.SetFaultAsync(3, mode: null);

        Assert.True(Assert.IsType<PbftTimeoutException>(failure).MayHaveExecuted);
        Assert.Equal(["replica 0", "replica 1", "replica 2"], proven.Signers);
    }

    private sealed class CountingClient(IPbftClient inner) : DelegatingPbftClient(inner)
    {
        public int Requests { get; private set; }

        public int Reads { get; private set; }

        protected override Task<BundleAnswer> OnSubmitAsync(
            IPbftClient target,
            string? service,
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        )
        {
            Requests++;
            return base.OnSubmitAsync(target, service, operations, cancellationToken);
        }

        protected override Task<BundleAnswer> OnQueryAsync(
            IPbftClient target,
            string? service,
            IReadOnlyList<ReadOnlyMemory<byte>> operations,
            CancellationToken cancellationToken
        )
        {
            Reads++;
            return base.OnQueryAsync(target, service, operations, cancellationToken);
        }
    }
}

using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.Organisations.FederationUnderTest;
using static OrleansPbft.Services.Tests.SignedCalls.RelayUnderTest;

namespace OrleansPbft.Services.Tests.SignedCalls;

public sealed class CallRelayTests : IDisposable
{
    private readonly RelayUnderTest _relay = new();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose() => _relay.Dispose();

    [Fact]
    public async Task Concurrent_receipts_share_one_checkpoint_for_each_tile()
    {
        const int Entries = (2 * MerkleLog.TileWidth) + 7;
        while (_relay.Cluster.LastEntry < Entries)
            _relay.Cluster.Submit(Web, nameof(KeyValueStore), KeyValueOperation.Increment("a"));
        var maySign = new TaskCompletionSource();
        var server = new ServerClient(_relay, maySign.Task);
        var batcher = new ReceiptBatcher(server);
        List<Task<Receipt>> asked = [batcher.GetAsync(0, Cancelled)];
        await server.ReceiptAsked.Task.InTime();
        asked.AddRange(Enumerable.Range(1, Entries - 1).Select(index => batcher.GetAsync(index, Cancelled)));
        maySign.SetResult();

        var receipts = await Task.WhenAll(asked);

        var trusted = new ClusterInfo(_relay.File);
        var before = Security.SignatureVerifier.DoneByThisThread;
        Assert.All(receipts, (receipt, index) =>
            Assert.Equal(index, Receipt.Verify($"{receipt}", trusted).Entry.Index)
        );
        Assert.Equal(
            [1, 256, 512, Entries],
            receipts.Select(static receipt => receipt.Checkpoint.Note.Size).Distinct()
        );
        // Each signature of the four checkpoints may need a verification and the import of its key.
        Assert.InRange(Security.SignatureVerifier.DoneByThisThread - before, 0, 4 * 2 * trusted.Size.Quorum);
    }

    [Fact]
    public async Task A_missing_entry_fails_no_other_receipt_of_its_round()
    {
        while (_relay.Cluster.LastEntry < 3)
            _relay.Cluster.Submit(Web, nameof(KeyValueStore), KeyValueOperation.Increment("a"));
        var maySign = new TaskCompletionSource();
        var server = new ServerClient(_relay, maySign.Task);
        var batcher = new ReceiptBatcher(server);
        var first = batcher.GetAsync(0, Cancelled);
        await server.ReceiptAsked.Task.InTime();
        var (kept, missing) = (batcher.GetAsync(2, Cancelled), batcher.GetAsync(MerkleLog.TileWidth - 1, Cancelled));
        maySign.SetResult();

        Assert.Equal((0, 2), ((await first).Index, (await kept).Index));
        await Assert.ThrowsAsync<PbftOperationException>(() => missing);
    }

    [Fact]
    public async Task Tokens_of_unknown_signers_never_reach_the_ledger()
    {
        var relay = ServerClient.RelayOf(_relay, Task.CompletedTask);
        using var stranger = TestMembers.Key("stranger").ToECDsa();
        var before = _relay.Cluster.LastEntry;

        await AssertRefusedAsync(
            "malformed",
            relay,
            Encoding.UTF8.GetString(WalletCall(Zoe, nameof(IWallet.Seize)).Encode())
        );
        await AssertRefusedAsync("malformed", relay, Edit(_relay.Sign(Deposit), Zoe, Web));
        await AssertRefusedAsync("forbidden", relay, _relay.Sign(Deposit, key: stranger));
        Assert.Equal(before, _relay.Cluster.LastEntry);
    }

    [Fact]
    public async Task The_relay_rejects_a_removed_key_itself_after_one_refusal()
    {
        var relay = ServerClient.RelayOf(_relay, Task.CompletedTask);
        await relay.SendAsync(_relay.Sign(Deposit), 0, Cancelled);
        _relay.Cluster.Call("north", GrainCall.RemoveRoles($"{_relay.User.Id}"));
        await relay.SendAsync(_relay.Sign(Deposit), 0, Cancelled);

        await AssertRefusedAsync("forbidden", relay, _relay.Sign(Deposit));
    }

    [Fact]
    public async Task Concurrent_calls_of_a_signer_are_limited_and_failed_calls_stop_counting()
    {
        var maySign = new TaskCompletionSource();
        var relay = ServerClient.RelayOf(_relay, maySign.Task);
        var token = _relay.Sign(Deposit);
        var calls = Enumerable
            .Range(0, CallRelay.MaxCallsOfSigner)
            .Select(_ => relay.SendAsync(_relay.Sign(Deposit), 0, Cancelled))
            .ToArray();

        await AssertRefusedAsync("busy", relay, token);
        maySign.SetException(new PbftTimeoutException("late", mayHaveExecuted: true));
        await Assert.ThrowsAsync<PbftTimeoutException>(() => Task.WhenAll(calls));
        await Assert.ThrowsAsync<PbftTimeoutException>(() => relay.SendAsync(token, 0, Cancelled));
    }

    [Fact]
    public async Task Concurrent_copies_of_a_token_count_as_one_call_and_make_one_entry()
    {
        var maySign = new TaskCompletionSource();
        var relay = ServerClient.RelayOf(_relay, maySign.Task);
        var before = _relay.Cluster.LastEntry;
        var tokens = Enumerable.Repeat(_relay.Sign(Deposit), 100).Append(_relay.Sign(Deposit));
        var calls = tokens.Select(token => relay.SendAsync(token, 0, Cancelled)).ToArray();
        maySign.SetResult();

        Assert.Equal(2, (await Task.WhenAll(calls)).Distinct().Count());
        Assert.Equal(before + 2, _relay.Cluster.LastEntry);
    }

    [Fact]
    public async Task Old_tokens_do_not_use_up_the_limit_for_new_calls()
    {
        var maySign = new TaskCompletionSource();
        var relay = ServerClient.RelayOf(_relay, maySign.Task);
        var old = Enumerable.Range(0, CallRelay.MaxCallsOfSigner).Select(_ => _relay.Sign(Deposit)).ToArray();
        _relay.Cluster.Wait(TimeSpan.FromHours(1));
        var calls = old.Append(_relay.Sign(Deposit)).Select(token => relay.SendAsync(token, 0, Cancelled)).ToArray();
        maySign.SetResult();

        await Task.WhenAll(calls);

        Assert.NotEqual(0, _relay.Cents);
    }

    [Fact]
    public async Task Replays_are_backed_off_but_an_expiry_is_reported_at_once()
    {
        var relay = ServerClient.RelayOf(_relay, Task.CompletedTask);
        var token = _relay.Sign(GrainCall.WhoAmI, isRead: true, seconds: 60);
        var before = _relay.Cluster.LastEntry;
        for (var second = 0; second < 60; second++)
        {
            Assert.Equal(SignedCallStatus.Returned, await OutcomeAsync());
            _relay.Cluster.Wait(TimeSpan.FromSeconds(1));
        }

        // The pauses last 1, 2, 4, 8 and 16 seconds.
        Assert.Equal(before + TokenBackoff.FreeSubmissions + 5, _relay.Cluster.LastEntry);
        Assert.Equal(SignedCallStatus.Expired, await OutcomeAsync());

        async Task<SignedCallStatus> OutcomeAsync() =>
            Receipt.Verify(await relay.SendAsync(token, 0, Cancelled), new(_relay.File)).Entry.Call!.SignedCall!.Status;
    }

    private static async Task AssertRefusedAsync(string code, CallRelay relay, string token) =>
        Assert.Equal(
            code,
            (await Assert.ThrowsAsync<PbftRefusedException>(() => relay.SendAsync(token, 0, Cancelled).InTime())).Code
        );
}

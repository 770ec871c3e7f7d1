using System.Collections.Concurrent;
using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.Organisations.FederationUnderTest;
using static OrleansPbft.Services.Tests.SignedCalls.RelayUnderTest;

namespace OrleansPbft.Services.Tests.SignedCalls;

/// <summary>A relay can delay a call or drop it, but cannot make its user believe a false outcome.</summary>
public sealed class LyingRelayTests : IDisposable
{
    private readonly RelayUnderTest _relay = new();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose() => _relay.Dispose();

    public static TheoryData<string> Lies => [.. Forgeries.Receipts.Keys];

    [Theory]
    [MemberData(nameof(Lies))]
    public async Task A_lie_leaves_the_outcome_unknown_and_resending_runs_the_call_once(string lie)
    {
        var token = await AssertUnknownAsync(sent => Forgeries.Receipts[lie](_relay, sent));

        await ResendAsync(token);
        Assert.Equal(100, _relay.Cents);
        Assert.False(_relay.Cluster.Grains.Values.Contains($"Wallet/{Web}"));
    }

    [Fact]
    public async Task A_failure_that_the_relay_reports_is_not_believed_because_it_can_submit_later()
    {
        var token = await AssertUnknownAsync(static _ => throw new PbftCallExpiredException("id", "Nothing changed."));
        AssertDone(_relay.Submit(token));
        _relay.Cluster.Wait(TimeSpan.FromHours(1));

        await ResendAsync(token, OtherWeb);
        Assert.Equal(100, _relay.Cents);
    }

    [Fact]
    public async Task A_call_is_signed_again_with_its_id_until_it_has_an_outcome()
    {
        List<string> tokens = [];
        _relay.Behaviour = token =>
        {
            tokens.Add(token);
            if (tokens.Count == 1) // the relay delays it beyond its expiry
                _relay.Cluster.Wait(_relay.User.Lifetime);
            var receipt = _relay.Prove(token);
            return tokens.Count == 2 ? throw new IOException("The receipt is lost.") : receipt;
        };

        await _relay.Wallet.Deposit();

        Assert.Equal((3, 100), (tokens.Count, _relay.Cents));
        Assert.Single(tokens.DistinctBy(static token => SignedCall.Parse(Encoding.UTF8.GetBytes(token)).Claims.Id));
    }

    [Fact]
    public async Task An_expired_token_does_not_settle_its_id()
    {
        var early = _relay.Sign(Deposit, id: "invoice", seconds: 1);
        var late = _relay.Sign(Deposit, id: "invoice");
        _relay.Cluster.Wait(TimeSpan.FromSeconds(2));

        var expired = await Assert.ThrowsAsync<PbftCallExpiredException>(() => ResendAsync(early));
        AssertDone(_relay.Submit(late));
        await _relay.Wallet.WithCallId(expired.CallId).Deposit();

        Assert.True(expired.MayHaveExecuted);
        Assert.Equal(100, _relay.Cents);
    }

    [Fact]
    public async Task A_failed_call_stays_failed_when_it_is_resent_and_could_succeed()
    {
        await _relay.Wallet.Deposit();
        await Assert.ThrowsAsync<UnauthorizedAccessException>(_relay.Wallet.Seize);
        _relay.Cluster.Call("north", GrainCall.SetRoles($"{_relay.User.Id}", Zoe, ["judge"]));

        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => ResendAsync(_relay.LastToken));
        Assert.Equal(100, _relay.Cents);
        await _relay.Wallet.Seize();
        Assert.Equal(0, _relay.Cents);
    }

    [Fact]
    public async Task A_withheld_call_is_proven_absent_from_its_expiry_on_and_never_runs()
    {
        var token = await AssertUnknownAsync(static _ => "");
        _relay.AssertRefused("another relay", token, OtherWeb);
        _relay.Cluster.Wait(_relay.User.Lifetime - TimeSpan.FromMicroseconds(_relay.Cluster.Now.Microseconds));
        var before = _relay.Cluster.Grains.State.Root;

        await Assert.ThrowsAsync<PbftCallExpiredException>(() => ResendAsync(token, OtherWeb));
        await Assert.ThrowsAsync<PbftCallExpiredException>(() => ResendAsync(token));
        Assert.Equal(before, _relay.Cluster.Grains.State.Root);
    }

    [Fact]
    public async Task An_evicted_id_does_not_pass_for_an_absent_one()
    {
        await _relay.Wallet.Deposit();
        var token = _relay.LastToken;
        _relay.Cluster.Wait(TimeSpan.FromHours(25));
        await _relay.Wallet.Deposit();

        _relay.AssertRefused("no longer know", token);
    }

    [Fact]
    public async Task A_call_in_quarantine_is_unknown_until_it_expires()
    {
        var quarantine = new Quarantine();
        _relay.Cluster.Monitor = quarantine;
        var token = await AssertUnknownAsync(sent => _relay.Prove(sent));
        Assert.Equal(new("Wallet.Deposit", Zoe, TestMembers.Key(Web).ClientId, Zoe), quarantine.Refused);
        Assert.Equal(ExecutionStatus.NotFinished, _relay.Submit(token).Status);
        _relay.Cluster.Wait(_relay.User.Lifetime);

        await Assert.ThrowsAsync<PbftCallExpiredException>(() => ResendAsync(token));
    }

    [Fact]
    public void A_token_runs_neither_in_another_domain_nor_after_a_revocation()
    {
        var token = _relay.Sign(Deposit);
        _relay.AssertRefused(
            "as a user of rival",
            _relay.Resign(Edit(token, IdOf(Web), IdOf("web@rival"))),
            "web@rival"
        );
        _relay.Cluster.Call("north", GrainCall.RemoveRoles($"{_relay.User.Id}"));
        _relay.AssertRefused("not enrolled", token);
        _relay.Cluster.Call("north", GrainCall.SetRoles($"{_relay.User.CreateConsent(Zoe)}", Zoe, ["teller"]));
        _relay.AssertRefused("not enrolled", token);
        _relay.Cluster.Call("north", GrainCall.RemoveRoles(IdOf(Web)));
        _relay.AssertRefused("may not relay calls", token);
    }

    [Fact]
    public void A_server_with_a_grant_cannot_claim_the_name_of_a_removed_key()
    {
        _relay.Cluster.Call("north", GrainCall.AllowUsers(IdOf(Web), new("north", [])));
        _relay.Cluster.Call("north", GrainCall.RemoveRoles($"{_relay.User.Id}"));

        var result = _relay.Cluster.Submit(Web, WalletCall(Zoe, nameof(IWallet.Withdraw)) with { User = new(Zoe, []) });

        Assert.Contains("A key has had that name", $"{result}", StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_recovered_cluster_neither_runs_an_old_token_nor_denies_that_it_ran()
    {
        await _relay.Wallet.Deposit();
        using var recovered = new RelayUnderTest(quotaMiB: 65);

        recovered.AssertRefused("another cluster", _relay.LastToken);
        recovered.Cluster.Wait(TimeSpan.FromHours(1));
        await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() =>
            recovered.User.ResendAsync(_relay.LastToken, Cancelled)
        );
    }

    [Fact]
    public async Task The_client_follows_epochs_and_never_goes_back()
    {
        var founding = _relay.File;
        _relay.File = founding.Then(TestMembers.NewVotingKey("a", "a/next"));
        await _relay.Wallet.Deposit();
        var informed = new SigningClient(_relay.Key, new(_relay.File), _relay, _relay);
        _relay.File = founding;

        foreach (var wallet in new[] { _relay.Wallet, informed.GetGrain<IWallet>(Zoe) })
        {
            var unknown = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(wallet.Deposit);
            Assert.Equal("Only 2 members of epoch 1 have signed it, and 3 must.", unknown.InnerException?.Message);
        }
    }

    [Fact]
    public async Task A_relay_cannot_spoil_the_certificates_in_the_receipt_that_the_user_keeps()
    {
        var founding = _relay.File;
        var change = TestMembers.NewVotingKey("a", "a/next");
        _relay.File = founding.Then(change);
        var withFile = new SigningClient(_relay.Key, new(_relay.File), _relay, _relay);
        await DepositAsync(_relay.User, token => _relay.Prove(token));

        foreach (var user in new[] { withFile, _relay.User })
            Assert.Equal(1, Receipt.Verify($"{await DepositAsync(user, Spoil)}", new(founding)).Epoch);

        string Spoil(string token) => $"{_relay.ReceiptOf(token).WithEpochs([founding.End(change, signers: ["d"])])}";

        async Task<Receipt> DepositAsync(SigningClient user, Func<string, string> behaviour)
        {
            _relay.Behaviour = behaviour;
            var call = user.WithReceipt();
            await call.GetGrain<IWallet>(Zoe).Deposit();
            return await call.GetReceiptAsync(Cancelled);
        }
    }

    [Fact]
    public async Task Calls_beyond_the_limit_of_the_relay_wait_in_the_client()
    {
        var silent = new SilentRelay();
        var user = new SigningClient(_relay.Key, new(_relay.File), silent, _relay);
        var token = _relay.Sign(Deposit);
        Task[] calls = [.. Enumerable.Range(0, 40).Select(_ => user.ResendAsync(token, Cancelled))];
        Assert.Equal(CallRelay.MaxCallsOfSigner, silent.Tokens.Count);

        silent.Answer.SetException(new IOException());

        await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() => Task.WhenAll(calls));
        Assert.Equal(calls.Length, silent.Tokens.Count);
    }

    [Theory]
    [InlineData(false, 0, "and never with a new one.")]
    [InlineData(false, 13, "Look at the grain's history.")]
    [InlineData(true, 0, "you can make it again.")]
    public async Task The_error_for_an_unknown_outcome_gives_advice(bool isRead, int hours, string advice)
    {
        var token = _relay.Sign(Deposit, isRead: isRead);
        _relay.Cluster.Wait(TimeSpan.FromHours(hours));

        var unknown = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(() => ResendAsync(token, OtherWeb));

        Assert.Contains(advice, unknown.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_history_can_neither_lose_an_entry_nor_be_stale()
    {
        await _relay.Wallet.Deposit();
        Assert.Single((await ReadAsync()).Entries);
        var stale = _relay.Prove(_relay.LastToken);
        await _relay.Wallet.Deposit();

        _relay.Behaviour = _ => stale;
        await Assert.ThrowsAsync<PbftOutcomeUnknownException>(ReadAsync);
        string? shortened = null;
        _relay.Behaviour = token => shortened = $"{Forgeries.WithoutNewestEntry(_relay.ReceiptOf(token))}";
        await Assert.ThrowsAsync<PbftOutcomeUnknownException>(ReadAsync);
        Assert.NotNull(shortened);

        Task<GrainHistoryPage> ReadAsync() => _relay.User.GetHistoryAsync<IWallet>(Zoe, cancellationToken: Cancelled);
    }

    [Fact]
    public async Task Only_the_authority_of_the_signer_erases_a_call_and_erasure_allows_no_replay()
    {
        await _relay.Wallet.Deposit();
        var erasure = new EraseBody(_relay.Cluster.LastEntry).Encode();

        Assert.Equal(ExecutionStatus.Rejected, _relay.Cluster.Submit("rival", ILedger.ServiceName, erasure).Status);
        AssertDone(_relay.Cluster.Submit("north", ILedger.ServiceName, erasure));
        await ResendAsync(_relay.LastToken);
        Assert.Equal(100, _relay.Cents);
    }

    private async Task<string> AssertUnknownAsync(Func<string, string> behaviour)
    {
        _relay.Behaviour = behaviour;
        var unknown = await Assert.ThrowsAsync<PbftOutcomeUnknownException>(_relay.Wallet.Deposit);
        Assert.True(unknown.InnerException is InvalidDataException or PbftException, $"The lie is broken: {unknown}");
        return unknown.Token!;
    }

    private Task ResendAsync(string token, string server = Web)
    {
        _relay.Behaviour = sent => _relay.Prove(sent, server);
        return _relay.User.ResendAsync(token, Cancelled);
    }

    private sealed class SilentRelay : ICallRelay
    {
        public ConcurrentQueue<string> Tokens { get; } = [];

        public TaskCompletionSource<string> Answer { get; } = new();

        public Task<ClientId> GetIdAsync(CancellationToken cancellationToken) => Task.FromResult(new ClientId(1));

        public Task<string> SendAsync(string token, long knownEpoch, CancellationToken cancellationToken)
        {
            Tokens.Enqueue(token);
            return Answer.Task;
        }
    }

    private sealed class Quarantine : ICallMonitor
    {
        public CallName Refused { get; private set; }

        public void OnRequest(RequestId request) { }

        public void OnCall(in CallName call)
        {
            Refused = call;
            throw new CallAbandonedException();
        }
    }
}

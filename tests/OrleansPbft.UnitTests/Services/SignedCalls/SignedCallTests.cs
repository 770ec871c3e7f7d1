using System.Security.Cryptography;
using System.Text;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.GrainStore;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.Organisations.FederationUnderTest;
using static OrleansPbft.Services.Tests.SignedCalls.RelayUnderTest;

namespace OrleansPbft.Services.Tests.SignedCalls;

public sealed class SignedCallTests : IDisposable
{
    private readonly RelayUnderTest _relay = new();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose() => _relay.Dispose();

    [Fact]
    public async Task A_proof_of_the_history_says_who_signed_and_who_relayed()
    {
        await _relay.Wallet.Withdraw();

        var proof = await _relay.User.GetHistoryProofAsync<IWallet>(Zoe, 1, HistoryParts.All, Cancelled);

        var proven = Receipt.Verify($"{proof}", new(_relay.File));
        Assert.Equal(
            new(_relay.User.Id, Zoe) { Relay = TestMembers.Key(Web).ClientId, RelayName = Web },
            proven.History!.Entries.Single().Caller
        );
        Assert.Contains($"signed by {Zoe} ({_relay.User.Id}), relayed by {Web}", $"{proven}", StringComparison.Ordinal);
    }

    [Fact]
    public void A_receipt_names_the_signer_only_if_the_replicas_have_verified_it()
    {
        var token = _relay.Sign(Deposit, id: "a");

        Assert.Equal($"Wallet[\"{Zoe}\"].Deposit() with the id \"a\", signed by {_relay.User.Id}", Describe(token));
        Assert.DoesNotContain("signed by", Describe(Edit(token, Zoe, Web)), StringComparison.Ordinal);

        string Describe(string sent) => _relay.ReceiptOf(sent).Verify(new(_relay.File)).Entry.Call!.OperationText;
    }

    [Fact]
    public void The_signer_may_read_its_entry_in_the_ledger()
    {
        RecordedCall token = new() { Operation = Encoding.UTF8.GetBytes(_relay.Sign(GrainCall.WhoAmI)) };
        ILedgerAccess rules = _relay.Cluster.Grains;

        Assert.True(rules.MayRead(_relay.User.Id, token));
        Assert.False(rules.MayRead(TestMembers.Key(OtherWeb).ClientId, token));
    }

    [Fact]
    public void A_malformed_token_gets_a_reason_and_changes_nothing()
    {
        Assert.All(Forgeries.Tokens(_relay), forged => _relay.AssertRefused(forged.Reason, forged.Token));
        _relay.AssertRefused("may have", _relay.Sign(Deposit with { Key = new('x', SignedCall.MaxBytes) }));
    }

    [Fact]
    public void A_token_runs_only_in_the_five_minutes_before_its_expiry()
    {
        _relay.AssertRefused("signer's clock", _relay.Sign(Deposit, seconds: SignedCall.MaxLifetimeSeconds + 1));
        AssertDone(_relay.Submit(_relay.Sign(Deposit, seconds: SignedCall.MaxLifetimeSeconds)));
    }

    [Fact]
    public void A_signed_read_changes_nothing()
    {
        var before = _relay.Cluster.Grains.State.Root;

        Assert.Contains(Zoe, $"{_relay.Submit(_relay.Sign(GrainCall.WhoAmI, isRead: true))}", StringComparison.Ordinal);
        Assert.Contains(
            "signed as a read",
            $"{_relay.Submit(_relay.Sign(Deposit, isRead: true))}",
            StringComparison.Ordinal
        );
        Assert.Equal(before, _relay.Cluster.Grains.State.Root);
    }

    [Fact]
    public void Not_even_an_authority_changes_rights_through_a_relay()
    {
        using var authority = Enroll("north", "boss@north");

        var result = _relay.Submit(_relay.Sign(GrainCall.RemoveRoles(IdOf(Web)), isRead: true, key: authority));

        Assert.Contains("RemoveRoles is not read-only", $"{result}", StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_id_belongs_to_one_call_of_one_signer()
    {
        using var other = Enroll("yan", "yan@north");
        await _relay.Wallet.WithCallId("a").Deposit();
        _relay.Cluster.Wait(TimeSpan.FromHours(11));

        await _relay.Wallet.WithCallId("a").Deposit();
        await Assert.ThrowsAsync<PbftCallIdConflictException>(_relay.Wallet.WithCallId("a").Withdraw);
        Assert.Equal(100, _relay.Cents);
        _relay.Submit(_relay.Sign(Deposit, id: "a", key: other));
        Assert.Equal(200, _relay.Cents);
    }

    /// <summary>The steps in time end close to each limit: a token's expiry, the end of its proof, and an eviction.</summary>
    [Fact]
    public void Each_token_has_one_outcome_whenever_it_is_submitted()
    {
        var random = new Random(1);
        List<string> tokens = [];
        Dictionary<string, (SignedCallStatus Kind, string Result)> outcomes = [];
        for (var step = 0; step < 120; step++)
        {
            _relay.Cluster.Wait(
                TimeSpan.FromSeconds(random.GetItems([40, 40, (12 * 3600) - 10, (24 * 3600) - 10], 1)[0])
            );
            tokens.Add(
                _relay.Sign(WalletCall(Zoe, random.GetItems(["Deposit", "Seize"], 1)[0]), id: $"{random.Next(2)}")
            );
            foreach (var token in random.GetItems([.. tokens.TakeLast(4)], 5))
            {
                if (_relay.Submit(token) is not { Status: ExecutionStatus.Done } final)
                    continue;
                var (kind, result, _) = SignedOutcome.Read(final.Data);
                if (!outcomes.TryAdd(token, (kind, $"{result}")))
                    Assert.Equal(outcomes[token], (kind, $"{result}"));
            }

            AssertDone(_relay.Submit(_relay.Sign(Deposit))); // evicts old ids
        }

        Assert.Equal(
            Enum.GetValues<SignedCallStatus>(),
            outcomes.Values.Select(static outcome => outcome.Kind).Distinct().Order()
        );
    }

    [Fact]
    public void The_stored_ids_of_a_signer_are_limited_until_they_expire()
    {
        var state = new ServiceState(new OrderedStore());
        var ids = new IdempotencyStore(state, now: new(1));
        for (var i = 0; i < 16; i++)
            ids.Add($"{i}", new(ExpiresAt: new(2), default, new byte[1 << 20], ids.RequireRoomOfSigner(new(2))));

        Assert.Throws<OperationRejectedException>(() => ids.RequireRoomOfSigner(new(2)));
        ids.RequireRoomOfSigner(new(3));
        new IdempotencyStore(state, now: new(2)).TryFree("0");
        ids.RequireRoomOfSigner(new(2));
    }

    [Fact]
    public void An_id_stays_spent_when_a_recovery_sets_the_time_back()
    {
        var early = _relay.Sign(Deposit, id: "a");
        _relay.Cluster.Wait(TimeSpan.FromHours(1));
        _relay.Submit(_relay.Sign(Deposit, id: "a"));

        Assert.Contains("id was spent", $"{TryWhenFull(early).Result}", StringComparison.Ordinal); // runs at the first instant
    }

    [Fact]
    public void A_full_state_answers_reads_and_stores_no_failures()
    {
        var write = TryWhenFull(_relay.Sign(Deposit));

        Assert.Equal(ExecutionStatus.Failed, write.Result.Status);
        Assert.Empty(write.Changes);
        Assert.Contains(
            Zoe,
            $"{TryWhenFull(_relay.Sign(GrainCall.WhoAmI, isRead: true)).Result}",
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void A_wrong_signature_costs_the_relay_a_verification() =>
        Assert.InRange(
            TryWhenFull(Edit(_relay.Sign(Deposit), Zoe, Web)).Work,
            GrainPrices.StepsPerToken,
            long.MaxValue
        );

    [Fact]
    public void A_short_retention_does_not_make_a_call_that_has_run_seem_absent()
    {
        _relay.Cluster.Configuration.Current.Options.CallIdRetentionSeconds = 60;
        var token = _relay.Sign(Deposit);
        var first = SignedOutcome.Read(_relay.Submit(token).Data).Kind;
        _relay.Cluster.Wait(TimeSpan.FromHours(SignedCall.ProofHours));
        AssertDone(_relay.Submit(_relay.Sign(Deposit)));

        Assert.Equal(first, SignedOutcome.Read(_relay.Submit(token).Data).Kind);
    }

    private TriedCall TryWhenFull(string token)
    {
        var grains = _relay.Cluster.Grains;
        var runner = grains.CreateRunner(grains.Options, static (_, _, _) => { });
        runner.Open(grains.State.Copy());
        return runner.Run(
            Encoding.UTF8.GetBytes(token),
            new(TestMembers.Key(Web).ClientId, new(1), new(1), 0, 0, FormatVersions.Newest) { IsStateFull = true },
            monitor: null
        );
    }

    private ECDsa Enroll(string key, string name)
    {
        _relay.Cluster.Call("north", GrainCall.SetRoles(ConsentOf(key, name), name, ["teller"], isRelayed: true));
        return TestMembers.Key(key).ToECDsa();
    }
}

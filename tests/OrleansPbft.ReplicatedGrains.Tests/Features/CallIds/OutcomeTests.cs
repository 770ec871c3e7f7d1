using Orleans.Concurrency;
using OrleansPbft.Client;
using OrleansPbft.Services;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>The outcome of a call id can be read without running the call.</summary>
public sealed class OutcomeTests
{
    private readonly ReplicatedGrainTester _tester = new(typeof(Till));

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("direct")]
    [InlineData("user")]
    [InlineData("signed")]
    public async Task A_caller_learns_how_its_calls_have_ended_and_asking_changes_nothing(string route)
    {
        var client = ClientFor(route);
        var till = client.GetGrain<ITill>("a");
        await till.WithCallId("paid").Take(30);
        await Assert.ThrowsAsync<InvalidOperationException>(() => till.WithCallId("declined").Take(-1));
        var before = _tester.Export();

        var done = await client.GetOutcomeAsync("paid", cancellationToken: Cancelled);
        var failed = await client.GetOutcomeAsync("declined", cancellationToken: Cancelled);
        var unknown = await client.GetOutcomeAsync("other", cancellationToken: Cancelled);

        Assert.Equal((CallIdStatus.Done, 30, false), (done.Status, done.Result?.GetInt32(), done.IsAbridged));
        Assert.Equal((CallIdStatus.Failed, "Not a sum."), (failed.Status, failed.Reason));
        Assert.Equal((CallIdStatus.NotRecorded, 86_400), (unknown.Status, unknown.RetentionSeconds));
        Assert.Contains(
            "may still run. It may also have run long ago, because ids are kept for 24 hours",
            $"{unknown}"
        );
        Assert.Equal(before, _tester.Export());
        Assert.Equal("paid", (await client.GetHistoryAsync<ITill>("a", null, Cancelled)).Entries[0].CallId);
    }

    [Theory]
    [InlineData("direct")]
    [InlineData("signed")]
    public async Task A_conflict_says_how_the_first_call_has_ended(string route)
    {
        var till = ClientFor(route).GetGrain<ITill>("a");
        await till.WithCallId("paid").Take(30);
        await Assert.ThrowsAsync<InvalidOperationException>(() => till.WithCallId("declined").Take(-1));

        var done = await Assert.ThrowsAsync<PbftCallIdConflictException>(() => till.WithCallId("paid").Take(1));
        var failed = await Assert.ThrowsAsync<PbftCallIdConflictException>(() => till.WithCallId("declined").Take(1));

        Assert.Contains("That call is done", done.Message);
        Assert.Contains("That call has failed", failed.Message);
    }

    [Fact]
    public async Task Only_the_server_and_its_own_user_read_the_outcome_of_a_users_call()
    {
        await ClientFor("user").GetGrain<ITill>("a").WithCallId("paid").Take(30);

        Assert.Equal(30, (await _tester.GetOutcomeAsync("paid", null, "ada@bank", Cancelled)).Result?.GetInt32());
        Assert.Equal(CallIdStatus.NotRecorded, (await _tester.GetOutcomeAsync("paid", null, null, Cancelled)).Status);
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            new UserClient(_tester, new("eve@bank", [])).GetOutcomeAsync("paid", null, "ada@bank", Cancelled)
        );
        _tester.AllowUsers(null);
        await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
            _tester.GetOutcomeAsync("paid", null, "ada@bank", Cancelled)
        );
    }

    [Fact]
    public async Task An_authority_gets_the_status_and_a_stranger_cannot_tell_which_names_exist()
    {
        var ada = _tester.SignInAs("ada@bank");
        await _tester.GetGrain<ITill>("a").WithCallId("paid").Take(30);

        _tester.SignInAs("eve@bank");
        List<string> refusals = [];
        foreach (var caller in (string[])["ada@bank", $"{ada}", "nobody@bank"])
            refusals.Add(
                (
                    await Assert.ThrowsAsync<UnauthorizedAccessException>(() =>
                        _tester.GetOutcomeAsync("paid", caller, null, Cancelled)
                    )
                ).Message
            );
        _tester.Client = TestReplica.Authority;
        var seen = await _tester.GetOutcomeAsync("paid", "ada@bank", null, Cancelled);

        Assert.Single(refusals.Distinct());
        Assert.Equal((CallIdStatus.Done, true, false), (seen.Status, seen.IsAbridged, seen.Result.HasValue));
    }

    [Fact]
    public async Task A_result_that_fits_no_answer_leaves_the_status()
    {
        var largest = new ProtocolOptions { Cluster = new(4) }.MaxResultDataBytes - 100;
        await _tester.GetGrain<ITill>("a").WithCallId("large").Print(largest);

        var outcome = await _tester.GetOutcomeAsync("large", cancellationToken: Cancelled);

        Assert.Equal((CallIdStatus.Done, true), (outcome.Status, outcome.IsAbridged));
    }

    [Fact]
    public async Task Only_FormatVersion_1_leaves_no_id_in_a_history()
    {
        _tester.FormatVersion = 1;
        await _tester.GetGrain<ITill>("a").WithCallId("first").Take(1);
        _tester.FormatVersion = 2;
        await _tester.GetGrain<ITill>("a").WithCallId("second").Take(1);

        var page = await _tester.GetHistoryAsync<ITill>("a", null, Cancelled);

        Assert.Equal(["second", null], page.Entries.Select(static entry => entry.CallId));
    }

    /// <summary>Clients of 1.0.0 send these flags: for a page, for a proof, from TypeScript, and over HTTP.</summary>
    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData]
    [InlineData(false, true)]
    public async Task A_history_has_its_ids_whatever_flags_follow_the_query(params bool[] flags)
    {
        await _tester.GetGrain<ITill>("a").WithCallId("first").Take(1);
        var read = GrainCall.ReadHistory("Till", "a", new());
        var flagged = read with
        {
            Args = [.. read.Args, .. flags.Select(static flag => new GrainArgument(null, ServiceJson.Encode(flag)))],
        };

        var answer = $"{_tester.Run(flagged, isReadOnly: true)}";

        Assert.Contains("\"callId\":\"first\"", answer, StringComparison.Ordinal);
        Assert.Equal($"{_tester.Run(read.InFull(), isReadOnly: true)}", answer);
    }

    [Fact]
    public async Task A_grain_checks_any_domain_but_only_the_names_in_that_of_its_caller()
    {
        var user = ClientFor("user");
        _tester.SignInAs("gus@green");
        _tester.SignInAs("bob@bank");
        var till = _tester.GetGrain<ITill>("a");

        Assert.Equal(
            (true, false, false),
            (await till.Knows("@green"), await till.Knows("@gren"), await till.Knows("@"))
        );
        Assert.Equal(
            (true, false, false),
            (await till.Knows("web@bank"), await till.Knows("ada@bank"), await till.Knows("web"))
        );
        await Assert.ThrowsAsync<PbftOperationException>(() => till.Knows("gus@green"));
        _tester.SignInAs("web@bank");
        await user.GetGrain<ITill>("a").Take(1);
        Assert.True(await till.Knows("ada@bank"));
        _tester.Client = new(7);
        await Assert.ThrowsAsync<PbftOperationException>(() => till.Knows("ada@bank"));
    }

    private IPbftClient ClientFor(string route)
    {
        if (route == "signed")
            return _tester.EnrollSigningUser("ada@bank");
        _tester.SignInAs("web@bank");
        _tester.AllowUsers(new("bank", []));
        return route == "user" ? new UserClient(_tester, new("ada@bank", [])) : _tester;
    }

    public interface ITill : IReplicatedGrain, IGrainWithStringKey
    {
        Task<int> Take(int cents);

        Task<string> Print(int chars);

        [ReadOnly]
        Task<bool> Knows(string owner);
    }

    [KeepHistory, AllowRead(GrainData.History)]
    public sealed class Till : ReplicatedGrain, ITill
    {
        private int _cents;

        public Task<int> Take(int cents) =>
            Task.FromResult(cents > 0 ? _cents += cents : throw new InvalidOperationException("Not a sum."));

        public Task<string> Print(int chars) => Task.FromResult(new string('x', chars));

        public Task<bool> Knows(string owner) =>
            Task.FromResult(owner is ['@', .. var domain] ? DomainExists(domain) : NameExists(owner));
    }
}

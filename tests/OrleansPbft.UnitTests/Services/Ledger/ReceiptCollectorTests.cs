using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.Ledger.LedgerUnderTest;

namespace OrleansPbft.Services.Tests.Ledger;

/// <summary>Whatever f replicas do, a client gets a true receipt. The faulty one is 0, and answers first.</summary>
/// <remarks>Where a test's clock stands still, the client needs no second round.</remarks>
public sealed class ReceiptCollectorTests
{
    private const string Call = "put \"key 1\" = \"v\"";

    private static readonly ClusterFile Founded = Found();
    private static readonly ClusterFile Replaced = Founded.Then(Founded.Current.ToMembers("a", "b", "c", "e"));
    private static readonly PbftClientOptions Defaults = new();

    private readonly ManualTime _time = new();

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("a", "a")]
    [InlineData("abcd", "bcd")]
    [InlineData("abcde", "bcde")]
    [InlineData("abcdef", "cdef")]
    [InlineData("abcdefg", "cdefg")]
    public async Task A_quorum_is_enough_and_the_others_may_be_silent(string members, string answering)
    {
        await using var cluster = new ReceiptCluster(Found(members), _time);
        cluster.Behaviour = question => answering.Contains(members[question.Replica]) ? question.Answer() : null;

        AssertProves(answering, await cluster.ProveAsync(1));

        Assert.Equal(members.Length, cluster.Questions.Count);
        Assert.False(cluster.Client.IsWaiting);
    }

    [Theory]
    [InlineData("abcd", 2)]
    [InlineData("abcde", 3)]
    [InlineData("abcdef", 3)]
    public async Task Fewer_replicas_than_a_quorum_are_not_enough_however_often_they_answer(
        string members,
        int answering
    )
    {
        await using var cluster = new ReceiptCluster(Found(members), _time);
        cluster.Behaviour = question => (question with { Replica = question.Replica % answering }).Answer();

        var call = cluster.GetReceiptAsync(1);
        _time.Advance(Defaults.RequestTimeout);

        Assert.True((await Assert.ThrowsAsync<PbftTimeoutException>(() => call)).MayHaveExecuted);
    }

    [Theory]
    [InlineData("another ledger")]
    [InlineData("another key")]
    [InlineData("one result")]
    [InlineData("empty results")]
    [InlineData("refusal")]
    [InlineData("busy")]
    public async Task A_false_answer_is_ignored(string lie)
    {
        await using var cluster = new ReceiptCluster(Founded, _time);
        cluster.Behaviour = question =>
            (question.Replica, lie) switch
            {
                (> 0, _) => question.Answer(),
                (_, "another ledger") => question.Answer(
                    question.Results(new LedgerUnderTest().Fill(3, valueBytes: 2))
                ),
                (_, "another key") => question.Answer(question.Results(signer: 1)),
                (_, "one result") => question.Answer(SignedReplicas.Results("r")),
                (_, "empty results") => question.Answer(SignedReplicas.Results("", "")),
                (_, "refusal") => question.Refuse(),
                _ => question.SayBusy(),
            };

        AssertProves("bcd", await cluster.ProveAsync(1));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    [Trait("Category", "Sweep")]
    public async Task No_changed_byte_of_an_answer_gets_into_the_receipt()
    {
        await using var cluster = new ReceiptCluster(Founded, _time);
        var (length, signers) = (1, new HashSet<string>());

        for (var at = 0; at < length; at++)
        {
            cluster.Behaviour = question =>
            {
                var results = question.Results();
                length = results.Length;
                results[at] ^= (byte)(question.Replica == 0 ? 1 : 0);
                return question.Answer(results);
            };
            var proven = await cluster.ProveAsync(1);
            Assert.Equal(Call, proven.Entry.Call!.OperationText);
            signers.Add(string.Concat(proven.Signers));
        }

        Assert.Equal(["abc", "bcd"], signers.Order()); // a true signature counts, also beside a false body
    }

    [Fact]
    public async Task Replicas_that_are_busy_behind_or_silent_at_first_are_asked_again()
    {
        await using var cluster = new ReceiptCluster(Founded);
        cluster.Behaviour = question =>
            (question.Replica, cluster.Questions.Count(asked => asked.Replica == question.Replica)) switch
            {
                (0, _) or (1, < 3) => null,
                (2, < 4) => question.SayBusy(),
                (3, 1) => question.Refuse(),
                _ => question.Answer(),
            };

        AssertProves("bcd", await cluster.ProveAsync(1));

        Assert.Single(cluster.Questions.DistinctBy(static asked => asked.Sent.Request));
    }

    [Fact]
    public async Task A_faulty_and_a_lagging_replica_together_cannot_deny_an_entry()
    {
        await using var cluster = new ReceiptCluster(Founded);
        cluster.Behaviour = question =>
            question.Replica == 0 || cluster.Questions.Count == 2 ? question.Refuse() : question.Answer();

        AssertProves("bcd", await cluster.ProveAsync(1));
    }

    [Fact]
    public async Task An_entry_that_does_not_exist_is_refused_with_the_reason()
    {
        await using var cluster = new ReceiptCluster(Founded);

        var refusal = await Assert.ThrowsAsync<PbftOperationException>(() => cluster.GetReceiptAsync(99));

        Assert.Contains("has no entry 99", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_body_that_is_longer_than_a_result_is_fetched_in_parts()
    {
        await using var cluster = new ReceiptCluster(Founded);
        var operation = LongCall(250_000);
        cluster.Ledger.Submit(operation);

        var proven = await cluster.ProveAsync(3);

        Assert.Equal(operation.Span[1..], proven.Entry.Call!.Operation.Span);
    }

    [Fact]
    public async Task An_erased_or_withheld_call_has_a_receipt_without_its_body()
    {
        await using var cluster = new ReceiptCluster(Founded, key: "b/client");
        cluster.Ledger.Submit(ForPrivateLog("private"));
        cluster.Ledger.Erase(1);

        LedgerEntry[] entries = [(await cluster.ProveAsync(1)).Entry, (await cluster.ProveAsync(3)).Entry];

        Assert.All(entries, static entry => Assert.Equal((Alice, null), (entry.Client, entry.Call)));
    }

    [Fact]
    public async Task The_new_members_sign_if_the_epoch_ends_during_collection()
    {
        await using var cluster = new ReceiptCluster(Replaced, epoch: 0);
        cluster.Behaviour = static question =>
            (question.Epoch, question.Replica) is (0, < 2) or (1, > 0) ? question.Answer() : null;
        var call = cluster.ProveAsync(1);

        await cluster.Follower.FollowAsync(static (from, _) => Task.FromResult(Replaced.PageFrom(from)), Cancelled);

        AssertProves("bce", await call);
    }

    [Fact]
    public async Task Concurrent_receipt_requests_are_limited_and_closing_the_client_ends_them_all()
    {
        await using var cluster = new ReceiptCluster(Founded, _time);
        cluster.Behaviour = static _ => null;

        Task[] calls = [.. Enumerable.Range(0, 40).Select(_ => cluster.GetReceiptAsync(1))];
        Assert.Equal(16 * 4, cluster.Questions.Count);
        await cluster.Client.DisposeAsync();

        foreach (var call in calls)
            await Assert.ThrowsAsync<PbftConnectionException>(() => call);
    }

    [Fact]
    public async Task A_caller_can_stop_waiting()
    {
        await using var cluster = new ReceiptCluster(Founded, _time);
        using var cancel = new CancellationTokenSource();
        cluster.Behaviour = static _ => null;
        var call = cluster.Client.GetReceiptAsync(1, cancel.Token).InTime();

        await cancel.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => call);
        Assert.False(cluster.Client.IsWaiting);
    }

    [Fact]
    public async Task A_closed_connection_ends_the_call()
    {
        await using var cluster = new ReceiptCluster(Founded, _time);
        cluster.Behaviour = static _ => null;
        var call = cluster.GetReceiptAsync(1);

        cluster.Transport.Close("gone");

        await Assert.ThrowsAsync<PbftConnectionException>(() => call);
    }

    [Fact]
    public async Task A_cluster_without_a_ledger_is_not_asked()
    {
        await using var cluster = new ReceiptCluster(Found(ledgerMiB: 0), _time);

        await Assert.ThrowsAsync<NotSupportedException>(() => cluster.GetReceiptAsync(1));

        Assert.Throws<NotSupportedException>(() => cluster.Client.WithReceipt());
        Assert.Empty(cluster.Questions);
    }

    private static void AssertProves(string signers, VerifiedReceipt proven)
    {
        Assert.Equal((1, Alice), (proven.Entry.Index, proven.Entry.Client));
        Assert.Equal(Call, proven.Entry.Call!.OperationText);
        Assert.Equal(signers, string.Concat(proven.Signers));
    }
}

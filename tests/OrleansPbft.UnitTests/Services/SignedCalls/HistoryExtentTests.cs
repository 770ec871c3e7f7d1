using OrleansPbft.Client;
using OrleansPbft.Simulator.Grains;
using static OrleansPbft.Services.Tests.SignedCalls.RelayUnderTest;

namespace OrleansPbft.Services.Tests.SignedCalls;

/// <summary>The reader chooses the query of a proof, and an outsider must be able to tell what that left out.</summary>
public sealed class HistoryExtentTests : IDisposable
{
    private readonly RelayUnderTest _relay = new();

    public void Dispose() => _relay.Dispose();

    [Fact]
    public async Task A_part_of_a_history_does_not_pass_for_the_whole()
    {
        await _relay.Wallet.Deposit();
        var whole = Prove(new());
        await _relay.Wallet.Withdraw();
        var part = Prove(new() { After = 2 });

        Assert.True(whole.History is { Last: 1, IsComplete: true, Entries: [{ Number: 1 }], Next: null });
        Assert.True(part.History is { Last: 2, IsComplete: false, Entries: [{ Number: 1 }], Next: null });
        Assert.Equal(new() { After = 2 }, part.History.Query);
        Assert.Contains("entries 1 to 1 of 1, which is all entries", $"{whole}", StringComparison.Ordinal);
        Assert.Contains("entries 1 to 1 of 2, which is not all entries", $"{part}", StringComparison.Ordinal);
        Assert.Contains("""The query was {"after":2,""", $"{part}", StringComparison.Ordinal);
        Assert.Contains("no entries of 2, which is not", $"{Prove(new() { After = 1 })}", StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_history_that_was_off_is_not_complete()
    {
        await _relay.Wallet.Deposit();
        var page = Prove(new()).History!;

        Assert.False((page with { EndsWithGap = true }).IsComplete);
        Assert.False((page with { Entries = [page.Entries[0] with { Notes = HistoryNotes.FollowsGap }] }).IsComplete);
    }

    [Fact]
    public void A_page_of_the_third_release_candidate_is_never_complete()
    {
        var page = HistoryJson.Decode(
            """{"grain":"Wallet","key":"a","entries":[],"erasedThrough":0,"expiredThrough":0,"endsWithGap":false}"""u8
        );

        Assert.True(page is { Last: null, Query: null, IsComplete: false });
        Assert.Contains(
            "may not show all entries",
            HistoryText.DescribeProof(page, default).Single(),
            StringComparison.Ordinal
        );
    }

    private VerifiedReceipt Prove(HistoryQuery query) =>
        Receipt.Verify(
            _relay.Prove(_relay.Sign(GrainCall.ReadHistory(nameof(Wallet), Zoe, query), isRead: true)),
            new(_relay.File)
        );
}

using Microsoft.Playwright;
using OrleansPbft.Tests;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>The dashboard of one member of a federation, in a real browser.</summary>
[Collection(nameof(BrowserFixture))]
[Trait("Category", "Nightly")]
public sealed class MemberTests(BrowserFixture browser)
{
    [Fact]
    public async Task The_dashboard_shows_members_proposals_and_history_and_follows_into_the_next_epoch()
    {
        await using var federation = await Federation.CreateAndStartAsync();
        using var api = await federation.ApiOfAsync(1);
        await using var dashboard = await browser.OpenAsync(api.BaseAddress!);
        var page = dashboard.Page;
        await Expect(page.Locator("#member-rows th"))
            .ToHaveTextAsync(["0 replica-0", "1 replica-1 (this silo)", "2 replica-2", "3 replica-3"]);

        await federation.AdministerAsync(0, "members", "propose", "--option", "MaxBatchSize=600");
        await federation.AdministerAsync(1, "members", "rotate", "voting");

        await Expect(page.Locator("#member-facts")).ToContainTextAsync("Epoch 1. 3 of 4");
        await Expect(page.Locator("#proposal-list")).ToContainTextAsync("~ option:MaxBatchSize = 512 -> 600");
        await Expect(page.Locator("#epoch-list pre")).ToContainTextAsync("replica-1");
        await dashboard.PutAsync("greeting", "hello");
        await dashboard.ShowsTraceAsync(await dashboard.AnsweredSequenceAsync());
        await DashboardPage.SaveAsync(page, "members.png");
    }

    [Fact]
    public async Task A_healthy_request_has_no_marks_and_what_the_member_did_not_see_is_faint()
    {
        await using var federation = await Federation.CreateAsync(settings: SiloProcess.Patient);
        await federation.StartAllAsync();
        using var api = await federation.ApiOfAsync(1);
        await using var page = await browser.OpenAsync(api.BaseAddress!);

        await page.PutUntilAllTakePartAsync(4, "greeting", "hello");

        await Expect(page.Page.GetByRole(AriaRole.Banner)).ToContainTextAsync("replica-1");
        await Expect(page.Page.GetByRole(AriaRole.Banner)).Not.ToContainTextAsync("Configuration");
        await Expect(page.Diagram.Locator(".mark")).ToHaveCountAsync(0);
        await Expect(page.Diagram).Not.ToContainTextAsync("?");
        await page.KeepsArrowsInColumnsAsync();
        // Only the arrows that arrive at this member, and its reply, have a solid head. The client may ask any replica.
        var solid = await page
            .Diagram.Locator(".message:not([data-phase=request]) .head")
            .EvaluateAllAsync<string[]>(
                """
                heads => heads.filter((head) => getComputedStyle(head.parentElement).opacity === '1')
                  .map((head) => head.closest('.message').dataset).map(({ kind, from, to }) => `${kind} ${from}>${to}`)
                """
            );
        Assert.Equal(
            ["commit 0>1", "commit 2>1", "commit 3>1", "pre-prepare 0>1", "prepare 2>1", "prepare 3>1", "reply 1>-1"],
            solid.Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)
        );
        await Expect(page.Page.Locator("#legend")).ToContainTextAsync("faint: expected, but not seen");
        await Expect(page.NameOf(2)).ToContainTextAsync("replica-2");

        // Nothing is expected of a member that is down.
        await federation.KillAsync(3);
        await page.PutAsync("greeting", "again");
        await page.ShowsTraceAsync(await page.AnsweredSequenceAsync());
        await Expect(page.Diagram.Locator(".message[data-from='3']")).ToHaveCountAsync(0);
    }

    [Fact]
    public async Task A_member_says_why_it_is_not_safe_to_stop_after_a_lie()
    {
        await using var federation = await Federation.CreateAsync(
            settings: [.. SiloProcess.Patient, "--Pbft:FaultInjection:Enabled=true"]
        );
        await federation.StartAllAsync();
        using var api = await federation.ApiOfAsync(1);
        using var liar = await federation.ApiOfAsync(3);
        await using var page = await browser.OpenAsync(api.BaseAddress!);
        await Expect(page.Page.Locator("#quorum-stop")).ToHaveTextAsync("This silo is safe to stop");
        using var faulty = await liar.PostAsJsonAsync(
            "/v1/replicas/3/fault",
            new { mode = "lie" },
            TestContext.Current.CancellationToken
        );
        faulty.EnsureSuccessStatusCode();

        // A liar does not contradict itself to each peer in each slot.
        await Poll.UntilNoneAsync(async () =>
        {
            await page.PutAsync("greeting", "hello");
            var tile = await page.Page.Locator("#quorum-detail").InnerTextAsync();
            return tile.EndsWith("Accused of a fault: replica 3", StringComparison.Ordinal) ? null : tile;
        });

        await Expect(page.Page.Locator("#quorum-left")).ToHaveTextAsync("0");
        await Expect(page.Page.Locator("#quorum-stop")).ToContainTextAsync("not safe to stop: no quorum");
    }
}

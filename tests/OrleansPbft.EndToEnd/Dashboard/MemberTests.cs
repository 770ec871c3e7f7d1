using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>The dashboard's panel for members, in a real browser.</summary>
[Collection(nameof(BrowserFixture))]
[Trait("Category", "Nightly")]
public sealed class MemberTests(BrowserFixture browser)
{
    [Fact]
    public async Task The_dashboard_shows_members_proposals_and_history_and_follows_into_the_next_epoch()
    {
        await using var federation = await Federation.StartAsync();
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
}

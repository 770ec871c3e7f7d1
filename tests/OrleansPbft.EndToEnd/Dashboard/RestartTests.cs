using OrleansPbft.Tests;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>The page of a silo that stops and starts again.</summary>
[Collection(nameof(BrowserFixture))]
[Trait("Category", "Nightly")]
public sealed class RestartTests(BrowserFixture browser)
{
    [Fact]
    public async Task The_page_reports_that_the_silo_is_down_and_reconnects_after_a_restart()
    {
        await using var first = await SiloProcess.StartAsync();
        await using var page = await browser.OpenAsync(first.Address);
        await page.PutAsync("one", "incarnation");
        var cluster = await page.Page.Locator("#cluster-id").InnerTextAsync();

        first.Process.Signal(ProgramProcess.Terminate);
        await first.Process.ExitAsync();
        await Expect(page.Banner).ToContainTextAsync("Reconnecting");
        await Expect(page.ConnectionState).ToHaveTextAsync("reconnecting");

        await using var second = await SiloProcess.StartAsync(
            $"--Urls={first.Address.GetLeftPart(UriPartial.Authority)}"
        );
        await Expect(page.Banner).ToBeHiddenAsync();
        await Expect(page.ConnectionState).ToHaveTextAsync("live");
        // Without journals, each start makes another cluster.
        await Expect(page.Page.Locator("#cluster-id")).Not.ToHaveTextAsync(cluster);
        await page.PutAsync("another", "incarnation");
        await page.ShowsTraceAsync(await page.AnsweredSequenceAsync());
        Assert.DoesNotContain(page.Complaints, static complaint =>
            !complaint.Contains("Failed to load resource", StringComparison.Ordinal)
            && !complaint.Contains("net::ERR", StringComparison.Ordinal)
        );
    }
}

using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>The dashboard's panel for the ledger, in a real browser.</summary>
[Collection(nameof(BrowserFixture))]
[Trait("Category", "Nightly")]
public sealed class LedgerTests(BrowserFixture browser)
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_dashboard_lists_the_changes_of_a_key_page_by_page_and_downloads_receipts_that_verify()
    {
        const string Key = "<b>a&b</b>";
        await using var silo = await SiloProcess.StartAsync("--Pbft:LedgerMiB=16");
        for (var i = 0; i < 21; i++)
        {
            await silo.SendAsync(HttpMethod.Put, "/v1/kv/other", """{"value":"x"}""");
            await silo.SendAsync(HttpMethod.Put, $"/v1/kv/{Uri.EscapeDataString(Key)}", $$"""{"value":"v{{i}}"}""");
        }

        await using var dashboard = await browser.OpenAsync(silo.Address);
        var page = dashboard.Page;
        var (calls, older) = (page.Locator("#history-rows .call"), Button(page, "Older calls"));

        await dashboard.PutAsync(Key, "last");
        await Expect(calls).ToHaveCountAsync(20);
        // The list shown so far may come from a replica that had not yet executed the write.
        await Expect(page.Locator("#ledger-size")).ToContainTextAsync("43 entries take");
        await Button(page, "List changes").ClickAsync();
        await older.ClickAsync();

        await Expect(calls).ToHaveCountAsync(22);
        await Expect(calls)
            .ToContainTextAsync(["last", .. Enumerable.Range(0, 21).Reverse().Select(static i => $"\"v{i}\"")]);
        await Expect(calls.First).ToContainTextAsync(Key);
        await Expect(older).ToBeHiddenAsync();
        await Expect(page.Locator("#ledger-size")).ToContainTextAsync(" of 16.0 MiB.");
        await DashboardPage.SaveWideAndNarrowAsync(page, "ledger");

        await Button(page, "Receipt of entry 3").ClickAsync();
        var (name, text) = await DashboardPage.DownloadAsync(Button(page, "Download"));

        Assert.Equal("3.tlog-proof", name);
        Assert.Equal(text, await page.Locator("#receipt-text").TextContentAsync());
        var proven = Receipt.Verify(text, await ClusterInfo.FetchAsync(silo.Address, Cancelled));
        Assert.Contains("\"v1\"", proven.Entry.Call!.OperationText, StringComparison.Ordinal);
        await DashboardPage.SaveWideAndNarrowAsync(page, "receipt");

        await Button(page, "Close").ClickAsync();
        await page.GetByLabel("of the key").FillAsync("never written");
        await Button(page, "List changes").ClickAsync();

        await Expect(page.GetByText("No retained call has changed it.")).ToBeVisibleAsync();
        await Expect(calls).ToHaveCountAsync(0);
        Assert.Empty(dashboard.Complaints);
    }

    private static ILocator Button(IPage page, string name) =>
        page.GetByRole(AriaRole.Button, new() { Name = name, Exact = true });
}

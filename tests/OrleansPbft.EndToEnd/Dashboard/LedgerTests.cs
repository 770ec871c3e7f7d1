using System.Text;
using Microsoft.Playwright;
using OrleansPbft.Tests;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>The dashboard's panel for the ledger, and the receipts of the auction sample, in a real browser.</summary>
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

    [Fact]
    public async Task The_auction_hands_out_receipts_that_an_auditor_checks_and_the_dashboard_explores_it()
    {
        var silo = $"http://127.0.0.1:{Federation.FreePorts().HttpPort}";
        await using var auction = ProgramProcess.Start(
            "Auction",
            ["--urls", "http://127.0.0.1:0", "--dashboard", silo]
        );
        var address = (await auction.LineAsync("The auction is at")).Split(' ')[^1];
        var page = await browser.NewPageAsync();
        await page.GotoAsync(address);
        await GrainTests.LogInAsync(page, "ada");
        var receipts = page.Locator("#receipts li");
        foreach (var amount in new[] { "15.00", "14.00" })
        {
            await page.GetByLabel("Amount").FillAsync(amount);
            await Button(page, "Bid").ClickAsync();
            await Expect(receipts.First).ToContainTextAsync($"ada bid {amount} for A brass lamp");
        }

        await Expect(receipts.First).ToContainTextAsync("and was refused");
        await DashboardPage.SaveWideAndNarrowAsync(page, "auction-receipts");
        var (name, refused) = await DashboardPage.DownloadAsync(receipts.First.GetByText("Download"));
        var (_, accepted) = await DashboardPage.DownloadAsync(receipts.Last.GetByText("Download"));
        await page.GotoAsync($"{address}/{await receipts.Last.GetByText("Check").GetAttributeAsync("href")}");
        var verdict = page.Locator("#verdict");

        await Expect(verdict).ToContainTextAsync("The receipt is valid.");
        await Expect(verdict).ToContainTextAsync(".Bid(cents: 1500)");
        await DashboardPage.SaveWideAndNarrowAsync(page, "audit-valid");

        await Button(page, "Change the amount").ClickAsync();
        await Expect(page.Locator("#claim")).ToHaveTextAsync("It claims a bid of 95.00.");
        await Expect(verdict).ToContainTextAsync("Its call or result was changed");
        await DashboardPage.SaveWideAndNarrowAsync(page, "audit-forged");
        await Button(page, "Undo").ClickAsync();
        await Expect(verdict).ToContainTextAsync("The receipt is valid.");

        await page.GetByLabel("paste its text").FillAsync(string.Join('—', accepted.Split('—')[..3])); // two signatures
        await Expect(verdict).ToContainTextAsync("Only 2 members of epoch 0 have signed it, and 3 must.");

        await page.GetByLabel("Open a file")
            .SetInputFilesAsync(
                new FilePayload
                {
                    Name = name,
                    MimeType = "text/plain",
                    Buffer = Encoding.UTF8.GetBytes(refused),
                }
            );
        await Expect(verdict).ToContainTextAsync("The receipt is valid.");
        await Expect(verdict).ToContainTextAsync("The bid is too low.");

        // Verify as a real auditor would, with only the receipt and cluster.json.
        var (_, cluster) = await DashboardPage.DownloadAsync(
            page.GetByRole(AriaRole.Link, new() { Name = "cluster.json" })
        );
        Assert.True(ClusterInfo.TryParse(Encoding.UTF8.GetBytes(cluster), out var trusted, out var problem), problem);
        Assert.EndsWith(
            ".Bid(cents: 1500) for the user \"ada@site\"",
            Receipt.Verify(accepted, trusted).Entry.Call!.OperationText,
            StringComparison.Ordinal
        );
        await page.CloseAsync();

        await using var dashboard = await browser.OpenAsync(new(silo));
        await new AuctionExplorer(dashboard, trusted).CheckAsync();
    }

    private static ILocator Button(IPage page, string name) =>
        page.GetByRole(AriaRole.Button, new() { Name = name, Exact = true });
}

using Microsoft.Playwright;
using OrleansPbft.Tests;
using static Microsoft.Playwright.Assertions;
using static OrleansPbft.EndToEnd.AccessTests;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>The browser tests that CI runs: the page works, escapes the text of clients, and protects the token.</summary>
[Collection(nameof(BrowserFixture))]
public sealed class SmokeTests(SharedSilos silos, BrowserFixture browser)
{
    [Fact]
    public async Task The_page_loads_without_errors_or_violations_of_its_security_policy()
    {
        var silo = await silos.GetAsync();
        await using var page = await browser.OpenAsync(silo.Address);
        await page.PutAsync("first", "sight");

        await Expect(page.Page).ToHaveTitleAsync("OrleansPbft");
        await Expect(page.Page.Locator("#silo-name")).ToHaveTextAsync("Local cluster");
        await Expect(page.Page.Locator("#trace-list [aria-selected=true]")).ToContainTextAsync("KeyValueStore.Put");
        await Expect(page.Page.Locator("#replica-rows tr:visible")).ToHaveCountAsync(4);
        await Expect(page.Page.Locator("#quorum-left")).ToHaveTextAsync("1");
        await Expect(page.Page.Locator("#pips li[data-works=true]")).ToHaveCountAsync(4);
        await Expect(page.Page.Locator("#state-note")).ToContainTextAsync(" of 8.0 GiB.");
        await page.KeepsArrowsInColumnsAsync();
        await Expect(page.Page.Locator("#ledger")).ToBeHiddenAsync(); // this cluster has no ledger
        await Expect(page.Tab("Grains")).ToBeHiddenAsync();
        Assert.DoesNotContain(page.Requests, static url => url.Contains("/v1/history", StringComparison.Ordinal));
        Assert.Empty(page.Complaints);
    }

    [Fact]
    public async Task Text_from_clients_is_never_used_as_markup()
    {
        const string Hostile = "<img src=x onerror=\"document.title='owned'\"><script>document.title='owned'</script>";
        var silo = await silos.GetAsync();
        await using var page = await browser.OpenAsync(silo.Address);

        await page.PutAsync(Hostile, Hostile);

        // On a busy machine the client gives up on a quorum read, and has the read ordered.
        await Poll.UntilNoneAsync(async () =>
        {
            await page.Page.GetByRole(AriaRole.Button, new() { Name = "Get", Exact = true }).ClickAsync();
            await Expect(page.Answer).Not.ToHaveAttributeAsync("aria-busy", "true");
            var answer = await page.Answer.InnerTextAsync();
            return answer.Contains("by quorum read", StringComparison.Ordinal) ? null : answer;
        });

        await Expect(page.Answer.Locator("strong")).ToHaveTextAsync($"{Hostile} = {Hostile}");
        Assert.Equal(0, await page.Answer.Locator("img, script").CountAsync());
        await Expect(page.Page).ToHaveTitleAsync("OrleansPbft");
    }

    [Fact]
    public async Task The_consoles_link_signs_in_one_tab_once()
    {
        var silo = await silos.GetAsync(TestHost.DefaultAccess);
        await using var console = ProgramProcess.Start(
            "Client",
            ["--endpoint", $"{silo.Address}", "status", "dashboard"]
        );
        var link = new Uri(await console.LineAsync("http"));

        await using var page = await browser.OpenAsync(link);
        await page.PutAsync("link", "signed in");
        await page.Page.ReloadAsync();
        await page.WaitUntilLiveAsync();
        await using var other = await browser.OpenAsync(link, isLive: false);

        Assert.DoesNotContain("sign-in", page.Page.Url, StringComparison.Ordinal);
        await Expect(other.Page.Locator("#token-reason"))
            .ToHaveTextAsync("This link was already used, or has expired.");
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_page_asks_for_the_token_and_keeps_it_in_its_tab_only()
    {
        var silo = await silos.GetAsync(Elsewhere, $"Pbft__Http__Token={Token}");
        await using var page = await browser.OpenAsync(silo.AddressFromElsewhere, isLive: false);
        var token = page.Page.GetByLabel("Token", new() { Exact = true });

        await token.FillAsync("not the silo’s token");
        await token.PressAsync("Enter");
        await Expect(page.Page.Locator("#token-reason")).ToHaveTextAsync("This is not the silo's token.");
        await page.Page.GetByRole(AriaRole.Button, new() { Name = "Cancel" }).ClickAsync();
        await Expect(page.Banner).ToContainTextAsync("You are not signed in");
        await Expect(page.Page.Locator("#replica-rows tr")).ToHaveCountAsync(0);

        await page.Page.ReloadAsync();
        await token.FillAsync(Token);
        await token.PressAsync("Enter");
        await page.WaitUntilLiveAsync(); // the page is live only once its event stream is connected
        await page.PutAsync("greeting", "hello");
        await page.ShowsTraceAsync(await page.AnsweredSequenceAsync());
        await page.Page.ReloadAsync();
        await page.WaitUntilLiveAsync();
        await page.PutAsync("greeting", "after a reload");

        Assert.DoesNotContain(
            Token,
            await page.Page.EvaluateAsync<string>(
                "() => JSON.stringify(localStorage) + document.cookie + location.href"
            ),
            StringComparison.Ordinal
        );
        await using var other = await browser.OpenAsync(silo.LoopbackAddress, isLive: false);
        await Expect(other.Page.Locator("#token-dialog")).ToBeVisibleAsync();
    }
}

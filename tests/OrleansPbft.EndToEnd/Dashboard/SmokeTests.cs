using Microsoft.Playwright;
using OrleansPbft.Admin;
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
    public async Task The_form_reports_the_request_that_it_has_sent_and_cuts_no_input()
    {
        var silo = await silos.GetAsync();
        await using var page = await browser.OpenAsync(silo.Address);
        var key = page.Page.GetByLabel("Key", new() { Exact = true });
        var value = page.Page.GetByLabel("Value", new() { Exact = true });
        var release = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await page.Page.RouteAsync("**/v1/kv/price", HoldAsync, new() { Times = 1 });

        await key.FillAsync("price");
        await PutAsync("100");
        await PutAsync("999");
        release.SetResult();
        await Expect(page.Answer.Locator("strong")).ToHaveTextAsync("price = 100");
        await Expect(page.Answer)
            .ToContainTextAsync("Not sent, because that request was still waiting: Put price = 999");

        await PutAsync(new('x', 70_000));
        await Expect(page.Answer).ToContainTextAsync("The value is 70000 bytes long");
        await key.PressAsync("Enter");
        await Expect(page.Answer.Locator("strong")).ToHaveTextAsync("price = 100");

        await page.Page.RouteAsync("**/v1/kv/price", static route => route.AbortAsync(), new() { Times = 1 });
        await PutAsync("101");
        await Expect(page.Answer)
            .ToContainTextAsync("The outcome is unknown: the request may have run.Put price = 101");

        async Task PutAsync(string text)
        {
            await value.ClearAsync();
            await page.Page.Keyboard.InsertTextAsync(text); // like a paste, this obeys a limit of the field
            await value.PressAsync("Enter");
        }

        async Task HoldAsync(IRoute route)
        {
            await release.Task;
            await route.ContinueAsync();
        }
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

        // After a restart, the silo no longer knows the tab's session. The user has made no mistake, and pastes a new link.
        var fresh = await page.Page.EvaluateAsync<string>(
            $$"""
            async () => {
              const { link } = await (await import('./api.js')).change('POST', '{{DashboardLink.Path}}');
              sessionStorage.setItem('pbft.token', 'of-an-earlier-start');
              return new URL(link, location).href;
            }
            """
        );
        await page.Page.ReloadAsync();
        await Expect(page.Page.GetByText("Your session has ended")).ToBeVisibleAsync();
        await Expect(page.Page.Locator("#token-reason")).ToBeEmptyAsync();
        await DashboardPage.SaveWideAndNarrowAsync(page.Page, "sign-in");
        await page.Page.GetByLabel("Link or token").FillAsync(fresh);
        await page.Page.GetByLabel("Link or token").PressAsync("Enter");
        await page.WaitUntilLiveAsync();
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_page_asks_for_the_token_and_keeps_it_in_its_tab_only()
    {
        var silo = await silos.GetAsync(Elsewhere, $"Pbft__Http__Token={Token}");
        await using var page = await browser.OpenAsync(silo.AddressFromElsewhere, isLive: false);
        var token = page.Page.GetByLabel("Link or token");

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

using System.Text.RegularExpressions;
using Microsoft.Playwright;
using OrleansPbft.Admin;
using OrleansPbft.Tests;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>One intention is one call, an old trace never changes, and nothing is shown under another name.</summary>
[Collection(nameof(BrowserFixture))]
[Trait("Category", "Nightly")]
public abstract class TruthTests(SiloFixture fixture, BrowserFixture browser)
{
    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_form_makes_one_call_until_the_user_asks_for_a_new_one()
    {
        await using var dashboard = await browser.OpenAsync(
            new(fixture.Silo.Address, "#grains/Certificate/twice"),
            isLive: false
        );
        var (form, button) = await FillCertificateAsync(dashboard.Page);

        await button.ClickAsync();
        await Expect(form).ToContainTextAsync("It runs only once");
        await button.ClickAsync();

        await Expect(form).ToContainTextAsync("That was the same call");
        await Expect(form.Locator(".failure")).ToHaveCountAsync(0);
        await DashboardPage.SaveAsync(dashboard.Page, "repeated-call.png");
        await Button(dashboard.Page, "New call").DblClickAsync();
        await button.ClickAsync();
        await Expect(form.Locator("output")).ToHaveTextAsync("twice has a certificate already.");
    }

    [Fact]
    public async Task A_call_whose_answer_was_lost_is_repeated_and_not_made_again()
    {
        await using var dashboard = await browser.OpenAsync(
            new(fixture.Silo.Address, "#grains/Certificate/lost"),
            isLive: false
        );
        var (form, button) = await FillCertificateAsync(dashboard.Page);
        await dashboard.Page.RouteAsync("**/Issue?*", LoseAnswerAsync, new() { Times = 1 });

        await button.ClickAsync();
        await Expect(form).ToContainTextAsync("The silo does not answer. The outcome is unknown");
        await button.ClickAsync();

        await Expect(form.Locator("output")).ToContainTextAsync("Turbine blade");

        static async Task LoseAnswerAsync(IRoute route)
        {
            await route.FetchAsync();
            await route.AbortAsync();
        }
    }

    [Fact]
    public async Task A_form_appears_after_an_outage_and_its_answer_names_the_call_that_was_sent()
    {
        await using var dashboard = await browser.OpenAsync(fixture.Silo.Address);
        var page = dashboard.Page;
        await page.RouteAsync("**/methods?*", static route => route.AbortAsync());
        await page.GotoAsync($"{fixture.Silo.Address}#grains/Certificate/outage");
        await Expect(page.Locator("#grain-methods")).ToContainTextAsync("The silo does not answer.");
        await page.UnrouteAllAsync();
        var (form, button) = await FillCertificateAsync(page);

        await button.ClickAsync();
        await form.GetByLabel("part").FillAsync("Rudder");

        await Expect(form).ToContainTextAsync("It runs only once");
        await Expect(form).ToContainTextAsync("For Issue(\"part\":\"Turbine blade\"");
        await Button(page, "New call").HoverAsync(); // as if it had moved under the pointer
        await page.Mouse.DownAsync(new() { ClickCount = 2 });
        await page.Mouse.UpAsync(new() { ClickCount = 2 });
        await DashboardPage.SaveAsync(page, "other-call.png");
        await Expect(form).ToContainTextAsync("It runs only once");
    }

    [Fact]
    public async Task The_second_half_of_a_double_click_puts_nothing()
    {
        await using var dashboard = await browser.OpenAsync(fixture.Silo.Address);
        await dashboard.PutAsync("double", "click");

        await dashboard.Page.Mouse.DownAsync(new() { ClickCount = 2 });
        await dashboard.Page.Mouse.UpAsync(new() { ClickCount = 2 });
        await dashboard.PutAsync("single", "click");

        Assert.Single(dashboard.Requests, static url => url.EndsWith("/v1/kv/double", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Healing_a_replica_changes_no_old_trace(bool isPrimary)
    {
        await using var dashboard = await browser.OpenAsync(fixture.Silo.Address);
        await dashboard.PutAsync("before", "the crash");
        var (_, status) = await fixture.Silo.SendAsync(HttpMethod.Get, "/v1/status");
        var (view, primary) = (status.GetProperty("view").GetInt64(), status.GetProperty("primary").GetInt32());
        var crashed = isPrimary ? primary : 3;
        var faulty = fixture.SiloOf(crashed);
        await faulty.SendAsync(HttpMethod.Post, $"/v1/replicas/{crashed}/fault", """{"mode":"crash"}""");
        await dashboard.PutAsync("during", "the crash");
        var sequence = await dashboard.AnsweredSequenceAsync();
        var id = isPrimary ? $"v{view + 1}" : $"n{sequence}";
        await Poll.UntilNoneAsync(async () =>
            await TraceDocument.FetchAsync(fixture.Silo.Address, id, Cancelled) is { LateAfterUs: { } late } trace
            && DateTime.UtcNow > trace.Start.AddMicroseconds(late).AddSeconds(1) // also at the other silos
                ? null
                : $"{id} is still open"
        );
        var before = await DescribeAsync(id);

        await faulty.SendAsync(HttpMethod.Delete, $"/v1/replicas/{crashed}/fault");
        await Poll.UntilNoneAsync(async () =>
            (await faulty.SendAsync(HttpMethod.Get, $"/v1/replicas/{crashed}")).Body is var own
            && own.GetProperty("lastExecuted").GetInt64() >= sequence
                ? null
                : $"{own}"
        );

        Assert.Equal(before, await DescribeAsync(id));
        if (faulty != fixture.Silo)
            return; // a member does not see which messages are missing at another
        await dashboard.Page.GotoAsync($"{fixture.Silo.Address}#{id}");
        await dashboard.Page.ReloadAsync();
        await dashboard.Page.Locator("#message-table summary").ClickAsync();
        await Expect(dashboard.Page.Locator("#message-rows")).ToContainTextAsync("missing: it arrived late, ");
        await DashboardPage.SaveAsync(dashboard.Page, $"healed-{id[0]}.png");
    }

    [Fact]
    public async Task A_selection_that_cannot_be_loaded_does_not_keep_the_earlier_content()
    {
        await using var dashboard = await browser.OpenAsync(fixture.Silo.Address);
        var page = dashboard.Page;
        await dashboard.PutAsync("selected", "first");
        var first = await dashboard.AnsweredSequenceAsync();
        await dashboard.PutAsync("selected", "second");
        await dashboard.ShowsTraceAsync(await dashboard.AnsweredSequenceAsync());
        await Expect(page.Locator("#history-rows")).ToContainTextAsync("selected");
        await Expect(page.Locator($"#trace-list [data-id=n{first}]")).ToBeVisibleAsync();
        await page.RouteAsync(new Regex("/v1/traces"), static route => route.AbortAsync());

        await page.Locator($"#trace-list [data-id=n{first}]").ClickAsync();
        await Expect(page.Locator("#trace-note")).ToHaveTextAsync("The silo does not answer.");
        await Expect(dashboard.Diagram.Locator(".message")).ToHaveCountAsync(0);

        await dashboard.ChooseTracesAsync("Checkpoints");
        await Expect(page.Locator("#trace-list [data-kind=request]")).ToHaveCountAsync(0);

        await page.GetByLabel("of the key").FillAsync("another");
        await Expect(page.Locator("#history-rows tr")).ToHaveCountAsync(0);
        Assert.All(dashboard.Complaints, static complaint =>
            Assert.Contains("Failed to load", complaint, StringComparison.Ordinal)
        );
    }

    [Fact]
    public async Task An_empty_diagram_has_no_steps_and_no_export()
    {
        await using var dashboard = await browser.OpenAsync(fixture.Silo.Address);
        await dashboard.Page.RouteAsync("**/v1/traces?*", static route =>
            route.FulfillAsync(new() { Body = """{"items":[]}""" })
        );
        await dashboard.ChooseTracesAsync("Checkpoints");
        await Expect(dashboard.Page.Locator("#trace-title")).ToHaveTextAsync("No trace yet");

        foreach (var key in (string[])["Home", "Space", "ArrowRight", "End"])
            await dashboard.Page.Locator("#diagram").PressAsync(key);

        foreach (var name in (string[])["First step", "Play", "Export SVG"])
            await Expect(Button(dashboard.Page, name)).ToBeDisabledAsync();
        Assert.Empty(dashboard.Complaints);
    }

    [Fact]
    public async Task A_long_value_leaves_the_diagram_on_the_screen()
    {
        await using var dashboard = await browser.OpenAsync(fixture.Silo.Address);

        await dashboard.Page.GetByLabel("Value", new() { Exact = true }).FillAsync(new('W', 2000));
        await Button(dashboard.Page, "Put").ClickAsync();

        await Expect(dashboard.Answer).ToContainTextAsync("1,811 more");
        await Expect(dashboard.Answer).ToContainTextAsync("version");
        await Expect(dashboard.Diagram).ToBeInViewportAsync(new() { Ratio = 1 });
        await DashboardPage.SaveAsync(dashboard.Page, "long-value.png");
    }

    [Fact]
    public async Task The_dialog_of_a_receipt_offers_the_cluster_file_that_verifies_it()
    {
        await using var dashboard = await browser.OpenAsync(fixture.Silo.Address);
        await dashboard.PutAsync("proven", "first");
        await dashboard.PutAsync("proven", "second"); // this silo's replica may not have the newest write yet

        await dashboard.Page.Locator("#history-rows button").Last.ClickAsync();
        var (name, cluster) = await DashboardPage.DownloadAsync(Button(dashboard.Page, "its cluster.json"));
        var (_, receipt) = await DashboardPage.DownloadAsync(Button(dashboard.Page, "Download"));

        Assert.Equal("cluster.json", name);
        Assert.True(
            ClusterInfo.TryParse(System.Text.Encoding.UTF8.GetBytes(cluster), out var trusted, out var problem),
            problem
        );
        Assert.Equal("put \"proven\" = \"first\"", Receipt.Verify(receipt, trusted).Entry.Call!.OperationText);
        await DashboardPage.SaveAsync(dashboard.Page, "receipt-cluster.png");
    }

    private static ILocator Button(IPage page, string name) =>
        page.GetByRole(AriaRole.Button, new() { Name = name, Exact = true });

    /// <summary>A second certificate for one key is refused, which shows whether a call has run twice.</summary>
    private static async Task<(ILocator Form, ILocator Button)> FillCertificateAsync(IPage page)
    {
        var form = page.GetByRole(AriaRole.Form, new() { Name = "Issue" });
        await form.GetByLabel("part").FillAsync("Turbine blade");
        await form.GetByLabel("validUntil").FillAsync("2099-12-31");
        return (form, Button(page, "Issue"));
    }

    /// <summary>What a new page shows of a trace, and the duration that the console joins from all silos.</summary>
    private async Task<string> DescribeAsync(string id)
    {
        await using var dashboard = await browser.OpenAsync(new(fixture.Silo.Address, $"#{id}"));
        await Expect(dashboard.Page.Locator($"#trace-list [data-id={id}]"))
            .ToHaveAttributeAsync("aria-selected", "true");
        await Expect(dashboard.Diagram.Locator(".message").First).ToBeAttachedAsync();
        var shown = await dashboard.Page.EvaluateAsync<string[]>(
            """
            () => [
              ...['#trace-title', '#trace-facts', '#legend', '#trace-events'].map((part) => document.querySelector(part).textContent),
              ...[...document.querySelectorAll('#diagram .message')].map(({ dataset: { kind, from, to, mark } }) => `${kind} ${from}>${to} ${mark}`),
            ]
            """
        );
        var silos = Enumerable.Range(0, 4).Select(replica => $"--silo={fixture.SiloOf(replica).Address}").Distinct();
        var (exitCode, text) = await Federation.RunAsync(["trace", id, .. silos]);
        Assert.True(exitCode == 0, text);
        return string.Join('\n', [.. shown, .. text.Split('\n')[..2]]);
    }
}

public sealed class LocalTruthTests(LocalRegisterFixture fixture, BrowserFixture browser)
    : TruthTests(fixture, browser),
        IClassFixture<LocalRegisterFixture>;

public sealed class MemberTruthTests(MemberRegisterFixture fixture, BrowserFixture browser)
    : TruthTests(fixture, browser),
        IClassFixture<MemberRegisterFixture>;

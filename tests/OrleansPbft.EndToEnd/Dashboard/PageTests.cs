using System.Text.Json;
using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>
/// The page at / of a silo in a real browser. It loads, stays up to date, and works with the keyboard, in dark mode and
/// in a narrow window.
/// </summary>
[Collection(nameof(BrowserFixture))]
[Trait("Category", "Nightly")]
public abstract class PageTests(SiloFixture fixture, BrowserFixture browser)
{
    private protected SiloProcess Silo => fixture.Silo;

    private protected BrowserFixture Browser => browser;

    [Fact]
    public async Task The_page_sends_requests_only_to_its_own_silo()
    {
        await using var page = await Browser.OpenAsync(Silo.Address);
        await page.PutAsync("nobody", "else");

        Assert.Contains(page.Requests, static url => url.EndsWith("/v1/events", StringComparison.Ordinal));
        Assert.All(page.Requests, url => Assert.StartsWith(Silo.Address.ToString(), url, StringComparison.Ordinal));
    }

    [Fact]
    public async Task Writes_by_other_clients_are_shown_as_they_happen()
    {
        await using var page = await Browser.OpenAsync(Silo.Address);

        var (_, written) = await Silo.SendAsync(HttpMethod.Put, "/v1/kv/others", """{"value":"x"}""");

        var sequence = written.GetProperty("sequence").GetInt64();
        await Expect(page.Page.Locator($"#trace-list [data-id=n{sequence}]")).ToBeVisibleAsync();
        await page.ShowsTraceAsync(sequence); // the page follows the newest trace
        foreach (var replica in Enumerable.Range(0, 4).Where(replica => fixture.SiloOf(replica) == Silo))
        {
            await Expect(page.Replica(replica).Locator("td.number").Nth(1)).ToHaveTextAsync($"{sequence}");
            await Expect(page.Replica(replica).Locator(".digest"))
                .ToHaveAttributeAsync("data-verdict", fixture is MemberFixture ? "alone" : "equal");
        }
    }

    [Fact]
    public async Task Every_control_can_be_reached_with_the_keyboard()
    {
        await using var page = await Browser.OpenAsync(Silo.Address);
        await page.PutAsync("keys", "only");
        var reached = new List<string>();

        for (var i = 0; i < 120; i++)
        {
            await page.Page.Keyboard.PressAsync("Tab");
            var id = await page.Page.EvaluateAsync<string>(
                "() => { const at = document.activeElement; return at.id || at.getAttribute('aria-label') || at.textContent; }"
            );
            if (reached.Contains(id))
                continue;
            reached.Add(id);
        }

        await page.Page.EvaluateAsync("() => { document.activeElement.blur(); scrollTo(0, 0); }");
        string[] controls =
        [
            "large",
            "theme",
            "follow",
            "diagram",
            "step-on",
            "zoom-in",
            "by-phase",
            "trace-kind",
            "export",
            "kv-key",
            (await page.NameOf(3).GetAttributeAsync("aria-label"))!,
            "Events, newest first",
            "throughput-chart",
        ];
        Assert.All(controls, control => Assert.Contains(control, reached));
    }

    [Fact]
    public async Task The_page_follows_the_theme_of_the_system_unless_the_user_chooses_another()
    {
        await using var page = await Browser.OpenAsync(Silo.Address, new() { ColorScheme = ColorScheme.Dark });

        Assert.True(await page.LightnessAsync("body", "backgroundColor") < 40);
        Assert.True(await page.LightnessAsync("body", "color") > 200);

        await page.Page.GetByLabel("Theme").SelectOptionAsync("light");
        Assert.True(await page.LightnessAsync("body", "backgroundColor") > 220);
        Assert.True(await page.LightnessAsync("body", "color") < 60);

        await page.Page.ReloadAsync();
        await page.WaitUntilLiveAsync();
        Assert.True(await page.LightnessAsync("body", "backgroundColor") > 220);
    }

    [Theory]
    [InlineData(360, 740, false)]
    [InlineData(768, 1024, false)]
    [InlineData(1440, 900, false)]
    [InlineData(1280, 720, true)] // a projector
    public async Task The_page_fits_into_narrow_windows(int width, int height, bool large)
    {
        await using var page = await Browser.OpenAsync(
            Silo.Address,
            new()
            {
                ViewportSize = new() { Width = width, Height = height },
            }
        );
        if (large)
            await page.Page.GetByRole(AriaRole.Button, new() { Name = "Large" }).ClickAsync();
        for (var i = 0; i < 6; i++) // more than the list shows at once
            await page.PutAsync("narrow", $"window {i}");
        await page.ShowsTraceAsync(await page.AnsweredSequenceAsync());

        Assert.Equal(0, await page.OverflowAsync());
        Assert.Empty(await page.CutOffTracesAsync());
        await page.KeepsArrowsInColumnsAsync();
    }

    [Fact]
    public async Task A_time_has_one_form_in_any_locale_and_a_date_unless_it_is_of_today()
    {
        await using var page = await Browser.OpenAsync(
            Silo.Address,
            new() { Locale = "en-US", TimezoneId = "Asia/Tokyo" }
        );
        await page.Page.Clock.SetFixedTimeAsync("2027-01-04T16:00:00Z");

        var times = await page.Page.EvaluateAsync<string[]>(
            "async (moments) => moments.map((await import('./format.js')).time)",
            (string[])["2027-01-04T15:05:13.277274+00:00", "2027-01-04T14:05:13Z", "no time"]
        );

        Assert.Equal(["00:05:13", "2027-01-04 23:05:13", "–"], times);
    }

    [Fact]
    public async Task Joiners_are_escaped_only_where_they_hide_something()
    {
        await using var page = await Browser.OpenAsync(Silo.Address);
        string[] spelt = ["\U0001F469\U0001F3FD\u200D\U0001F4BB", "\u0645\u06CC\u200C\u0631\u0648\u0645"];

        var shown = await page.Page.EvaluateAsync<string[]>(
            "async (keys) => keys.map((await import('./format.js')).visibleKey)",
            (string[])[.. spelt, "ev\u200De", " a b "]
        );

        Assert.Equal([.. spelt, @"ev\u{200d}e", @"\u{20}a b\u{20}"], shown);
    }

    [Fact]
    public async Task A_sealed_value_shows_its_readers_in_place_of_its_bytes()
    {
        await using var page = await Browser.OpenAsync(Silo.Address);

        await page.Page.EvaluateAsync(
            """
            async () => document.body.append((await import('./values.js')).showValue({
              price: { sealedFor: ['bank', 'shop'], envelope: 'AQID' },
              lookalike: { sealedFor: ['bank'], envelope: 'AQID', note: 'plain' },
            }))
            """
        );

        await Expect(page.Page.Locator(".sealed")).ToHaveTextAsync("sealed for bankshop");
        await Expect(page.Page.Locator(".sealed .badge")).ToHaveTextAsync(["bank", "shop"]);
    }

    [Fact]
    public async Task A_phone_has_room_for_a_value_and_offers_the_rest_of_a_clipped_one()
    {
        await using var page = await Browser.OpenAsync(Silo.Address);
        await page.Page.SetViewportSizeAsync(320, 640);

        await page.PutAsync("clipped", new('W', 150));

        Assert.InRange((await page.Page.Locator("#kv-value").BoundingBoxAsync())!.Width, 150, 320);
        await DashboardPage.SaveAsync(page.Page, "clipped.png");
        await page.Answer.GetByText("Show all").ClickAsync();
        Assert.True(
            await page.Answer.Locator("strong").EvaluateAsync<bool>("(all) => all.scrollHeight <= all.clientHeight + 1")
        );
    }

    [Fact]
    public async Task The_page_has_no_animations_if_the_user_prefers_reduced_motion()
    {
        await using var page = await Browser.OpenAsync(Silo.Address, new() { ReducedMotion = ReducedMotion.Reduce });

        var moving = await page.Page.EvaluateAsync<int>("() => document.getAnimations().length");

        Assert.Equal(0, moving);
    }

    [Fact]
    public async Task A_page_of_another_site_changes_nothing()
    {
        await using var page = await Browser.OpenAsync(Silo.Address);
        await page.Page.RouteAsync("http://another.example/", static route =>
            route.FulfillAsync(new() { ContentType = "text/html", Body = "<!doctype html><title>Another</title>" })
        );
        await page.Page.GotoAsync("http://another.example/");

        // The requests that a browser allows without asking the silo: a simple POST whose answer the page can not read,
        // and a form.
        await page.Page.EvaluateAsync(
            "address => fetch(address, { method: 'POST', mode: 'no-cors', headers: { 'Content-Type': 'text/plain' }, body: '{\"mode\":\"silent\"}' }).catch(() => {})",
            $"{Silo.Address}v1/replicas/1/fault"
        );
        await page.Page.EvaluateAsync(
            "address => fetch(address, { method: 'POST', mode: 'no-cors' }).catch(() => {})",
            $"{Silo.Address}v1/kv/theirs/increment"
        );

        var (_, faults) = await Silo.SendAsync(HttpMethod.Get, "/v1/faults");
        Assert.Equal(0, faults.GetProperty("faulty").GetInt32());
        Assert.Equal(404, (await Silo.SendAsync(HttpMethod.Get, "/v1/kv/theirs")).Status);
    }
}

/// <summary>Adds what only the silo of a local cluster shows.</summary>
public sealed class LocalPageTests(FaultySiloFixture fixture, BrowserFixture browser)
    : PageTests(fixture, browser),
        IClassFixture<FaultySiloFixture>
{
    [Fact]
    public async Task Without_a_token_the_page_tells_other_machines_why_it_shows_nothing()
    {
        await using var silo = await SiloProcess.StartAsync(AccessTests.Elsewhere);
        await using var page = await Browser.OpenAsync(silo.AddressFromElsewhere, isLive: false);

        await Expect(page.Banner).ToContainTextAsync("only on its own machine");
    }

    [Fact]
    public async Task A_click_on_a_replica_shows_its_details()
    {
        await using var page = await Browser.OpenAsync(Silo.Address);

        await page.Page.GetByRole(AriaRole.Button, new() { Name = "Replica 2", Exact = true }).ClickAsync();

        var status = await Silo.SendAsync(HttpMethod.Get, "/v1/replicas/2");
        Assert.Equal(JsonValueKind.String, status.Body.GetProperty("stateDigest").ValueKind);
        await Expect(page.Page.Locator("#replica-2-detail"))
            .ToContainTextAsync($"State digest {status.Body.GetProperty("stateDigest").GetString()}");
    }
}

public sealed class MemberPageTests(MemberFixture fixture, BrowserFixture browser)
    : PageTests(fixture, browser),
        IClassFixture<MemberFixture>;

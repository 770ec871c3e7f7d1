using Microsoft.Playwright;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>
/// Injects faults through the menu on a replica's name in the diagram, and checks that the page shows the effect.
/// </summary>
[Collection(nameof(BrowserFixture))]
[Trait("Category", "Nightly")]
public sealed class FaultTests(FaultySiloFixture fixture, BrowserFixture browser)
    : IClassFixture<FaultySiloFixture>,
        IAsyncDisposable
{
    [Fact]
    public async Task The_page_shows_how_a_silent_primary_is_replaced_and_healed()
    {
        await using var page = await browser.OpenAsync(fixture.Silo.Address);
        await page.PutAsync("before", "it");
        var view = long.Parse(
            await page.Page.Locator("#view-number").InnerTextAsync(),
            System.Globalization.CultureInfo.InvariantCulture
        );
        var primary = (int)(view % 4);

        await page.MakeAsync(primary, "silent");
        await Expect(page.Page.Locator($"#pips li:nth-child({primary + 1})"))
            .ToHaveAttributeAsync("data-works", "false");
        await Expect(page.Page.Locator("#quorum-left")).ToHaveTextAsync("0");
        await page.PutAsync("during", "it");

        await Expect(page.Page.Locator("#view-number")).ToHaveTextAsync($"{view + 1}");
        await Expect(page.Page.Locator("#view-detail")).ToHaveTextAsync($"led by replica {(view + 1) % 4}");
        await Expect(page.Events.Filter(new() { HasText = $"view {view + 1}" }).First).ToBeVisibleAsync();
        await page.ChooseTracesAsync("View changes");
        await page.Page.Locator($"#trace-list [data-id=v{view + 1}]").ClickAsync();
        await Expect(page.Arrows("view-change").First).ToBeVisibleAsync();
        // The NEW-VIEW goes from the new primary to all three backups, because the silent replica still receives
        // messages.
        await Expect(page.Arrows("new-view")).ToHaveCountAsync(3);
        await Expect(page.Columns).ToHaveTextAsync(["suspect", "view-change", "new-view"]);
        await page.KeepsArrowsInColumnsAsync();
        Assert.True(await page.Arrows("suspect").CountAsync() >= 2, "f + 1 suspicions end a view");

        await page.HealAsync(primary);
        await Expect(page.Page.Locator("#quorum-left")).ToHaveTextAsync("1");
        await page.PutAsync("after", "it");
        await Expect(page.Replica(primary).Locator(".digest")).ToHaveAttributeAsync("data-verdict", "equal");
        await Expect(page.Replica(primary).Locator(".lag")).ToHaveTextAsync("");
        Assert.Empty(page.Complaints);
    }

    [Fact]
    public async Task A_Byzantine_replica_is_red_in_the_diagram_and_the_answer_is_right()
    {
        await using var page = await browser.OpenAsync(fixture.Silo.Address);
        var byzantine = await SomeBackupAsync();

        await page.MakeAsync(byzantine, "lie");
        await Expect(page.Replica(byzantine).Locator(".badge.fault")).ToHaveTextAsync("lie");
        await page.PutAsync("truth", "out");
        await page.ShowsTraceAsync(await page.AnsweredSequenceAsync());

        await Expect(page.Diagram.Locator($".message[data-mark=lying][data-from='{byzantine}']").First)
            .ToBeVisibleAsync();
        await Expect(page.Diagram.Locator($".message[data-mark=lying]:not([data-from='{byzantine}'])"))
            .ToHaveCountAsync(0);
        await Expect(page.Diagram.Locator(".mark.lying").First).ToHaveTextAsync("!");
        await Expect(page.Page.Locator("#legend [data-mark=lying]")).ToContainTextAsync("contradicts");
        await Expect(page.Badge).ToHaveTextAsync(new System.Text.RegularExpressions.Regex("^!"));
        await Expect(page.Answer).Not.ToContainTextAsync($"{byzantine} and ");
        await page.HealAsync(byzantine);
        await Expect(page.Page.Locator("#quorum-left")).ToHaveTextAsync("1");
    }

    /// <summary>The exercise of docs/tutorials/pbft.md.</summary>
    [Fact]
    public async Task The_two_proposals_of_an_equivocating_primary_are_marked_also_after_the_view_change()
    {
        await using var page = await browser.OpenAsync(fixture.Silo.Address);
        await fixture.Silo.SettledStatusAsync();
        var primary = (await SomeBackupAsync() + 2) % 4;
        await page.PutAsync("one", "face");
        var earlier = await page.AnsweredSequenceAsync();

        await page.MakeAsync(primary, "equivocate");
        await Expect(page.NameOf(primary)).ToHaveTextAsync($"primary {primary}equivocate");
        await page.PutAsync("two", "faces");
        await page.ShowsTraceAsync(await page.AnsweredSequenceAsync());

        await Expect(
                page.Diagram.Locator($".message[data-kind=pre-prepare][data-mark=lying][data-from='{primary}']").First
            )
            .ToBeVisibleAsync();
        await page.KeepsArrowsInColumnsAsync();
        await Expect(page.Badge).ToHaveTextAsync(new System.Text.RegularExpressions.Regex("^!"));

        // Beside a trace of the earlier view, a fault for "the primary" must still hit the current one.
        var current = (await fixture.Silo.SendAsync(HttpMethod.Get, "/v1/status"))
            .Body.GetProperty("primary")
            .GetInt32();
        await page.Page.EvaluateAsync("(id) => location.hash = id", $"n{earlier}");
        await page.ShowsTraceAsync(earlier);
        await Expect(page.NameOf(current)).ToHaveTextAsync($"primary {current}");
        await Expect(page.NameOf(primary)).ToContainTextAsync($"replica {primary}");
    }

    /// <summary>
    /// The strings and nulls of every JSON document are replaced with hostile markup on the way to the page. So the
    /// test also covers fields that are added in future.
    /// </summary>
    [Fact]
    public async Task Text_from_a_lying_silo_is_never_used_as_markup()
    {
        const string Hostile = "<img src=x onerror=\"document.title='owned'\"><script>document.title='owned'</script>";
        const string Lies = $$"""
            const lie = (truth) => {
              if (truth === null) return `{{Hostile}}`;
              if (Array.isArray(truth)) return truth.map(lie);
              if (typeof truth === 'object') return Object.fromEntries(Object.entries(truth).map(([name, value]) => [name, lie(value)]));
              const isKept = typeof truth !== 'string' || /^[nvc]\d+$/.test(truth) || !isNaN(Date.parse(truth)); // the page needs these names to ask for traces
              return isKept ? truth : `{{Hostile}}`;
            };
            const [json, parse] = [Response.prototype.json, JSON.parse];
            Response.prototype.json = async function () { return lie(await json.call(this)); };
            JSON.parse = (text) => lie(parse(text));
            """;
        var byzantine = await SomeBackupAsync();
        await fixture.Silo.SendAsync(HttpMethod.Post, $"/v1/replicas/{byzantine}/fault", """{"mode":"lie"}""");
        await fixture.Silo.SendAsync(HttpMethod.Put, "/v1/kv/markup", """{"value":"x"}""");

        await using var page = await browser.OpenAsync(fixture.Silo.Address, before: Lies);
        await page.Page.Locator("#message-table summary").ClickAsync();
        await page.Page.GetByRole(AriaRole.Button, new() { Name = "Replica 1", Exact = true }).ClickAsync();
        await page.NameOf(1).ClickAsync();

        string[] places =
        [
            "#trace-list",
            "#replica-rows",
            "#replica-1-detail",
            "#event-list",
            "#trace-title",
            "#trace-events",
            "#message-rows",
            "#replica-names",
            "#replica-menu",
        ];
        foreach (var place in places)
        {
            await Expect(page.Page.Locator(place)).ToContainTextAsync(Hostile);
        }

        Assert.Equal(0, await page.Page.Locator("img[onerror], script:not([src])").CountAsync());
        await Expect(page.Page).ToHaveTitleAsync("OrleansPbft");
        Assert.Empty(page.Complaints);
    }

    [Fact]
    public async Task The_votes_of_a_silent_backup_are_drawn_as_missing()
    {
        await using var page = await browser.OpenAsync(fixture.Silo.Address);
        var silent = await SomeBackupAsync();

        await page.MakeAsync(silent, "silent");
        await Expect(page.Replica(silent).Locator(".badge.fault")).ToHaveTextAsync("silent");
        await page.PutAsync("quiet", "there");
        var sequence = await page.AnsweredSequenceAsync();
        await Expect(page.Page.Locator("#trace-title")).ToContainTextAsync($"n {sequence} ");

        var missing = page.Diagram.Locator($".message[data-mark=missing][data-from='{silent}']");
        await Expect(missing.First).ToBeVisibleAsync();
        // All messages of the silent replica end up marked as missing, including those first shown as in flight.
        await Expect(page.Diagram.Locator($".message:not([data-mark=missing])[data-from='{silent}']"))
            .ToHaveCountAsync(0);
        await Expect(page.Diagram.Locator($".message[data-mark=missing]:not([data-from='{silent}'])"))
            .ToHaveCountAsync(0);
        await Expect(page.Badge).ToHaveTextAsync(new System.Text.RegularExpressions.Regex("^✕"));
        Assert.NotEqual(
            "none",
            await missing
                .First.Locator(".arrow")
                .EvaluateAsync<string>("arrow => getComputedStyle(arrow).strokeDasharray")
        );
        await page.HealAsync(silent);
        await Expect(page.Page.Locator("#quorum-left")).ToHaveTextAsync("1");
    }

    [Fact]
    public async Task The_page_warns_about_more_than_f_faulty_replicas()
    {
        await using var page = await browser.OpenAsync(fixture.Silo.Address);

        await page.MakeAsync(1, "wrong");
        await page.MakeAsync(3, "stuck");

        await Expect(page.Answer).ToContainTextAsync("2 replicas are faulty, and n = 4 tolerates 1");
        await Expect(page.Page.Locator("#quorum-left")).ToHaveTextAsync("no");
        await page.HealAsync(1);
        await page.HealAsync(3);
        await Expect(page.Page.Locator("#quorum-left")).ToHaveTextAsync("1");
    }

    [Theory]
    [InlineData(1280, 800)]
    [InlineData(390, 844)]
    public async Task The_effect_of_a_fault_or_a_put_is_visible_without_scrolling(int width, int height)
    {
        await using var page = await browser.OpenAsync(
            fixture.Silo.Address,
            new()
            {
                ViewportSize = new() { Width = width, Height = height },
            }
        );
        var silent = await SomeBackupAsync();

        await page.MakeAsync(silent, "silent");
        await Expect(page.NameOf(silent)).ToContainTextAsync("silent");
        await page.PutAsync("cause", "and effect");
        await Expect(page.Diagram.Locator($".message[data-mark=missing][data-from='{silent}']").First)
            .ToBeVisibleAsync();

        ILocator[] together =
        [
            page.Page.GetByRole(AriaRole.Button, new() { Name = "Put", Exact = true }),
            page.Answer,
            page.NameOf(silent),
            page.Diagram,
        ];
        foreach (var part in together)
            await Expect(part).ToBeInViewportAsync(new() { Ratio = 1 });
        Assert.Equal(0, await page.Page.EvaluateAsync<int>("() => scrollY"));
        await page.HealAsync(silent);
        await Expect(page.Page.Locator("#quorum-left")).ToHaveTextAsync("1");
    }

    [Fact]
    public async Task A_replica_is_broken_and_healed_with_the_keyboard()
    {
        await using var page = await browser.OpenAsync(fixture.Silo.Address);
        var name = page.NameOf(2);

        await name.FocusAsync();
        await page.Page.Keyboard.PressAsync("Enter");
        await Expect(page.Choice("silent")).ToBeFocusedAsync();
        await page.Page.Keyboard.PressAsync("Escape");
        await Expect(page.Choice("silent")).ToBeHiddenAsync();
        await Expect(name).ToBeFocusedAsync();

        await page.Page.Keyboard.PressAsync("Enter");
        await Expect(page.Choice("silent")).ToBeFocusedAsync();
        await page.Page.Keyboard.PressAsync("Enter");
        await Expect(name).ToHaveAccessibleNameAsync(new System.Text.RegularExpressions.Regex(" 2, silent$"));
        await Expect(name).ToBeFocusedAsync();

        await page.Page.Keyboard.PressAsync("Enter");
        await Expect(page.Choice("heal")).ToBeFocusedAsync();
        await page.Page.Keyboard.PressAsync("Enter");
        await Expect(name).ToHaveAccessibleNameAsync(new System.Text.RegularExpressions.Regex(" 2$"));
    }

    [Fact]
    public async Task A_silo_that_allows_no_faults_says_how_to_allow_them()
    {
        await using var silo = await SiloProcess.StartAsync();
        await using var page = await browser.OpenAsync(silo.Address);

        await page.NameOf(1).ClickAsync(); // the names are there before the first request

        await Expect(page.Page.Locator("#replica-menu")).ToContainTextAsync("Set Pbft:FaultInjection:Enabled to true");
        await Expect(page.Page.Locator("#replica-menu button")).ToHaveCountAsync(0);
    }

    /// <summary>Heals what a failed test left faulty, so that no other test fails because of it.</summary>
    public async ValueTask DisposeAsync()
    {
        for (var replica = 0; replica < 4; replica++)
            await fixture.Silo.SendAsync(HttpMethod.Delete, $"/v1/replicas/{replica}/fault");
    }

    private async Task<int> SomeBackupAsync()
    {
        var (_, status) = await fixture.Silo.SendAsync(HttpMethod.Get, "/v1/status");
        return (status.GetProperty("primary").GetInt32() + 2) % 4;
    }
}

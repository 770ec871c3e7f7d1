using System.Text.Json.Nodes;
using Microsoft.Playwright;
using OrleansPbft.Tests;
using static Microsoft.Playwright.Assertions;

namespace OrleansPbft.EndToEnd.Dashboard;

/// <summary>Explores the consortium sample in its dashboard, beginning with the data that the sample creates.</summary>
internal sealed class ConsortiumExplorer(DashboardPage dashboard, ClusterInfo cluster)
{
    private const string Markup = "<img src=x onerror=alert(1)>";
    private const string NewAsset = "mirror";

    private IPage Page => dashboard.Page;

    private ILocator Keys => Page.Locator("#grain-keys a");

    private ILocator History => Page.Locator(".history > li");

    private ILocator Proposals => Page.GetByRole(AriaRole.Region, new() { Name = "proposals" });

    public async Task CheckAsync()
    {
        await Expect(dashboard.Diagram).ToBeInViewportAsync();
        await Expect(Page.Locator("#trace-list")).ToContainTextAsync("Auction.Open"); // a call that its user has signed
        await DashboardPage.SaveWideAndNarrowAsync(Page, "explorer-protocol");
        await dashboard.Tab("Grains").ClickAsync();
        await OpenAsync("Token/coin");
        await CheckCallsForUsersAsync();
        await CheckReceiptsAsync();
        await CheckPagesAsync();
        await CheckSupportAsync();
        await CheckHostileValuesAsync();
        await CheckConsoleAsync();
        await CheckSearchAsync();
        await CheckSearchByDateAsync();
        await CheckUserWithOwnKeyAsync();
        await CheckOrganisationsAsync();
        Assert.All(dashboard.Complaints, static complaint =>
            Assert.Contains("403", complaint, StringComparison.Ordinal)
        );
        await CheckNoticesAsync();
        await CheckWaitingWorkAsync();
    }

    private async Task CheckCallsForUsersAsync()
    {
        await Expect(History).ToHaveCountAsync(3);
        await Expect(History.First.Locator(".origin b")).ToHaveTextAsync("bob@bank");
        await Expect(History.Last.Locator(".origin b")).ToHaveTextAsync("ada@gallery");
        await Expect(Page.Locator("#grain-methods form > button")).ToHaveTextAsync(["Proposals", "Supply"]);
        await Expect(Page.Locator("#grain-methods")).ToContainTextAsync("only for clients with the role minter.");
        var shown = Form("Supply").Locator("output");
        await Button("Supply").ClickAsync();
        await Expect(shown).ToContainTextAsync("4000");

        await ActForAsync("kim", "minter");
        await Form("ApproveMint").GetByLabel("proposer").FillAsync("bob@bank");
        await SubmitAsync(Form("ApproveMint").GetByLabel("number"), "2");

        await Expect(shown).ToBeEmptyAsync();
        await Expect(Page.Locator("#grain-state")).ToContainTextAsync("supply4500");
        await Expect(History.First).ToContainTextAsync("by kim@gallery, says silo@gallery");
        await Expect(History.First).ToContainTextAsync("4000 → 4500");
        await Expect(Page.Locator("#grain-calls")).ToContainTextAsync("ada@gallery");
        var callId = await History.First.Locator(".origin .mono").InnerTextAsync();
        await Expect(Page.Locator("#grain-calls tr", new() { HasText = callId })).ToContainTextAsync("kim@gallery");
        await ScreenshotTests.TakeIfWantedAsync(Page, "dashboard-grain.png");
        await DashboardPage.SaveWideAndNarrowAsync(Page, "explorer-grain");
    }

    private async Task CheckReceiptsAsync()
    {
        await Page.GetByRole(AriaRole.Checkbox, new() { Name = "values" }).CheckAsync();
        var proven = Assert.Single(Receipt.Verify(await DownloadAsync("Receipt of entry 4"), cluster).History!.Entries);
        Assert.Equal((4, "kim@gallery"), (proven.Number, proven.Caller!.User));
        Assert.Contains(proven.Changes!, static change => change.Name == "supply");

        // The silo's own key may not read the history. The receipt of the call reveals more, so it is only suggested.
        await Page.GetByLabel("For the user").ClearAsync();
        await Button("Receipt of entry 4").ClickAsync();
        await Expect(Page.Locator("#history-problem")).ToContainTextAsync("reveals its arguments and its result");
        await Expect(Page.Locator("#receipt-dialog")).ToBeHiddenAsync();
        await DashboardPage.SaveAsync(Page, "explorer-refused.png");
        Assert.Contains(
            ".ApproveMint(proposer: \"bob@bank\", number: 2)",
            Receipt.Verify(await DownloadAsync("Get the call’s receipt"), cluster).Entry.Call!.OperationText,
            StringComparison.Ordinal
        );

        async Task<string> DownloadAsync(string button)
        {
            await Button(button).ClickAsync();
            var (_, text) = await DashboardPage.DownloadAsync(Button("Download"));
            await Button("Close").ClickAsync();
            return text;
        }
    }

    private async Task CheckPagesAsync()
    {
        for (var i = 1; i <= 11; i++)
            await ProposeAsync($"user{i}", 2000 + i);

        await Button("More entries").ClickAsync();
        await Expect(Proposals.Locator("tbody tr")).ToHaveCountAsync(11);
        await Button("Older entries").ClickAsync();
        await Expect(History).ToHaveCountAsync(15);
        await Proposals.GetByText("Filter").ClickAsync();
        await Proposals.GetByLabel("Compare").SelectOptionAsync("begins with");
        await SubmitAsync(Proposals.GetByLabel("prefix"), "user2");
        await Expect(Proposals.Locator("td:first-child")).ToHaveTextAsync(["user2@gallery"]);
    }

    /// <summary>Begins on a history of 15 entries, of which the fourth is kim's approval.</summary>
    private async Task CheckSupportAsync()
    {
        var approval = History.Filter(new() { HasText = "by kim@gallery" });
        var id = await approval.Locator(".origin .mono").InnerTextAsync();
        var (found, search) = (Page.Locator("#call-found"), Page.Locator("#history-found"));

        await SubmitAsync(Page.GetByLabel("Call id", new() { Exact = true }), "never-used");
        await Expect(found).ToContainTextAsync("Nothing is recorded under the call id never-used");
        await SubmitAsync(Page.GetByLabel("Call id", new() { Exact = true }), id);
        await Expect(found).ToContainTextAsync("Token/coin.ApproveMint");
        await SubmitAsync(Page.GetByLabel("Caller, if"), "kim@gallery");
        await Expect(found).ToContainTextAsync($"Done: the call id {id} of kim@gallery, says silo@gallery.");

        await SubmitAsync(Page.GetByLabel("Entry with the call id"), id);
        await Expect(History.First).ToContainTextAsync("by kim@gallery");
        await DashboardPage.SaveWideAndNarrowAsync(Page, "explorer-support");
        await Page.GetByLabel("Entry with the call id").ClearAsync();
        await SubmitAsync(Page.GetByLabel("At or before"), "2020-01-05T17:30");
        await Expect(search).ToContainTextAsync("keeps no entry at or before 2020-01-05 17:30:00");
        await SubmitAsync(Page.GetByLabel("At or before"), "2999-01-05T17:30");
        await Expect(search).ToContainTextAsync("Entry 15 is the newest");
        await Button("Show the newest").ClickAsync();
        await Expect(History).ToHaveCountAsync(10);

        await OpenAsync("Account/bob@bank");
        await History.Locator("summary").First.ClickAsync();
        var entries = await History.CountAsync();
        await using (await ChangeAnswersAsync("/history", static page =>
            {
                var arrived = page["entries"]![0]!.DeepClone();
                arrived["number"] = (int)arrived["number"]! + 1;
                page["entries"]!.AsArray().Insert(0, arrived);
            }))
        {
            await Expect(History).ToHaveCountAsync(entries + 1);
            await Expect(History.Nth(1).Locator("details[open]")).ToHaveCountAsync(1);
        }

        await OpenAsync("Token/coin");
        await SubmitAsync(Page.GetByLabel("Grain key"), "coin ");
        await Expect(Page.Locator("#grain-title")).ToContainTextAsync(@"coin\u{20}");
        await Page.Locator("#grain-state").GetByRole(AriaRole.Link, new() { Name = "coin" }).ClickAsync();
        await Expect(Page.Locator("#grain-state")).ToContainTextAsync("supply");
    }

    private async Task CheckHostileValuesAsync()
    {
        await ProposeAsync(Markup, long.MaxValue);
        await ExpectAfterReloadAsync($"{Markup}@gallery", Proposals);

        await OpenAsync("Asset/vase");
        await SubmitAsync(Page.GetByLabel("Grain key"), NewAsset);
        await Expect(Page.Locator("#grain-state")).ToContainTextAsync("Nothing is stored");
        await ActForAsync("zoë", "registrar");
        var facts = Form("Create").GetByLabel("facts");
        await Expect(facts)
            .ToHaveValueAsync("{\n  \"colour\": \"text\",\n  \"size\": 0,\n  \"owner\": \"text\",\n  \"value\": 0\n}");
        await facts.FillAsync($$"""{"colour":"écru","size":1,"owner":"{{Markup}}\u202e","value":{{long.MaxValue}}}""");
        await Button("Create").ClickAsync();
        await Expect(History).ToContainTextAsync("zoë@gallery");
        await DashboardPage.SaveWideAndNarrowAsync(Page, "explorer-hostile");
        await Page.GetByRole(AriaRole.Checkbox, new() { Name = "values" }).UncheckAsync();
        await Button("Receipt of entry 1").ClickAsync(); // the entry has no events, so their tick asks for nothing
        await Expect(Page.Locator("#receipt-note")).ToContainTextAsync("caller, method and time to");
        await Button("Close").ClickAsync();
        await ExpectAfterReloadAsync($@"{Markup}\u{{202e}}", Page.Locator("#grain-state"));

        async Task ExpectAfterReloadAsync(string text, ILocator stored)
        {
            await Page.ReloadAsync(); // the address alone leads to the grain
            foreach (var part in new[] { stored, History.First })
            {
                await Expect(part).ToContainTextAsync(text);
                await Expect(part).ToContainTextAsync($"{long.MaxValue}");
            }

            await Expect(Page.Locator("main img")).ToHaveCountAsync(0);
        }
    }

    private async Task CheckConsoleAsync()
    {
        var silo = new Uri(Page.Url).GetLeftPart(UriPartial.Authority);
        await using var console = ProgramProcess.Start(
            "Client",
            ["grains", "entries", "Token", "coin", "proposals", "--prefix", "<", "--endpoint", silo]
        );

        Assert.Equal(0, await console.ExitAsync());
        Assert.Equal(long.MaxValue, (long)JsonNode.Parse(console.Output)!["value"]!["amount"]!);

        // The class has no [AllowRead], so only the operator gets an answer.
        await using var asOperator = ProgramProcess.Start(
            "Client",
            ["grains", "migration", "Catalog", "--endpoint", silo]
        );
        Assert.Equal(0, await asOperator.ExitAsync());
        Assert.Contains("version 0, 0 scanned, 0 failed", asOperator.Output, StringComparison.Ordinal);
    }

    private async Task CheckSearchAsync()
    {
        var form = Page.GetByRole(AriaRole.Form, new() { Name = "Search by ColourAndValue" });
        await Page.GetByLabel("Find by").SelectOptionAsync("ColourAndValue");
        await Expect(Keys).ToHaveCountAsync(4);
        await SubmitAsync(form.GetByLabel("Colour value"), "écru");
        await Expect(Keys).ToHaveCountAsync(1);
        await form.GetByLabel("Compare Value").SelectOptionAsync("between");
        await SubmitAsync(form.GetByLabel("Value before"), $"{long.MaxValue}");
        await Expect(Page.Locator("#grain-keys")).ToContainTextAsync("No grain matches.");
        await SubmitAsync(form.GetByLabel("Colour value"), "gold");
        await Keys.ClickAsync();
        await Expect(Page.Locator("#grain-state")).ToContainTextAsync("sam@gallery");
        await DashboardPage.SaveWideAndNarrowAsync(Page, "explorer-search");
    }

    private async Task CheckSearchByDateAsync()
    {
        await Page.GetByLabel("Grain type").SelectOptionAsync("Auction");
        await Page.GetByLabel("Find by").SelectOptionAsync("OpenedAt");
        await Page.GetByLabel("Compare OpenedAt").SelectOptionAsync("between");
        var from = Page.GetByLabel("OpenedAt from");

        await SubmitAsync(from, "2999-01-05");
        await Expect(Page.Locator("#grain-keys")).ToHaveTextAsync("No grain matches.More keys");
        await Expect(from).ToHaveValueAsync("2999-01-05T00:00:00Z");
        await SubmitAsync(from, "2020-01-05 17:30");
        await Expect(Keys).ToHaveCountAsync(1);

        await Keys.ClickAsync();
        var day = (await History.Last.Locator("time").GetAttributeAsync("datetime"))![..10];
        await Page.GetByLabel("Compare OpenedAt").SelectOptionAsync("is");
        var value = Page.GetByLabel("OpenedAt value");
        await SubmitAsync(value, "2020-01-05");
        await Expect(Keys).ToHaveCountAsync(0);
        await SubmitAsync(value, "2027-02-30");
        await Expect(value)
            .ToHaveJSPropertyAsync(
                "validationMessage",
                "Write a date or a time, such as 2027-01-09 or 2027-01-09 17:30."
            );
        await SubmitAsync(value, day);
        await Expect(Keys).ToHaveCountAsync(1);
    }

    /// <summary>Ada may read her history, but the silo cannot act for her.</summary>
    private async Task CheckUserWithOwnKeyAsync()
    {
        await OpenAsync("Token/coin");
        await ActForAsync("kim", "minter");
        await Button("Supply").ClickAsync();
        await Expect(Form("Supply").Locator("output")).ToContainTextAsync("4500");
        await Page.GetByLabel("For the user").FillAsync("lee");
        await Expect(Form("Supply").Locator("output")).ToBeEmptyAsync();

        await OpenAsync("Account/ada@gallery");
        await Page.GetByLabel("For the user").FillAsync("ada");
        await Button("Receipt of entry 1").ClickAsync();

        await Expect(Page.Locator("#history-problem"))
            .ToContainTextAsync("may not call for this user. A client has that name.");
        await Expect(Page.Locator("#history-problem")).Not.ToContainTextAsync("may not read");
        await Expect(Page.Locator("#grain-methods form")).ToHaveCountAsync(0);
        await DashboardPage.SaveAsync(Page, "explorer-own-key.png");
        await Page.GetByLabel("For the user").ClearAsync();
        await OpenAsync("Asset/vase");
    }

    private async Task CheckOrganisationsAsync()
    {
        await dashboard.Tab("Organisations").ClickAsync();
        var gallery = Page.GetByRole(AriaRole.Region, new() { Name = "gallery" });
        await Expect(gallery.Locator("dd .badge")).ToHaveTextAsync(["minter", "registrar"]);
        await Expect(gallery.Locator("td:first-child"))
            .ToHaveTextAsync(["ada@gallery", "sam@gallery", "silo@gallery", "web@gallery"]);
        await gallery.GetByText("Changes of names").ClickAsync();
        await Expect(gallery.Locator("details tbody tr")).ToHaveCountAsync(5);
        await DashboardPage.SaveWideAndNarrowAsync(Page, "explorer-organisations");
    }

    /// <summary>A fill or a migration needs an upgrade, and a quarantine needs a hang. So the test adds them to the silo's answers.</summary>
    private async Task CheckNoticesAsync()
    {
        await ChangeAnswersAsync("/indexes", static indexes =>
        {
            indexes[0]!["state"] = $"{IndexState.Filling}";
            indexes[0]!["unindexed"] = 1;
        });
        await ChangeAnswersAsync("/unindexed", static page => page["keys"] = new JsonArray(NewAsset));
        await ChangeAnswersAsync("/migration", static status =>
        {
            (status["version"], status["isScanning"], status["scanned"], status["failed"]) = (2, true, 1200, 1);
            status["failures"] = JsonNode.Parse($$"""[{"key":"{{NewAsset}}","migration":2,"error":"{{Markup}}"}]""");
        });
        await ChangeAnswersAsync("/v1/status", static status =>
            status["replicas"]![1]!["health"]!["quarantines"] = JsonNode.Parse(
                """[{"calls":"Asset.Give","hasHung":true}]"""
            )
        );
        await Page.RouteAsync("**/v1/events", static route => route.FulfillAsync(new() { Status = 429 })); // the page then polls
        await dashboard.Tab("Grains").ClickAsync();
        await Page.ReloadAsync();

        await Expect(Page.GetByRole(AriaRole.Progressbar, new() { Name = "Filling ColourAndValue" }))
            .ToBeVisibleAsync();
        await Expect(Page.Locator("#index-fills")).ToContainTextAsync("ColourAndValue lacks 1 grain,");
        await Expect(Page.Locator("#index-fills a")).ToHaveAttributeAsync("href", $"#grains/Asset/{NewAsset}");
        await Expect(Page.GetByRole(AriaRole.Progressbar, new() { Name = "Migrating to version 2" }))
            .ToBeVisibleAsync();
        await Expect(Page.Locator("#grain-migration li").Last).ToHaveTextAsync($"{NewAsset} (migration 2): {Markup}");
        await Expect(Page.Locator("#grain-migration a")).ToHaveAttributeAsync("href", $"#grains/Asset/{NewAsset}");
        await Expect(Page.Locator("#call-problems")).ToContainTextAsync("In quarantine at replica 1: Asset.Give");
        await DashboardPage.SaveAsync(Page, "explorer-notices.png");
        await Page.UnrouteAllAsync(new() { Behavior = UnrouteBehavior.IgnoreErrors });
    }

    private async Task CheckWaitingWorkAsync()
    {
        using var http = new HttpClient { BaseAddress = new(new(Page.Url), "/v1/grains/") };
        http.DefaultRequestHeaders.Add("Pbft-User", """{"name":"kim@gallery","roles":["registrar","minter"]}""");
        await CallAsync("Account/Open?key=kim@gallery", new { });
        await CallAsync(
            "Asset/Create?key=clock",
            new
            {
                facts = new
                {
                    colour = "black",
                    size = 1,
                    owner = "kim@gallery",
                    value = 1,
                },
            }
        );
        await CallAsync("Auction/Open?key=second", new { asset = "Asset/clock" });
        await CallAsync("Auction/Close?key=second", new { secondsToReveal = 3600 });

        await OpenAsync("Auction/second");

        var work = Page.GetByRole(AriaRole.Region, new() { Name = "Waiting work" });
        var state = JsonNode.Parse(await http.GetStringAsync("Auction/state?key=second"))!;
        var deadline = (DateTimeOffset)state["$fields"]!["deadline"]!;
        await Expect(work).ToContainTextAsync("deadlinereminder, due ");
        await Expect(work).ToContainTextAsync($":{deadline.ToLocalTime().Minute:D2}:{deadline.Second:D2}");
        await DashboardPage.SaveWideAndNarrowAsync(Page, "explorer-waiting");

        async Task CallAsync(string path, object arguments)
        {
            using var answer = await http.PostAsJsonAsync(path, arguments);
            Assert.True(answer.IsSuccessStatusCode, await answer.Content.ReadAsStringAsync());
        }
    }

    private static async Task SubmitAsync(ILocator input, string text)
    {
        await input.FillAsync(text);
        await input.PressAsync("Enter");
    }

    private Task<IAsyncDisposable> ChangeAnswersAsync(string endOfPath, Action<JsonNode> change) =>
        Page.RouteAsync(
            url => new Uri(url).AbsolutePath.EndsWith(endOfPath, StringComparison.Ordinal),
            async route =>
            {
                var answer = JsonNode.Parse(await (await route.FetchAsync()).TextAsync())!;
                change(answer);
                await route.FulfillAsync(new() { Body = answer.ToJsonString() });
            }
        );

    private ILocator Button(string name) => Page.GetByRole(AriaRole.Button, new() { Name = name, Exact = true });

    private async Task ActForAsync(string user, string role)
    {
        await Page.GetByLabel("For the user").FillAsync(user);
        await Page.GetByRole(AriaRole.Checkbox, new() { Name = role }).CheckAsync();
    }

    private ILocator Form(string name) => Page.GetByRole(AriaRole.Form, new() { Name = name, Exact = true });

    private async Task OpenAsync(string grain)
    {
        await Page.GotoAsync($"{Page.Url.Split('#')[0]}#grains/{grain}");
        await Expect(Page.Locator("#grain-keys")).ToContainTextAsync(grain.Split('/')[1]);
    }

    private async Task ProposeAsync(string user, long amount)
    {
        await ActForAsync(user, "minter");
        await SubmitAsync(Form("ProposeMint").GetByLabel("amount"), $"{amount}");
        await Expect(Form("ProposeMint").Locator("output")).ToContainTextAsync("done");
    }
}
